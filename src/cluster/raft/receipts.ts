/**
 * Receipts keep entries flowing to a follower whose disk is stalled, so that it can still apply what the others commit.
 *
 * An acknowledgement says that entries are durable. A receipt says only that they are in the follower's memory. It ends
 * probing and makes space for further appends, but it never moves `match`, so it commits nothing.
 *
 * Receipts use fields that etcd leaves empty (frozen: on the wire):
 *
 * - `index` of a HEARTBEAT is the leader's commit index. A value other than 0 asks for receipts. etcd and releases up
 *   to 0.7.0 send 0, and so never get one. It also confirms that the leader checks epochs (proposal.ts).
 * - `index` of a HEARTBEAT_RESPONSE is the receipt: the last entry that the follower has received from this leader.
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
