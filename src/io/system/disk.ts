/**
 * The real disk: node:fs, whose operations run on the runtime's thread pool, and libc for locks and allocation.
 *
 * How `writeDurable` was chosen. Appends into allocated space of an ext4 file, microseconds p50 / p99 under Bun on two
 * shared cores, worse of two rounds of 600:
 *
 *                                               512 B        4 KiB       64 KiB
 *   write, then fdatasync: two hops          177 / 736    271 / 777    325 / 790
 *   one write to an O_DSYNC descriptor       148 / 302    244 / 564    309 / 484
 *   write here, then fdatasync: one hop      146 / 347    213 / 411    239 / 1025
 *   both here, the loop blocked meanwhile    129 / 243    177 / 298    247 / 347
 *
 * A hop is a round trip to the thread pool, and "here" is the event loop's thread. The last variant is the fastest, but
 * a stalled disk would stop every timer and connection. The third can also block the event loop, when the kernel
 * throttles dirty pages. So the O_DSYNC descriptor is used: it takes one hop, and never blocks the event loop.
 */

import * as fs from "node:fs";
import { constants } from "node:os";
import { dirname } from "node:path";
import type { Advice, Disk, DiskSpace, File, FileLoan, FileStat, OpenOptions } from "../disk.ts";
import { DiskError } from "../disk.ts";
import { installPathSyntax, WINDOWS_PATHS } from "../path.ts";
import { installCrc32cLibrary } from "./crc32c.ts";
import { readDirect } from "./direct_read.ts";
import { diskError, errnoError, run } from "./disk_error.ts";
import { lockFile } from "./file_lock.ts";
import { freeGradually } from "./gradual_free.ts";
import { EINTR, EINVAL, ENOSYS, EOPNOTSUPP, type Libc, loadLibc, UNSUPPORTED } from "./libc.ts";
import { readThreads } from "./read_threads.ts";
import { windowsDisk } from "./windows/disk.ts";

const FILE_MODE = 0o600;
const DIRECTORY_MODE = 0o700;
/** Zeros are written in pieces of this size where the file system cannot allocate. */
const ZERO_BLOCK_SIZE = 1 << 20;

const { O_RDONLY, O_RDWR, O_WRONLY, O_CREAT, O_EXCL } = fs.constants;
/** On macOS O_DSYNC leaves the data in the drive's cache, so there `writeDurable` writes and then syncs. */
const O_DSYNC = process.platform === "linux" ? fs.constants.O_DSYNC : undefined;
const IS_WINDOWS = process.platform === "win32";
/** FlushFileBuffers needs write access, which POSIX does not grant for a directory. */
const DIRECTORY_SYNC_ACCESS = IS_WINDOWS ? O_WRONLY : O_RDONLY;

/** The errors of file systems without F_FULLFSYNC, such as network ones. They are ignored, and fdatasync has to do. */
const WITHOUT_FLUSH: readonly number[] = [EINVAL, EOPNOTSUPP, constants.errno.ENOTSUP, constants.errno.ENOTTY];

const WITHOUT_STATFS: readonly string[] = ["ENOSYS", "ENOTSUP", "EOPNOTSUPP", "EINVAL", "EPERM"];
const NO_SIZE: DiskSpace = { freeSize: Infinity, totalSize: 0 };
/** The statfs type of ext2, ext3 and ext4. Only on these can root use the blocks that are free but not "available". */
const EXT_TYPE = 0xef53;
/** ext4 keeps up to this many free blocks for its own metadata. Not even root can write them. */
const EXT_OWN_BLOCKS_MAX = 4096;

/**
 * Converts the result of statfs. Blocks are counted in units of `frsize`, where the system has that. `bsize` is only the
 * preferred size of a write, and 256 times as large on virtiofs. Some network file systems report no size at all.
 * The space is what this process can write if `isOwn` is set, and otherwise what every user can.
 */
export function spaceOf({ type, bavail, bfree, blocks, bsize, frsize }: fs.StatsFs, isOwn = true): DiskSpace {
  const freeBlocks = isOwn && type === EXT_TYPE && isHostRoot() ? Math.max(bavail, bfree - EXT_OWN_BLOCKS_MAX) : bavail;
  return blocks === 0 ? NO_SIZE : { freeSize: freeBlocks * (frsize || bsize), totalSize: blocks * (frsize || bsize) };
}

let hostRoot: boolean | undefined;

/** Whether this process may write the blocks that are reserved for root. The root of a user namespace may not. */
function isHostRoot(): boolean {
  return hostRoot ??= process.geteuid?.() === 0 &&
    (!fs.existsSync("/proc/self/uid_map") || /^ *0 +0 /m.test(fs.readFileSync("/proc/self/uid_map", "utf8")));
}

function openDescriptor(path: string, flags: number): Promise<number> {
  return run("open", path, (done) => fs.open(path, flags, FILE_MODE, done));
}

/** Syncs a file's data, or a directory's entries. */
async function syncDescriptor(fd: number, path: string, isDirectory: boolean, libc: Libc | undefined): Promise<void> {
  const [name, sync] = isDirectory ? ["fsync", fs.fsync] as const : ["fdatasync", fs.fdatasync] as const;
  await run<void>(name, path, (done) => sync(fd, (error) => done(error, undefined)));
  if (libc?.flushDrive === undefined) return;
  const errno = await libc.flushDrive(fd).catch((error) => Promise.reject(diskError(error, name, path)));
  if (errno !== 0 && !WITHOUT_FLUSH.includes(errno)) throw errnoError(errno, name, path);
}

function closeDescriptor(fd: number, path: string): Promise<void> {
  return run("close", path, (done) => fs.close(fd, (error) => done(error, undefined)));
}

class SystemFile implements File {
  path: string;
  readonly #fd: number;
  /**
   * The same file opened with O_DSYNC; undefined where it was opened for reading, or the flag or a second descriptor
   * does not work.
   */
  #durableFd: number | undefined;
  readonly #libc: Libc | undefined;
  /** A plain write, truncation or allocation has happened since the last sync: O_DSYNC covers only its own range. */
  #isDirty = false;
  #isClosed = false;
  /** False once the kernel or the file system has refused RWF_NOWAIT. */
  #canReadCached = true;
  /** The pending calls of `readLater` and `readUncached`. `close` waits for them. */
  readonly #laterReads = new Set<Promise<number>>();
  #inFlight = 0;
  #last: Promise<unknown> = Promise.resolve();

  constructor(path: string, fd: number, durableFd: number | undefined, libc: Libc | undefined) {
    this.path = path;
    this.#fd = fd;
    this.#durableFd = durableFd;
    this.#libc = libc;
  }

  /** Returns a file that another thread has lent. That thread closes it. */
  static borrow({ path, descriptor, durableDescriptor, isDirty }: FileLoan): SystemFile {
    // Only Linux has threads that borrow files, and its writes and syncs do not need libc.
    const file = new SystemFile(path, descriptor, durableDescriptor, undefined);
    file.#isDirty = isDirty;
    return file;
  }

  get isDirty(): boolean {
    return this.#isDirty;
  }

  lend<Result extends { readonly isFileDirty: boolean }>(use: (loan: FileLoan) => Promise<Result>): Promise<Result> {
    return this.#inOrder(async () => {
      const loan = {
        path: this.path,
        descriptor: this.#fd,
        durableDescriptor: this.#durableFd,
        isDirty: this.#isDirty,
      };
      const result = await use(loan);
      this.#isDirty = result.isFileDirty;
      return result;
    });
  }

  onRenamed(path: string): void {
    this.path = path;
  }

  /** Runs `operation` after this file's earlier queued operations, so that they take effect in the order issued. */
  #inOrder<T>(operation: () => Promise<T>): Promise<T> {
    if (this.#isClosed) return Promise.reject(new DiskError("EBADF", "use", this.path, "file is closed"));
    const result = this.#inFlight === 0 ? operation() : this.#last.then(operation);
    this.#inFlight++;
    const settle = () => {
      this.#inFlight--;
    };
    this.#last = result.then(settle, settle);
    return result;
  }

  read(target: Uint8Array, position: number): Promise<number> {
    return this.#inOrder(() => this.#read(target, position));
  }

  readNow(target: Uint8Array, position: number): number {
    // A closed descriptor must not be read, since its number may have been reused for another file.
    if (this.#isClosed) throw new DiskError("EBADF", "read", this.path, "file is closed");
    try {
      return fs.readSync(this.#fd, target, 0, target.length, position);
    } catch (error) {
      throw diskError(error, "read", this.path);
    }
  }

  readCached(target: Uint8Array, position: number): number | undefined {
    if (this.#isClosed || !this.#canReadCached || target.length === 0) return undefined;
    const result = this.#libc?.readCached?.(this.#fd, target, position) ?? -ENOSYS;
    // A result of 0 counts as a cache miss, not as the end of the file: Linux 5.9 and 5.10 return 0 for both.
    if (result > 0) return result;
    if (UNSUPPORTED.includes(-result)) this.#canReadCached = false;
    // Any other error counts as a cache miss too. The caller falls back to an ordinary read, which reports the error.
    return undefined;
  }

  readLater(target: Uint8Array, position: number): Promise<number> {
    return this.#later(() => this.#read(target, position));
  }

  readUncached(target: Uint8Array, position: number): Promise<number> {
    return this.#later(async () => {
      const count = await readDirect(this.#fd, target, position).catch((error) => {
        throw diskError(error, "read", this.path);
      });
      return count ?? await this.#read(target, position);
    });
  }

  advise(advice: Advice, position: number, size: number): void {
    if (!this.#isClosed) this.#libc?.advise?.(this.#fd, advice, position, size);
  }

  #read(target: Uint8Array, position: number): Promise<number> {
    return run("read", this.path, (done) => fs.read(this.#fd, target, 0, target.length, position, done));
  }

  async #later(start: () => Promise<number>): Promise<number> {
    if (this.#isClosed) throw new DiskError("EBADF", "read", this.path, "file is closed");
    const read = readThreads.run(start);
    this.#laterReads.add(read);
    try {
      return await read;
    } finally {
      this.#laterReads.delete(read);
    }
  }

  write(data: Uint8Array, position: number): Promise<void> {
    return this.#inOrder(() => {
      this.#isDirty = true;
      return this.#writeAll(this.#fd, data, position);
    });
  }

  syncData(): Promise<void> {
    return this.#inOrder(() => this.#sync());
  }

  writeDurable(data: Uint8Array, position: number): Promise<void> {
    return this.#inOrder(() => {
      if (this.#durableFd !== undefined && !this.#isDirty) return this.#writeAll(this.#durableFd, data, position);
      this.#isDirty = true;
      return this.#writeAll(this.#fd, data, position).then(() => this.#sync());
    });
  }

  async #sync(): Promise<void> {
    await syncDescriptor(this.#fd, this.path, false, this.#libc);
    this.#isDirty = false;
  }

  async #writeAll(fd: number, data: Uint8Array, position: number): Promise<void> {
    let offset = 0;
    while (offset < data.length) {
      // A short write is legal (a full disk, a signal); the next call then tells the reason.
      offset += await run<number>(
        "write",
        this.path,
        (done) => fs.write(fd, data, offset, data.length - offset, position + offset, done),
      );
    }
  }

  allocate(size: number): Promise<void> {
    return this.#inOrder(async () => {
      this.#isDirty = true;
      const errno = await this.#allocate(size);
      if (errno === 0) return;
      if (errno !== EINTR && !UNSUPPORTED.includes(errno)) throw errnoError(errno, "fallocate", this.path);
      await this.#fillWithZeros(size);
    });
  }

  /**
   * Preallocates the file, and returns an errno. libc is called on this thread instead of the thread pool, since 64 MB
   * take only a fraction of a millisecond on ext4.
   */
  async #allocate(size: number): Promise<number> {
    if (this.#libc?.reserve === undefined) return this.#libc?.fallocate(this.#fd, size) ?? ENOSYS;
    const missingSize = size - await this.#size();
    if (missingSize <= 0) return 0;
    const errno = this.#libc.reserve(this.#fd, missingSize);
    if (errno === 0) await this.#truncate(size);
    return errno;
  }

  /** Extends the file by writing zeros, on file systems that cannot preallocate. Existing data is not touched. */
  async #fillWithZeros(size: number): Promise<void> {
    const zeros = new Uint8Array(ZERO_BLOCK_SIZE);
    for (let position = await this.#size(), end: number; position < size; position = end) {
      // Each write ends with a block, so that a crash leaves whole sectors, as it does after fallocate.
      end = Math.min(size, position - position % zeros.length + zeros.length);
      await this.#writeAll(this.#fd, zeros.subarray(0, end - position), position);
    }
  }

  truncate(size: number): Promise<void> {
    return this.#inOrder(() => {
      this.#isDirty = true;
      return this.#truncate(size);
    });
  }

  #truncate(size: number): Promise<void> {
    return run("truncate", this.path, (done) => fs.ftruncate(this.#fd, size, (error) => done(error, undefined)));
  }

  size(): Promise<number> {
    return this.#inOrder(() => this.#size());
  }

  async #size(): Promise<number> {
    const stat = await run<fs.Stats>("stat", this.path, (done) => fs.fstat(this.#fd, done));
    return stat.size;
  }

  tryLock(): Promise<boolean> {
    return this.#inOrder(async () => {
      if (this.#libc === undefined) {
        throw new DiskError("ENOTSUP", "lock", this.path, "this runtime has no file locks on this system");
      }
      const outcome = lockFile(this.#libc, this.#fd);
      const durableFd = this.#durableFd;
      if (typeof outcome === "number") throw errnoError(outcome, "lock", this.path);
      // Stop using the O_DSYNC descriptor. An SMB server might enforce the lock beyond its byte range, and so refuse
      // writes through any descriptor but the one that holds the lock.
      if (outcome === "mandatory" && durableFd !== undefined) {
        this.#durableFd = undefined;
        await closeDescriptor(durableFd, this.path);
      }
      return outcome !== "busy";
    });
  }

  close(): Promise<void> {
    return this.#close();
  }

  discard(): Promise<void> {
    // Errors are ignored, because closing the file frees its remaining blocks anyway.
    return this.#close(() => freeGradually(this.#fd).catch(() => {}));
  }

  async #close(lastUse?: () => Promise<void>): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    await this.#last;
    await Promise.allSettled(this.#laterReads);
    if (this.#durableFd !== undefined) await closeDescriptor(this.#durableFd, this.path);
    await lastUse?.();
    await closeDescriptor(this.#fd, this.path);
  }
}

export const borrowFile: (loan: FileLoan) => File & { readonly isDirty: boolean } = SystemFile.borrow;

class SystemDisk implements Disk {
  readonly #loadLibc: () => Promise<Libc | undefined>;

  constructor(loadLibc: () => Promise<Libc | undefined>) {
    this.#loadLibc = loadLibc;
  }

  async open(path: string, options: OpenOptions = {}): Promise<File> {
    let flags = options.write ? O_RDWR : O_RDONLY;
    if (options.create) flags |= O_CREAT;
    if (options.exclusive) flags |= O_EXCL;
    const libc = await this.#loadLibc();
    const fd = await openDescriptor(path, flags);
    if (!options.write || O_DSYNC === undefined) return new SystemFile(path, fd, undefined, libc);
    try {
      return new SystemFile(path, fd, await openDescriptor(path, O_WRONLY | O_DSYNC), libc);
    } catch (error) {
      await closeDescriptor(fd, path);
      throw error;
    }
  }

  async list(path: string): Promise<string[]> {
    const names = await run<string[]>("list", path, (done) => fs.readdir(path, done));
    return names.sort();
  }

  async stat(path: string): Promise<FileStat | undefined> {
    try {
      const stat = await run<fs.Stats>("stat", path, (done) => fs.stat(path, done));
      return { size: stat.size, isDirectory: stat.isDirectory(), mode: stat.mode & 0o777 };
    } catch (error) {
      if ((error as DiskError).code === "ENOENT") return undefined;
      throw error;
    }
  }

  async space(path: string): Promise<DiskSpace> {
    // Some sandboxes have no statfs.
    return await run<fs.StatsFs>("statfs", path, (done) => fs.statfs(path, done))
      .then(spaceOf, (error: DiskError) => WITHOUT_STATFS.includes(error.code) ? NO_SIZE : Promise.reject(error));
  }

  async makeDirectory(path: string): Promise<void> {
    const options = { recursive: true, mode: DIRECTORY_MODE } as const;
    await run("make directory", path, (done) => fs.mkdir(path, options, done));
  }

  async rename(from: string, to: string): Promise<void> {
    try {
      await run<void>("rename", from, (done) => fs.rename(from, to, (error) => done(error, undefined)));
    } catch (error) {
      if ((error as DiskError).code !== "EPERM" || !(await this.#loadLibc())?.replaceOpen?.(from, to)) throw error;
    }
  }

  link(from: string, to: string): Promise<void> {
    return run("link", from, (done) => fs.link(from, to, (error) => done(error, undefined)));
  }

  async remove(path: string): Promise<void> {
    try {
      await run<void>("remove", path, (done) => fs.unlink(path, (error) => done(error, undefined)));
    } catch (error) {
      if ((error as DiskError).code !== "ENOENT") throw error;
    }
  }

  removeDirectory(path: string): Promise<void> {
    const options = { recursive: true, force: true } as const;
    return run("remove directory", path, (done) => fs.rm(path, options, (error) => done(error, undefined)));
  }

  async syncDirectory(path: string): Promise<void> {
    const fd = await openDescriptor(path, DIRECTORY_SYNC_ACCESS);
    try {
      await syncDescriptor(fd, path, true, await this.#loadLibc());
    } finally {
      await closeDescriptor(fd, path);
    }
  }
}

/** The CRC library is installed when a thread first opens a file, so threads without files do not pay for it. */
const plainDisk: Disk = new SystemDisk(() => installCrc32cLibrary().then(loadLibc));

if (IS_WINDOWS) installPathSyntax(WINDOWS_PATHS);
export const systemDisk: Disk = IS_WINDOWS ? windowsDisk(plainDisk) : plainDisk;

/**
 * Windows cannot rename a directory that contains an open file. Wine can, so tests under Wine do not catch code that
 * tries.
 */
export const CAN_RENAME_BUSY_DIRECTORY: boolean = !IS_WINDOWS;

/** Returns a disk that uses the given libc, or none, instead of this system's. */
export function diskWith(libc: Libc | undefined): Disk {
  return new SystemDisk(() => Promise.resolve(libc));
}

/** The suffix of the temporary name that `exchangeNames` needs on systems without an atomic exchange. */
export const EXCHANGE_SUFFIX = ".exchanged";

/**
 * Durably swaps two files or directories on one file system. The swap is atomic if the system supports that. Otherwise
 * `a` is briefly missing.
 */
export async function exchangeNames(a: string, b: string): Promise<void> {
  const errno = (await loadLibc())?.exchangeNames(a, b) ?? ENOSYS;
  if (UNSUPPORTED.includes(errno)) {
    await systemDisk.rename(a, b + EXCHANGE_SUFFIX);
    await systemDisk.rename(b, a);
    await systemDisk.rename(b + EXCHANGE_SUFFIX, b);
  } else if (errno !== 0) throw errnoError(errno, "exchange", `${a} and ${b}`);
  for (const path of [a, b]) await systemDisk.syncDirectory(dirname(path));
}
