/**
 * The policy that ends a client that does not read or send. A transfer is stalled while it waits for its client, and
 * the client has moved fewer than STALL_PROGRESS_MIN bytes. It is ended:
 *
 * - after STALL_MS, if it holds memory for which other calls have waited that long (`Budget.pollStuck`);
 * - otherwise after UNREAD_MS, if the client does not read a response that has an end, which may pin rows or a file.
 *
 * As in etcd, a client may otherwise pause for as long as it likes in a watch, or in the body of its request. The HTTP
 * routes treat every streamed response like a watch, so Snapshot applies UNREAD_MS itself.
 */

export const STALL_PROGRESS_MIN = 16 * 1024;
export const STALL_MS = 10_000;
export const UNREAD_MS = 5 * 60_000;

/** When a transfer that waits for its client last made progress, and the bytes that it had moved by then. */
export interface Stall {
  readonly sinceMs: number;
  readonly movedSize: number;
}

/** Returns the `stall` that the previous check has found, or a new one if the client has made progress since. */
export function updateStall(stall: Stall | undefined, movedSize: number, nowMs: number): Stall {
  const hasMoved = stall === undefined || Math.abs(movedSize - stall.movedSize) >= STALL_PROGRESS_MIN;
  return hasMoved ? { sinceMs: nowMs, movedSize } : stall;
}

/**
 * Returns how long a transfer may be stalled. It `isInTheWay` if it holds memory for which other calls have waited too
 * long, and `isUnreadResult` if its client does not read a response that has an end.
 */
export function stallLimitMs(isInTheWay: boolean, isUnreadResult: boolean): number {
  if (isInTheWay) return STALL_MS;
  return isUnreadResult ? UNREAD_MS : Infinity;
}
