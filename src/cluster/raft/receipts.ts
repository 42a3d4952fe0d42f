/**
 * Receipts keep entries flowing to a follower whose disk is stalled, so that it can still apply what the others commit.
 * A receipt never moves `match`, so it commits nothing. It travels in `index` of a HEARTBEAT_RESPONSE, if `index` of the
 * HEARTBEAT was not 0 (frozen: on the wire). docs/internals/raft-extensions.md specifies both fields.
 */

import { type Progress, ProgressState } from "./tracker/mod.ts";

/** Handles a receipt for the entries up to `index`, all of which are in the leader's log. */
export function onReceipt(progress: Progress, index: number): void {
  // A receipt without progress must not end probing. The member may be dropping appends, and would get all of them
  // again after each heartbeat.
  if (index <= Math.max(progress.received, progress.match) || progress.state === ProgressState.SNAPSHOT) return;
  progress.received = index;
  if (progress.state === ProgressState.PROBE) progress.becomeReplicate();
  else progress.inflights.freeThrough(index);
}

/**
 * Whether the leader should ask for a receipt now, with an extra heartbeat. Under load, the limit on appends in flight
 * may otherwise be reached before the next regular heartbeat.
 */
export function isReceiptDue({ inflights }: Progress): boolean {
  return inflights.count === inflights.countMax >> 1;
}
