/** Messages that a leader sends without being asked. */

import { assert } from "../../base/assert.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { dataSize } from "./entry.ts";
import { isReceiptDue } from "./receipts.ts";
import type { State } from "./state.ts";
import { type Progress, ProgressState } from "./tracker/mod.ts";
import { type Entry, isMember, MessageType, newMessage, NO_ENTRIES } from "./types.ts";

/**
 * The maximum bytes in flight to one member of entries that are read back from the disk (`OlderLog`). There may be
 * gigabytes of them. With only the usual limit on the number of messages, they would overflow the transport's queue and
 * the member's inbox.
 */
const OLDER_INFLIGHT_SIZE_MAX = 8 * 1024 * 1024;

/** Sends the entries appended since the last call, and queues the leader's own acknowledgement of them. */
export function replicate(state: State): void {
  if (!state.isReplicationDue) return;
  assert(state.role === "leader", "only a leader appends entries of its own");
  state.isReplicationDue = false;
  const message = newMessage(MessageType.APPEND_RESPONSE, state.id);
  message.index = state.log.lastIndex;
  state.sendWhenDurable(message);
  const { members } = state.tracker;
  for (let slot = 0; slot < members.length; slot++) {
    if (members[slot].id === state.id) continue;
    sendAppend(state, members[slot]);
    sendFurtherAppends(state, members[slot]);
  }
}

/** Sends each peer the entries that it lacks, or else the commit index. */
export function broadcastAppend(state: State): void {
  const { members } = state.tracker;
  for (let slot = 0; slot < members.length; slot++) {
    if (members[slot].id !== state.id) sendAppend(state, members[slot]);
  }
}

export function broadcastHeartbeat(state: State, context: Uint8Array): void {
  const { members } = state.tracker;
  for (let slot = 0; slot < members.length; slot++) {
    if (members[slot].id !== state.id) sendHeartbeat(state, members[slot], context);
  }
}

/** Sends the entries from `progress.next` on, if there are any; false if nothing was sent. */
export function sendNewEntries(state: State, progress: Progress): boolean {
  return maybeSendAppend(state, progress, false);
}

/** Sends the entries from `progress.next` on, or else the commit index alone. */
export function sendAppend(state: State, progress: Progress): void {
  maybeSendAppend(state, progress, true);
}

/** Sends the remaining entries, in as many messages as the in-flight limit allows. */
export function sendFurtherAppends(state: State, progress: Progress): void {
  while (maybeSendAppend(state, progress, false));
}

function maybeSendAppend(state: State, progress: Progress, evenIfEmpty: boolean): boolean {
  if (progress.isPaused) return false;
  const { log, settings } = state;
  const previous = progress.next - 1;
  const previousTerm = log.termOrNone(previous);
  if (previousTerm < 0) return maybeSendOlder(state, progress, evenIfEmpty);
  // When too many appends are on their way, messages without entries still go out. They carry the commit index and find
  // out whether messages were lost.
  const mayCarry = progress.state !== ProgressState.REPLICATE || !progress.inflights.isFull;
  const entries = mayCarry ? log.sliceUpToSize(previous, log.lastIndex, settings.messageSizeMax) : NO_ENTRIES;
  if (entries.length === 0 && !evenIfEmpty) return false;
  sendEntries(state, progress, previousTerm, entries);
  return true;
}

/** Sends entries from the older log, or a snapshot, to a member whose log ends before the in-memory log begins. */
function maybeSendOlder(state: State, progress: Progress, evenIfEmpty: boolean): boolean {
  const { olderLog, settings } = state;
  const previous = progress.next - 1;
  const previousTerm = olderLog?.termOrNone(previous) ?? -1;
  if (olderLog === undefined || previousTerm < 0) return maybeSendSnapshot(state, progress);
  // Read entries from storage only once probing has found the end of the member's log. Probes carry no entries.
  const { inflights } = progress;
  const mayCarry = progress.state === ProgressState.REPLICATE && !inflights.isFull &&
    inflights.bytes < OLDER_INFLIGHT_SIZE_MAX;
  const entries = mayCarry ? olderLog.take(progress.id, previous, settings.messageSizeMax) : NO_ENTRIES;
  if (entries.length === 0 && !evenIfEmpty) return false;
  sendEntries(state, progress, previousTerm, entries);
  if (entries.length === 0) progress.isAppendPaused = true;
  return true;
}

function sendEntries(state: State, progress: Progress, previousTerm: number, entries: readonly Entry[]): void {
  const message = newMessage(MessageType.APPEND, progress.id);
  message.index = progress.next - 1;
  message.logTerm = previousTerm;
  message.entries = entries;
  message.commit = state.commit;
  state.send(message);
  progress.recordSentEntries(entries.length, dataSize(entries));
  progress.recordSentCommit(state.commit);
  if (entries.length > 0 && state.settings.usesReceipts && isReceiptDue(progress)) {
    sendHeartbeat(state, progress, EMPTY_BYTES);
  }
}

function maybeSendSnapshot(state: State, progress: Progress): boolean {
  const { snapshot } = state;
  // An inactive member would not receive the snapshot.
  if (!progress.isRecentlyActive) return false;
  // There may be no snapshot, or only one so old that the entries after it have left the log.
  if (snapshot === undefined || snapshot.index < state.log.offset) return false;
  // A member that was added after the snapshot would refuse it.
  if (!isMember(snapshot.confState, progress.id)) return false;
  progress.becomeSnapshot(snapshot.index);
  const message = newMessage(MessageType.SNAPSHOT, progress.id);
  message.snapshot = snapshot;
  state.send(message);
  return true;
}

function sendHeartbeat(state: State, progress: Progress, context: Uint8Array): void {
  const message = newMessage(MessageType.HEARTBEAT, progress.id);
  // The commit index is capped at the member's match index. After that index, the member may have different entries,
  // which it must not commit.
  message.commit = Math.min(progress.match, state.commit);
  if (state.settings.usesReceipts) message.index = state.commit;
  message.context = context;
  state.send(message);
  progress.recordSentCommit(message.commit);
}
