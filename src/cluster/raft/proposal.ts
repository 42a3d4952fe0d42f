/**
 * Proposals: a leader appends them, a follower passes them on, everyone else drops them.
 *
 * A PROPOSAL message that has a term is _fenced_: it can be appended only in that term. It also has its sender's run in
 * `index`, and an epoch in `logTerm` (frozen: on the wire). docs/internals/raft-extensions.md states the rules.
 */

import { EMPTY_BYTES } from "../../base/bytes.ts";
import { decodeConfChange, isLeaveJoint } from "./conf_change/mod.ts";
import { dataSize } from "./entry.ts";
import type { StepOutcome } from "./outcome.ts";
import type { State } from "./state.ts";
import { type Entry, EntryType, type Fence, type Message, MessageType, newMessage, NO_MEMBER } from "./types.ts";

/** A larger proposal is forwarded in a message of its own, because the leader may take long to check it. */
const SHARED_ENTRY_SIZE_MAX = 16 * 1024;
/** The maximum number of proposals that share a message, whose data is then at most 1 MiB. */
const SHARED_ENTRIES_MAX = 64;

/** Handles PROPOSAL at the leader, which assigns the entries their terms and indexes. */
export function appendProposal(state: State, { entries, term, index, logTerm }: Message): StepOutcome {
  if (!mayAppend(state, dataSize(entries)) || (term !== 0 && !takeEpoch(state, index, logTerm))) {
    return "proposal dropped";
  }
  for (let i = 0; i < entries.length; i++) {
    const { data, type, decoded } = entries[i];
    appendProposed(state, data, type, decoded);
  }
  return "accepted";
}

/** Appends one entry that the leader itself proposes, or that its driver has held back. */
export function appendOwnProposal(state: State, data: Uint8Array, type: EntryType, fence?: Fence): StepOutcome {
  if (!mayAppend(state, data.length) || (fence !== undefined && !takeEpoch(state, fence.run, fence.epoch))) {
    return "proposal dropped";
  }
  appendProposed(state, data, type);
  return "accepted";
}

/** Handles PROPOSAL at a follower. The proposer is not told whether it arrives. */
export function forwardProposal(state: State, message: Message): StepOutcome {
  if (state.leader === NO_MEMBER || !state.settings.forwardsProposals) return "proposal dropped";
  state.forward(message, state.leader);
  return "accepted";
}

/** Returns the fence of a PROPOSAL message, if it has one. */
export function fenceOf({ term, index, logTerm }: Message): Fence | undefined {
  return term === 0 ? undefined : { term, run: index, epoch: logTerm };
}

/** Forwards this member's own proposal to the leader. Small consecutive proposals share a message. */
export function forwardOwnProposal(state: State, entry: Entry, fence: Fence | undefined): StepOutcome {
  if (state.role !== "follower" || state.leader === NO_MEMBER || !state.settings.forwardsProposals) {
    return "proposal dropped";
  }
  const { messages, openProposal: open } = state;
  const mayShare = entry.type === EntryType.NORMAL && entry.data.length <= SHARED_ENTRY_SIZE_MAX;
  if (
    mayShare && open !== undefined && open.message === messages[messages.length - 1] &&
    open.fence === fence && open.entries.length < SHARED_ENTRIES_MAX
  ) {
    open.entries.push(entry);
    return "accepted";
  }
  const message = newMessage(MessageType.PROPOSAL, state.leader);
  const entries = [entry];
  message.from = state.id;
  if (fence !== undefined) {
    message.term = fence.term;
    message.index = fence.run;
    message.logTerm = fence.epoch;
  }
  message.entries = entries;
  messages.push(message);
  state.openProposal = mayShare ? { message, entries, fence } : undefined;
  return "accepted";
}

export function dropProposal(): StepOutcome {
  return "proposal dropped";
}

/** Appends an entry of this term. `replicate` then sends and acknowledges all entries appended together. */
export function appendToLog(state: State, data: Uint8Array, type: EntryType, decoded?: unknown): void {
  state.log.append({ term: state.term, index: state.log.lastIndex + 1, type, data, decoded });
  state.uncommittedSize += data.length;
  state.isReplicationDue = true;
}

/** Proposes to leave a joint configuration with `autoLeave`, once the change that entered it is applied. */
export function proposeLeaveJoint(state: State): void {
  if (!state.tracker.configuration.autoLeave || state.role !== "leader") return;
  if (state.apply.applied < state.pendingConfIndex) return;
  appendOwnProposal(state, EMPTY_BYTES, EntryType.CONF_CHANGE_V2);
}

function mayAppend(state: State, size: number): boolean {
  // A leader that was removed takes no new proposals. It only replicates the entries that it already has.
  if (state.tracker.slotOf(state.id) < 0) return false;
  // Refuse proposals during a leadership transfer: the transferee has to catch up, so the log must not grow.
  if (state.transferee !== NO_MEMBER) return false;
  // The limit on uncommitted bytes does not apply while there are none, nor to entries without data: a leader's first
  // entry, and the one that leaves a joint configuration.
  const { uncommittedSize, settings } = state;
  return uncommittedSize === 0 || size === 0 || uncommittedSize + size <= settings.uncommittedSizeMax;
}

/** Records the epoch of a proposal that is about to be appended. Returns false if its run has a higher one. */
function takeEpoch({ epochs }: State, run: number, epoch: number): boolean {
  const highest = epochs.get(run) ?? 0;
  if (epoch > highest) epochs.set(run, epoch);
  return epoch >= highest;
}

function appendProposed(state: State, data: Uint8Array, type: EntryType, decoded?: unknown): void {
  if (type === EntryType.NORMAL) return appendToLog(state, data, type, decoded);
  if (isConfChangeRefused(state, { data, type })) return appendToLog(state, EMPTY_BYTES, EntryType.NORMAL);
  appendToLog(state, data, type);
  state.pendingConfIndex = state.log.lastIndex;
}

/**
 * Whether the leader refuses a membership change. It then appends an empty entry instead, which shows the proposer that
 * the change was not applied.
 */
function isConfChangeRefused(state: State, entry: Pick<Entry, "data" | "type">): boolean {
  if (!state.settings.checksConfChanges) return false;
  const change = decodeConfChange(entry);
  if (state.pendingConfIndex > state.apply.applied) return true;
  return state.tracker.isJoint ? !isLeaveJoint(change) : change.changes.length === 0;
}
