/** How a leader handles the responses of the other members. */

import { releaseEarlyReads, releaseReads } from "./read_index.ts";
import { onReceipt } from "./receipts.ts";
import { broadcastAppend, sendAppend, sendFurtherAppends } from "./sending.ts";
import type { State } from "./state.ts";
import { type Progress, ProgressState } from "./tracker/mod.ts";
import { finishTransfer } from "./transfer.ts";
import type { Message } from "./types.ts";

/** Raises the commit index to the index that a quorum has acknowledged. Returns whether it has advanced. */
export function maybeCommit(state: State): boolean {
  const index = state.tracker.committedIndex();
  if (index <= state.commit) return false;
  // Only entries of the current term commit by counting (Raft, section 5.4.2).
  if (!state.log.matches(index, state.term)) return false;
  state.commitTo(index);
  return true;
}

export function onAppendResponse(state: State, message: Message): void {
  const progress = state.tracker.progressOf(message.from);
  if (progress === undefined) return;
  progress.isRecentlyActive = true;
  if (message.reject) onAppendRejected(state, progress, message);
  else onAppendAccepted(state, progress, message.index);
}

export function onHeartbeatResponse(state: State, message: Message): void {
  const progress = state.tracker.progressOf(message.from);
  if (progress === undefined) return;
  progress.isRecentlyActive = true;
  // The member is reachable, so it gets one more append, to find out where its log ends.
  progress.isAppendPaused = false;
  const hasReceipt = message.index > 0 && message.index <= state.log.lastIndex;
  if (hasReceipt) onReceipt(progress, message.index);
  if (progress.match < state.log.lastIndex || progress.state === ProgressState.PROBE) sendAppend(state, progress);
  if (hasReceipt) sendFurtherAppends(state, progress);
  releaseReads(state, progress, message.context);
}

/** Goes back to probing a member, because the last messages to it were probably lost. */
export function onUnreachable(state: State, id: bigint): void {
  const progress = state.tracker.progressOf(id);
  if (state.role === "leader" && progress?.state === ProgressState.REPLICATE) progress.becomeProbe();
}

/** Resumes appends once `OlderLog` has read entries for the member, or has found that it cannot. */
export function onOlderLogRead(state: State, id: bigint): void {
  const progress = state.tracker.progressOf(id);
  if (state.role !== "leader" || progress?.state !== ProgressState.REPLICATE) return;
  progress.isAppendPaused = false;
  sendFurtherAppends(state, progress);
}

/** Handles the success or failure of a snapshot transfer to the member. */
export function onSnapshotStatus(state: State, id: bigint, hasArrived: boolean): void {
  const progress = state.tracker.progressOf(id);
  if (state.role !== "leader" || progress?.state !== ProgressState.SNAPSHOT) return;
  if (!hasArrived) progress.pendingSnapshot = 0;
  progress.becomeProbe();
  // Wait for the member's next acknowledgement, which tells where to continue.
  progress.isAppendPaused = true;
}

/**
 * Handles a rejected append by retrying from an earlier index. `rejectHint` is the last index at which the member's log
 * may match, and its entries up to there have terms of at most `logTerm`. So the leader skips all of its own entries
 * with later terms at once.
 */
function onAppendRejected(state: State, progress: Progress, message: Message): void {
  const { index, rejectHint, logTerm } = message;
  const hint = logTerm > 0 ? lastIndexWithTermUpTo(state, rejectHint, logTerm) : rejectHint;
  if (!progress.maybeDecreaseTo(index, hint)) return;
  if (progress.state === ProgressState.REPLICATE) progress.becomeProbe();
  sendAppend(state, progress);
}

/** Like `RaftLog.lastIndexWithTermUpTo`, but also searches the entries that are only on disk (`OlderLog`). */
function lastIndexWithTermUpTo({ log, olderLog }: State, from: number, term: number): number {
  let index = log.lastIndexWithTermUpTo(from, term);
  if (olderLog === undefined) return index;
  while (index > 0 && index < log.offset && olderLog.termOrNone(index) > term) index--;
  return index;
}

function onAppendAccepted(state: State, progress: Progress, index: number): void {
  // A correct member cannot acknowledge entries that its leader does not have.
  if (index > state.log.lastIndex) return;
  // An acknowledgement at the known match index brings no progress, but still ends the probing.
  const isProbed = progress.state === ProgressState.PROBE && progress.match === index;
  if (!progress.maybeUpdate(index) && !isProbed) return;
  advanceProgress(state, progress, index);
  const isOther = progress.id !== state.id;
  if (maybeCommit(state)) {
    releaseEarlyReads(state);
    broadcastAppend(state);
  } else if (isOther && progress.canBumpCommit(state.commit)) sendAppend(state, progress);
  if (!isOther) return;
  sendFurtherAppends(state, progress);
  finishTransfer(state, progress);
}

function advanceProgress(state: State, progress: Progress, index: number): void {
  if (progress.state === ProgressState.PROBE) progress.becomeReplicate();
  else if (progress.state === ProgressState.REPLICATE) progress.inflights.freeThrough(index);
  // In state SNAPSHOT, resume replication once the in-memory log has all entries that the member lacks. It does not
  // matter whether the member caught up through the snapshot.
  else if (progress.match >= state.log.offset) progress.becomeReplicate();
}
