/**
 * The few system calls that neither runtime's node:fs offers, through libc. In both runtimes, node:fs returns real file
 * descriptors. Linux has all the calls. macOS and Windows, which are used for development, have only the essential
 * ones.
 */
import { constants } from "node:os";
import { utf8 } from "../../base/bytes.ts";
import type { Advice } from "../disk.ts";
import { type CachedRead, openCachedRead } from "./cached_read.ts";
import { addressReader, type Library, openLibrary, type Signature } from "./library.ts";
import { DriveFlusher, MAC_LIBRARY, MAC_SYMBOLS, preallocate } from "./macos/calls.ts";
import { openWindowsCalls, type WindowsCalls } from "./windows/calls.ts";

/**
 * System calls that are made through the C library. Errors are returned as errno values, with 0 for success. ENOSYS
 * means that this system does not support the call.
 */
export interface Libc {
  /** On Linux, the name under which the library can be opened for further functions. */
  readonly path?: string;
  /** Reserves `[0, size)` and extends the file to it. */
  fallocate(fd: number, size: number): number;
  /** Replaces `fallocate` on systems without it. Reserves blocks for extending the file by `size` bytes. */
  reserve?(fd: number, size: number): number;
  /** Calls flock with LOCK_EX | LOCK_NB, or with LOCK_UN. Unlocking is needed only if `lockDescription` conflicts. */
  flock(fd: number, action: "lock" | "unlock"): number;
  /**
   * Takes an open file description write lock (fcntl F_OFD_SETLK) from offset `start` on, as etcd does on its WAL on
   * Linux. Returns EINVAL if the kernel has no such locks.
   */
  lockDescription(fd: number, start: bigint): number;
  /**
   * Sends one datagram to a Unix socket; a path that begins with "@" is an abstract name. EINVAL if it is too long for
   * one.
   */
  sendToUnixSocket(path: string, data: Uint8Array): number;
  /** Like `sendToUnixSocket`, but returns EAGAIN instead of waiting if the receiver's queue is full. */
  trySendToUnixSocket(path: string, data: Uint8Array): number;
  /** send(MSG_DONTWAIT) on a connected socket. Returns the number of bytes sent, or the negated errno. */
  trySend?(fd: number, data: Uint8Array): number;
  /** Returns whether a short write would complete or fail at once, by a poll(POLLOUT) that does not wait. */
  isWritable?(fd: number): boolean;
  /** Whether a read would return at once. */
  isReadable?(fd: number): boolean;
  /** setsockopt(TCP_NOTSENT_LOWAT). The connections of a listening socket inherit it. */
  limitUnsent?(fd: number, size: number): number;
  /** Turns TCP keepalive on. */
  keepAlive?(fd: number, idleSeconds: number, intervalSeconds: number, probeCount: number): number;
  /** Changes the backlog of a listening socket, by calling listen again. */
  setBacklog?(fd: number, count: number): number;
  /** Returns another descriptor for the same socket or file, which child processes do not inherit, or -1. */
  duplicate?(fd: number): number;
  /** Ends both directions of a connection, for all of its descriptors. */
  shutDown?(fd: number): number;
  readonly readCached?: CachedRead;
  /** Makes this process the parent of its descendants whose own parent ends (prctl PR_SET_CHILD_SUBREAPER). */
  becomeSubreaper?(): number;
  /** Reaps the children that have ended. It stops at `keptPid`, whose exit status the runtime is waiting for. */
  reapChildren?(keptPid: number): void;
  /** Moves this process into a session and a process group of its own (setsid). */
  startSession?(): number;
  /** Sets the action of a signal to SIG_DFL or SIG_IGN. */
  setSignalAction?(signal: number, action: "default" | "ignore"): void;
  /** Advises the kernel to load a range of the file into the page cache, or to drop it from there (posix_fadvise). */
  advise?(fd: number, advice: Advice, position: number, size: number): void;
  /** Swaps two paths atomically, with renameat2(RENAME_EXCHANGE). */
  exchangeNames(a: string, b: string): number;
  /** Sets the soft limit on the size of core files to 0. The hard limit stays, so an operator can raise it again. */
  forbidCoreFiles?(): number;
  /** mlockall: pages stay in memory from the moment they are used. */
  lockMemory(): number;
  /**
   * madvise(MADV_DONTNEED): unmaps pages. File-backed pages are mapped again on their next use, without any changes
   * that this process made.
   */
  dropPages?(address: number, size: number): number;
  /** Flushes the drive's write cache, on systems whose fdatasync does not (macOS). */
  flushDrive?(fd: number): Promise<number>;
  readonly replaceOpen?: WindowsCalls["replaceOpen"];
}

/** The errno values of this system. */
export const { EACCES, EAGAIN, EINVAL, EINTR, ENOSYS, EOPNOTSUPP, EPERM } = constants.errno;
/** The errors that kernels, file systems and seccomp filters return for an optional call that they do not offer. */
export const UNSUPPORTED: readonly number[] = [ENOSYS, EOPNOTSUPP, constants.errno.ENOTSUP, EINVAL, EPERM];

/** LOCK_EX | LOCK_NB, and LOCK_UN, on Linux and macOS */
const FLOCK_OPERATIONS = { lock: 2 | 4, unlock: 8 };
/** F_OFD_SETLK */
const SET_DESCRIPTION_LOCK = 37;
const WRITE_LOCK = 1;
/** F_DUPFD_CLOEXEC */
const DUPLICATE = 1030;
/** SHUT_RDWR */
const BOTH_DIRECTIONS = 2;
/** struct flock on 64-bit Linux: short type, short whence, long start, long length (0: to the end), int pid. */
const STRUCT_FLOCK_SIZE = 32;

const UNIX_FAMILY = 1;
/** SOCK_DGRAM | SOCK_CLOEXEC */
const DATAGRAM = 2 | 0x80000;
/** MSG_NOSIGNAL */
const NO_SIGNAL = 0x4000;
/** MSG_DONTWAIT */
const NO_WAIT = 0x40;
/** POLLOUT */
const WRITABLE = 4;
/** POLLIN */
const READABLE = 1;
/** IPPROTO_TCP and TCP_NOTSENT_LOWAT */
const TCP = 6;
const UNSENT_LIMIT = 25;
/** TCP_KEEPIDLE, TCP_KEEPINTVL and TCP_KEEPCNT */
const KEEP_IDLE = 4;
const KEEP_INTERVAL = 5;
const KEEP_COUNT = 6;
/** SOL_SOCKET and SO_KEEPALIVE */
const SOCKET = 1;
const KEEP_ALIVE = 9;
/** struct sockaddr_un on Linux: short family, then the path, of which an abstract name begins with a zero byte. */
const UNIX_PATH_SIZE = 108;

/** SYS_renameat2, which only newer C libraries have a function for. */
const RENAMEAT2: Readonly<Record<string, number>> = { x64: 316, arm64: 276 };
/** RENAME_EXCHANGE */
const EXCHANGE = 2;
/** AT_FDCWD: names are relative to the working directory. */
const WORKING_DIRECTORY = -100;

/**
 * MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT. Without the last, memory that is reserved but unused would become resident.
 */
const LOCK_ALL_WHEN_USED = 1 | 2 | 4;
/** MADV_DONTNEED */
const DROP = 4;

/** POSIX_FADV_WILLNEED and POSIX_FADV_DONTNEED */
const ADVICE = { cache: 3, drop: 4 };

/** RLIMIT_CORE */
const CORE_SIZE_LIMIT = 4;

/** SIG_DFL and SIG_IGN */
const SIGNAL_ACTIONS = { default: 0n, ignore: 1n };

const SET_CHILD_SUBREAPER = 36;
/** waitid's P_ALL and P_PID, its options WEXITED | WNOHANG and WNOWAIT, and the layout of a 64-bit siginfo_t. */
const ANY_CHILD = 0;
const ONE_CHILD = 1;
const ALREADY_EXITED = 4 | 1;
const LEAVE_WAITABLE = 0x1000000;
const SIGINFO_SIZE = 128;
const SIGINFO_PID_OFFSET = 16;

/** glibc and musl; the names are tried in this order. */
const LINUX_LIBRARIES = ["libc.so.6", "libc.so", "libc.musl-x86_64.so.1", "libc.musl-aarch64.so.1"];
const LINUX_SYMBOLS = {
  fallocate: [["i32", "i32", "i64", "i64"], "i32"],
  posix_fadvise: [["i32", "i64", "i64", "i32"], "i32"],
  flock: [["i32", "i32"], "i32"],
  fcntl: [["i32", "i32", "ptr"], "i32"],
  socket: [["i32", "i32", "i32"], "i32"],
  sendto: [["i32", "ptr", "u64", "i32", "ptr", "u32"], "i64"],
  setsockopt: [["i32", "i32", "i32", "ptr", "u32"], "i32"],
  listen: [["i32", "i32"], "i32"],
  shutdown: [["i32", "i32"], "i32"],
  poll: [["ptr", "u64", "i32"], "i32"],
  close: [["i32"], "i32"],
  mlockall: [["i32"], "i32"],
  getrlimit: [["i32", "ptr"], "i32"],
  setrlimit: [["i32", "ptr"], "i32"],
  madvise: [["u64", "u64", "i32"], "i32"],
  syscall: [["i64", "i32", "ptr", "i32", "ptr", "u32"], "i64"],
  prctl: [["i32", "u64", "u64", "u64", "u64"], "i32"],
  waitid: [["i32", "u32", "ptr", "i32"], "i32"],
  setsid: [[], "i32"],
  signal: [["i32", "u64"], "u64"],
  __errno_location: [[], "ptr"],
} satisfies Record<string, Signature>;

/** Stubs for the calls that only Linux has. */
const MISSING_ELSEWHERE: Omit<Libc, "flock"> = {
  lockDescription: () => EINVAL,
  fallocate: () => ENOSYS,
  sendToUnixSocket: () => ENOSYS,
  trySendToUnixSocket: () => ENOSYS,
  exchangeNames: () => ENOSYS,
  lockMemory: () => ENOSYS,
};

let loading: Promise<Libc | undefined> | undefined;

/** Loads the system's C library, once. Resolves to undefined if there is none, and the caller must work without it. */
export function loadLibc(): Promise<Libc | undefined> {
  loading ??= openLibc(process.platform);
  return loading;
}

async function openLibc(platform: string): Promise<Libc | undefined> {
  if (platform === "linux") {
    return await openFirst(LINUX_LIBRARIES, LINUX_SYMBOLS, async (symbols, readNumber, path) => ({
      ...linuxLibc(symbols, readNumber),
      path,
      readCached: await openCachedRead(path),
    }));
  }
  if (platform === "darwin") return await openMacLibc(MAC_LIBRARY);
  if (platform === "win32") return await openWindowsCalls().then(windowsLibc, () => undefined);
  return undefined;
}

async function openFirst<Name extends string>(
  paths: readonly string[],
  signatures: Readonly<Record<Name, Signature>>,
  wrap: (symbols: Library<Name>, readNumber: (address: unknown) => number, path: string) => Libc | Promise<Libc>,
): Promise<Libc | undefined> {
  for (const path of paths) {
    try {
      return await wrap(await openLibrary(path, signatures), await addressReader(), path);
    } catch {
      // Try the library's next name.
    }
  }
  return undefined;
}

function linuxLibc(
  symbols: Library<keyof typeof LINUX_SYMBOLS>,
  readNumber: (address: unknown) => number,
): Libc {
  const errnoAddress = symbols.__errno_location();
  const error = () => readNumber(errnoAddress);
  const outcome = (result: unknown) => result === 0 ? 0 : error();
  // Read errno once to warm up this code. At the first call of a function, the runtime allocates and may make system
  // calls of its own, which would overwrite the errno of a real failure.
  outcome(-1);
  const optionValue = new Int32Array(1);
  const optionBytes = new Uint8Array(optionValue.buffer);
  const setOption = (fd: number, level: number, option: number, value: number): number => {
    optionValue[0] = value;
    return outcome(symbols.setsockopt(fd, level, option, optionBytes, optionBytes.length));
  };
  // struct pollfd on a little-endian machine: int fd, short events, short revents.
  const isReady = (fd: number, events: number): boolean =>
    symbols.poll(new Uint8Array(Int32Array.of(fd, events).buffer), 1n, 0) as number > 0;
  const sendDatagram = (path: string, data: Uint8Array, flags: number): number => {
    const name = utf8(path.startsWith("@") ? `\0${path.slice(1)}` : path);
    if (name.length > UNIX_PATH_SIZE) return EINVAL;
    const address = new Uint8Array(2 + name.length);
    new DataView(address.buffer).setUint16(0, UNIX_FAMILY, true);
    address.set(name, 2);
    const fd = symbols.socket(UNIX_FAMILY, DATAGRAM, 0) as number;
    if (fd < 0) return error();
    const sent = symbols.sendto(fd, data, data.length, flags, address, address.length) as number | bigint;
    const failure = sent < 0 ? error() : 0;
    symbols.close(fd);
    return failure;
  };
  return {
    fallocate: (fd, size) => outcome(symbols.fallocate(fd, 0, 0n, BigInt(size))),
    flock: (fd, action) => outcome(symbols.flock(fd, FLOCK_OPERATIONS[action])),
    advise: (fd, advice, position, size) => void symbols.posix_fadvise(fd, position, size, ADVICE[advice]),
    lockDescription(fd, start) {
      const lock = new Uint8Array(STRUCT_FLOCK_SIZE);
      const view = new DataView(lock.buffer);
      view.setInt16(0, WRITE_LOCK, true);
      view.setBigInt64(8, start, true);
      return outcome(symbols.fcntl(fd, SET_DESCRIPTION_LOCK, lock));
    },
    sendToUnixSocket: (path, data) => sendDatagram(path, data, NO_SIGNAL),
    trySendToUnixSocket: (path, data) => sendDatagram(path, data, NO_SIGNAL | NO_WAIT),
    trySend(fd, data) {
      // `data` also serves as a dummy destination address, which is not read because its length is given as 0.
      const sent = Number(symbols.sendto(fd, data, data.length, NO_SIGNAL | NO_WAIT, data, 0));
      return sent < 0 ? -error() : sent;
    },
    isWritable: (fd) => isReady(fd, WRITABLE),
    isReadable: (fd) => isReady(fd, READABLE),
    limitUnsent: (fd, size) => setOption(fd, TCP, UNSENT_LIMIT, size),
    keepAlive: (fd, idleSeconds, intervalSeconds, probeCount) =>
      setOption(fd, TCP, KEEP_IDLE, idleSeconds) || setOption(fd, TCP, KEEP_INTERVAL, intervalSeconds) ||
      setOption(fd, TCP, KEEP_COUNT, probeCount) || setOption(fd, SOCKET, KEEP_ALIVE, 1),
    setBacklog: (fd, count) => outcome(symbols.listen(fd, count)),
    becomeSubreaper: () => outcome(symbols.prctl(SET_CHILD_SUBREAPER, 1n, 0n, 0n, 0n)),
    reapChildren(keptPid) {
      for (;;) {
        const info = new Uint8Array(SIGINFO_SIZE);
        symbols.waitid(ANY_CHILD, 0, info, ALREADY_EXITED | LEAVE_WAITABLE);
        const pid = new DataView(info.buffer).getInt32(SIGINFO_PID_OFFSET, true);
        if (pid === 0 || pid === keptPid || symbols.waitid(ONE_CHILD, pid, info, ALREADY_EXITED) !== 0) return;
      }
    },
    startSession: () => symbols.setsid() === -1 ? error() : 0,
    setSignalAction: (signal, action) => void symbols.signal(signal, SIGNAL_ACTIONS[action]),
    duplicate: (fd) => symbols.fcntl(fd, DUPLICATE, null) as number,
    shutDown: (fd) => outcome(symbols.shutdown(fd, BOTH_DIRECTIONS)),
    exchangeNames(a, b) {
      const number = RENAMEAT2[process.arch];
      if (number === undefined) return ENOSYS;
      const [from, to] = [a, b].map((name) => utf8(`${name}\0`));
      const result = symbols.syscall(BigInt(number), WORKING_DIRECTORY, from, WORKING_DIRECTORY, to, EXCHANGE);
      return Number(result) === 0 ? 0 : error();
    },
    forbidCoreFiles() {
      // struct rlimit on 64-bit Linux: the soft limit, then the hard one.
      const limits = new Uint8Array(16);
      return outcome(symbols.getrlimit(CORE_SIZE_LIMIT, limits)) ||
        outcome(symbols.setrlimit(CORE_SIZE_LIMIT, limits.fill(0, 0, 8)));
    },
    lockMemory: () => outcome(symbols.mlockall(LOCK_ALL_WHEN_USED)),
    dropPages: (address, size) => outcome(symbols.madvise(BigInt(address), BigInt(size), DROP)),
  };
}

export function openMacLibc(path: string): Promise<Libc | undefined> {
  return openFirst([path], MAC_SYMBOLS, (symbols, readNumber) => {
    const outcome = (result: unknown) => result === -1 ? readNumber(symbols.__error()) : 0;
    const flusher = new DriveFlusher(path);
    return {
      ...MISSING_ELSEWHERE,
      flock: (fd, action) => outcome(symbols.flock(fd, FLOCK_OPERATIONS[action])),
      reserve: (fd, size) => outcome(preallocate(symbols, fd, size)),
      flushDrive: (fd) => flusher.flush(fd),
    };
  });
}

/**
 * `reserve` does nothing, because Windows allocates blocks whenever a file is extended. The new blocks are beyond the
 * file's valid data length, and so read as zeros.
 */
function windowsLibc({ lock, replaceOpen }: WindowsCalls): Libc {
  return { ...MISSING_ELSEWHERE, flock: lock, reserve: () => 0, replaceOpen };
}
