/** Socket options for which Bun has fixed values. Only on Linux can they be changed, through libc. */

import { type Libc, loadLibc } from "../libc.ts";
import { type KeepAlive, LISTEN_BACKLOG } from "./limits.ts";

/** Bun's `setKeepAlive` always sets ten probes, one second apart. */
const RUNTIME_PROBING_MS = 10_000;

let libc: Libc | undefined;

/** Must have resolved before the other functions are called. */
export async function loadSocketOptions(): Promise<void> {
  libc = await loadLibc();
}

/** Errors are ignored: a kernel that refuses these options only delays small messages, and connections in a burst. */
export function setListenerOptions(listener: Bun.SocketListener<unknown>, unsentSizeMax?: number): void {
  libc?.setBacklog?.(descriptorOf(listener), LISTEN_BACKLOG);
  if (unsentSizeMax !== undefined) libc?.limitUnsent?.(descriptorOf(listener), unsentSizeMax);
}

export function setKeepAlive(socket: Pick<Bun.Socket, "setKeepAlive">, keepAlive: KeepAlive): void {
  const { idleMs, intervalMs, probeCount } = keepAlive;
  if (libc?.keepAlive?.(descriptorOf(socket), idleMs / 1000, intervalMs / 1000, probeCount) === 0) return;
  // The probes begin later instead, so that a silent connection lasts equally long.
  socket.setKeepAlive(true, idleMs + intervalMs * probeCount - RUNTIME_PROBING_MS);
}

export function hasUnreadInput(socket: object): boolean {
  return libc?.isReadable?.(descriptorOf(socket)) === true;
}

/** Missing from the published types. A closed socket has the descriptor -1. */
export function descriptorOf(socket: object): number {
  return (socket as { readonly fd: number }).fd;
}
