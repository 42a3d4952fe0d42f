/** Socket options for which Bun has fixed values. Only on Linux can they be changed, through libc. */

import { type Libc, loadLibc } from "../libc.ts";
import { type KeepAlive, LISTEN_BACKLOG } from "./limits.ts";

/** Bun's `setKeepAlive` always sets ten probes, one second apart. */
const RUNTIME_PROBING_MS = 10_000;

let libc: Libc | undefined;

/** Loads the C library, through which this file's other functions set socket options. Await it before calling them. */
export async function loadSocketOptions(): Promise<void> {
  libc = await loadLibc();
}

/** Errors are ignored. Without these options, small messages and bursts of connections are only delayed. */
export function setListenerOptions(listener: Bun.SocketListener<unknown>, unsentSizeMax?: number): void {
  libc?.setBacklog?.(descriptorOf(listener), LISTEN_BACKLOG);
  if (unsentSizeMax !== undefined) libc?.limitUnsent?.(descriptorOf(listener), unsentSizeMax);
}

export function setKeepAlive(socket: Pick<Bun.Socket, "setKeepAlive">, keepAlive: KeepAlive): void {
  const { idleMs, intervalMs, probeCount } = keepAlive;
  if (libc?.keepAlive?.(descriptorOf(socket), idleMs / 1000, intervalMs / 1000, probeCount) === 0) return;
  // Bun's probe interval and count are fixed, so the idle time is adjusted to give the same total timeout.
  socket.setKeepAlive(true, idleMs + intervalMs * probeCount - RUNTIME_PROBING_MS);
}

/** Returns another descriptor for a socket, or undefined if the system or its limit allows none. */
export function duplicate(descriptor: number): number | undefined {
  const copy = libc?.duplicate?.(descriptor) ?? -1;
  return copy < 0 ? undefined : copy;
}

export function shutDown(descriptor: number): void {
  libc?.shutDown?.(descriptor);
}

export function hasUnreadInput(socket: object): boolean {
  return libc?.isReadable?.(descriptorOf(socket)) === true;
}

/** Returns a socket's `fd`, which Bun's published types omit. It is -1 for a closed socket. */
export function descriptorOf(socket: object): number {
  return (socket as { readonly fd: number }).fd;
}
