/** Asks Linux for an option of one of this process's sockets. Neither runtime can read them. */
import { dlopen } from "bun:ffi";
import { readdirSync } from "node:fs";

const IPPROTO_TCP = 6;
const TCP_NODELAY = 1;
const TCP_KEEPIDLE = 4;
const TCP_KEEPINTVL = 5;
const TCP_KEEPCNT = 6;
const TCP_NOTSENT_LOWAT = 25;
/** The size of `struct sockaddr_in6`. Both families have the port at byte 2. */
const ADDRESS_SIZE = 28;

export function hasNoDelay(localPort: number, remotePort: number): boolean {
  return tcpOption(localPort, remotePort, TCP_NODELAY) !== 0;
}

/** 0: the system's default. */
export function unsentLimit(localPort: number, remotePort: number): number {
  return tcpOption(localPort, remotePort, TCP_NOTSENT_LOWAT);
}

/** Seconds before the first probe and between probes, and their number. */
export function keepAliveOf(localPort: number, remotePort: number): number[] {
  return [TCP_KEEPIDLE, TCP_KEEPINTVL, TCP_KEEPCNT].map((option) => tcpOption(localPort, remotePort, option));
}

function tcpOption(localPort: number, remotePort: number, option: number): number {
  const { symbols: libc } = dlopen("libc.so.6", {
    getsockname: { args: ["i32", "ptr", "ptr"], returns: "i32" },
    getpeername: { args: ["i32", "ptr", "ptr"], returns: "i32" },
    getsockopt: { args: ["i32", "i32", "i32", "ptr", "ptr"], returns: "i32" },
  });
  const portOf = (fd: number, call: typeof libc.getsockname) => {
    const address = Buffer.alloc(ADDRESS_SIZE);
    return call(fd, address, Uint32Array.of(ADDRESS_SIZE)) === 0 ? address.readUint16BE(2) : undefined;
  };
  const fd = readdirSync("/dev/fd").map(Number)
    .find((fd) => portOf(fd, libc.getsockname) === localPort && portOf(fd, libc.getpeername) === remotePort);
  const value = new Int32Array(1);
  if (fd === undefined || libc.getsockopt(fd, IPPROTO_TCP, option, value, Uint32Array.of(4)) !== 0) {
    throw new Error(`this process has no connection from port ${localPort} to port ${remotePort}`);
  }
  return value[0];
}
