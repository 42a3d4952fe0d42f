/** Reads the options of a child process's IPv4 TCP sockets on Linux, from copies of its descriptors (pidfd_getfd). */
import { dlopen } from "bun:ffi";
import { ok } from "node:assert/strict";
import { closeSync, readdirSync } from "node:fs";

const PIDFD_OPEN = 434;
const PIDFD_GETFD = 438;
const AF_INET = 2;
const LEVELS = { IP: 0, SO: 1, TCP: 6 };
/** Every number below this is read at each level, so an option needs no name here to be compared. */
const OPTION_COUNT = 128;
const NAMES: Record<string, string> = {
  SO_2: "SO_REUSEADDR",
  SO_9: "SO_KEEPALIVE",
  SO_13: "SO_LINGER",
  SO_15: "SO_REUSEPORT",
  TCP_1: "TCP_NODELAY",
  TCP_4: "TCP_KEEPIDLE",
  TCP_5: "TCP_KEEPINTVL",
  TCP_6: "TCP_KEEPCNT",
  TCP_9: "TCP_DEFER_ACCEPT",
  TCP_18: "TCP_USER_TIMEOUT",
  TCP_25: "TCP_NOTSENT_LOWAT",
};
/** These report the state of a connection, not a setting. SO_BUF_LOCK shows whether a program has set the buffers' sizes. */
const STATES: Record<string, Record<string, number>> = {
  // For TCP, IP_PROTOCOL is the local port.
  IP: { PROTOCOL: 52 },
  SO: { ERROR: 4, SNDBUF: 7, RCVBUF: 8, PEERNAME: 28, INCOMING_CPU: 49, MEMINFO: 55, COOKIE: 57 },
  TCP: { MAXSEG: 2, WINDOW_CLAMP: 10, INFO: 11, QUICKACK: 12, TIMESTAMP: 24, CC_INFO: 26 },
};
/** In the `tcp_info` of a listening socket, `tcpi_sacked` is the backlog. */
const BACKLOG_OFFSET = 28;
/** `tcpi_segs_in` */
const SEGMENTS_OFFSET = 140;

export interface SocketOptions {
  readonly localPort: number;
  /** Undefined: it is not connected. */
  readonly remotePort: number | undefined;
  /** Segments received. */
  readonly segmentCount: number;
  readonly options: Record<string, number>;
}

export function socketsOf(pid: number): SocketOptions[] {
  const { symbols: libc } = dlopen("libc.so.6", {
    syscall: { args: ["i64", "i32", "i32", "i32"], returns: "i32" },
    getsockname: { args: ["i32", "ptr", "ptr"], returns: "i32" },
    getpeername: { args: ["i32", "ptr", "ptr"], returns: "i32" },
    getsockopt: { args: ["i32", "i32", "i32", "ptr", "ptr"], returns: "i32" },
  });
  const portOf = (fd: number, call: typeof libc.getsockname): number | undefined => {
    const address = Buffer.alloc(16);
    const isKnown = call(fd, address, Uint32Array.of(address.length)) === 0 && address.readUint16LE() === AF_INET;
    return isKnown ? address.readUint16BE(2) : undefined;
  };
  const read = (fd: number, level: number, option: number, offset = 0): number | undefined => {
    const value = Buffer.alloc(256);
    const isKnown = libc.getsockopt(fd, level, option, value, Uint32Array.of(value.length)) === 0;
    return isKnown ? value.readInt32LE(offset) : undefined;
  };
  const optionsOf = (fd: number): Record<string, number> => {
    const options: Record<string, number> = {};
    for (const [prefix, level] of Object.entries(LEVELS)) {
      for (let option = 0; option < OPTION_COUNT; option++) {
        const value = Object.values(STATES[prefix]).includes(option) ? undefined : read(fd, level, option);
        if (value !== undefined) options[NAMES[`${prefix}_${option}`] ?? `${prefix}_${option}`] = value;
      }
    }
    return options;
  };

  const pidfd = libc.syscall(PIDFD_OPEN, pid, 0, 0);
  const sockets: SocketOptions[] = [];
  ok(pidfd >= 0, `cannot open process ${pid}`);
  for (const name of readdirSync(`/proc/${pid}/fd`)) {
    const fd = libc.syscall(PIDFD_GETFD, pidfd, Number(name), 0);
    // The process may have closed it meanwhile.
    if (fd < 0) continue;
    const localPort = portOf(fd, libc.getsockname);
    const remotePort = portOf(fd, libc.getpeername);
    if (localPort !== undefined) {
      const options = optionsOf(fd);
      if (remotePort === undefined) options.backlog = read(fd, LEVELS.TCP, STATES.TCP.INFO, BACKLOG_OFFSET)!;
      const segmentCount = read(fd, LEVELS.TCP, STATES.TCP.INFO, SEGMENTS_OFFSET) ?? 0;
      sockets.push({ localPort, remotePort, segmentCount, options });
    }
    closeSync(fd);
  }
  closeSync(pidfd);
  return sockets;
}
