/** How a follower handles the messages of its leader. */

import { assert } from "../../base/assert.ts";
import { becomeFollower } from "./roles.ts";
import type { State } from "./state.ts";
import { EntryType, isMember, type Message, MessageType, newMessage, type Snapshot } from "./types.ts";

export function onAppend(state: State, message: Message): void {
  follow(state, message.from);
  const { log } = state;
  // Committed entries are the same on every member, so the leader may continue after them.
  if (message.index < state.commit) return acknowledge(state, message.from, state.commit);
  if (!log.matches(message.index, message.logTerm)) return reject(state, message);
  appendEntries(state, message);
  const lastIndex = message.index + message.entries.length;
  // After `lastIndex`, this log may have entries that the leader does not have. They must not be committed.
  state.followCommit(Math.min(message.commit, lastIndex));
  acknowledge(state, message.from, lastIndex);
}

/** Handles HEARTBEAT. The context is opaque to a follower, which echoes it unchanged. */
export function onHeartbeat(state: State, message: Message): void {
  follow(state, message.from);
  state.followCommit(message.commit);
  const response = newMessage(MessageType.HEARTBEAT_RESPONSE, message.from);
  response.context = message.context;
  if (message.index > 0 && state.settings.usesReceipts) response.index = state.received;
  state.send(response);
}

export function onSnapshot(state: State, { from, snapshot }: Message): void {
  follow(state, from);
  if (snapshot === undefined || !restore(state, snapshot)) acknowledge(state, from, state.commit);
  else acknowledge(state, from, state.log.lastIndex);
}

/** Wraps a follower's handler for a candidate. A message from the leader of its term first makes it a follower. */
export function yieldTo(handler: (state: State, message: Message) => void): typeof handler {
  return (state, message) => {
    becomeFollower(state, message.term, message.from);
    handler(state, message);
  };
}

function follow(state: State, leader: bigint): void {
  state.electionElapsed = 0;
  state.leader = leader;
}

function acknowledge(state: State, to: bigint, index: number): void {
  const response = newMessage(MessageType.APPEND_RESPONSE, to);
  response.index = index;
  if (index > state.received) state.received = index;
  state.sendWhenDurable(response);
}

/**
 * Rejects an APPEND that does not match this member's log. The response hints at where the logs may agree: at the last
 * local entry up to `index` whose term is at most `logTerm`. A rejection promises nothing, so it need not be durable.
 */
function reject(state: State, { from, index, logTerm }: Message): void {
  const { log } = state;
  const response = newMessage(MessageType.APPEND_RESPONSE, from);
  response.index = index;
  response.reject = true;
  response.rejectHint = log.lastIndexWithTermUpTo(Math.min(index, log.lastIndex), logTerm);
  response.logTerm = response.rejectHint === 0 ? 0 : Math.max(log.termOrNone(response.rejectHint), 0);
  if (state.settings.usesReceipts) state.send(response);
  else state.sendWhenDurable(response);
}

/** Appends the entries that this log lacks. From the first conflict on, the leader's entries replace the local ones. */
function appendEntries(state: State, { entries }: Message): void {
  const { log, storage } = state;
  const known = log.countMatching(entries);
  if (known === entries.length) return;
  const first = entries[known].index;
  assert(first > state.commit, "no entry replaces a committed one");
  if (first <= log.lastIndex) {
    log.truncate(first - 1);
    storage.truncate(first - 1);
  }
  let hasChange = false;
  for (let i = known; i < entries.length; i++) {
    log.append(entries[i]);
    if (entries[i].type !== EntryType.NORMAL) hasChange = true;
  }
  if (hasChange) state.commitEarlierChanges();
}

/**
 * Replaces the log with the leader's snapshot. Returns false instead if the log already covers the snapshot, or if the
 * snapshot's configuration does not include this member.
 */
function restore(state: State, snapshot: Snapshot): boolean {
  const { index, term, confState } = snapshot;
  if (index <= state.commit) return false;
  // A snapshot without this member was meant for another one.
  if (!isMember(confState, state.id)) return false;
  if (state.log.matches(index, term)) {
    state.commitTo(index);
    return false;
  }
  state.log.restore(index, term);
  state.storage.restore(snapshot);
  state.apply.forgetPages();
  state.commit = index;
  // The snapshot's configuration takes effect only once it is installed (see `onStorageAppended`), because earlier
  // entries may still be waiting to be applied.
  return true;
}
