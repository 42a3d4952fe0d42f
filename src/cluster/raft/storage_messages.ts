/** Handles the responses of this member's own storage and state machine. */

import type { StepOutcome } from "./outcome.ts";
import { proposeLeaveJoint } from "./proposal.ts";
import type { State } from "./state.ts";
import { APPEND_THREAD, APPLY_THREAD, type Message, MessageType, newMessage, type Snapshot } from "./types.ts";

/**
 * Builds the local message that tells Raft that the entries handed out so far, and `snapshot`, are durable. The driver
 * steps it once they are. Returns undefined if nothing awaits this acknowledgement.
 */
export function storageAppendResponse(state: State, snapshot: Snapshot | undefined): Message | undefined {
  const { storage, log } = state;
  const isWaiting = log.lastIndex > storage.durable;
  if (!isWaiting && snapshot === undefined) return undefined;
  const message = newMessage(MessageType.STORAGE_APPEND_RESPONSE, state.id);
  message.from = APPEND_THREAD;
  message.term = state.term;
  // Acknowledge the log's last entry even if an earlier Ready carried it. That Ready's response is ignored if the term
  // has changed since.
  if (isWaiting) {
    message.index = log.lastIndex;
    message.logTerm = log.lastTerm;
  }
  message.snapshot = snapshot;
  return message;
}

/**
 * Handles STORAGE_APPEND_RESPONSE. An acknowledgement from an earlier term does not make entries durable (the ABA
 * problem): entries A may have been replaced by B and then by A again, while the disk currently holds B.
 */
export function onStorageAppended(state: State, message: Message): StepOutcome {
  const { from, term, index, logTerm, snapshot } = message;
  if (from !== APPEND_THREAD) return "local message";
  if (index > 0 && term === state.term && state.log.matches(index, logTerm)) state.storage.acknowledge(index);
  // Another snapshot may have replaced this one meanwhile.
  if (snapshot === undefined || !state.storage.acknowledgeSnapshot(snapshot.index)) return "accepted";
  state.apply.restore(snapshot.index);
  state.installConfiguration(snapshot.confState);
  return "accepted";
}

export function onStorageApplied(state: State, { from, entries }: Message): StepOutcome {
  if (from !== APPLY_THREAD) return "local message";
  if (entries.length > 0) advanceApplied(state, entries[entries.length - 1].index);
  return "accepted";
}

export function advanceApplied(state: State, index: number): void {
  const size = state.apply.advance(state.log, index);
  state.uncommittedSize = Math.max(state.uncommittedSize - size, 0);
  proposeLeaveJoint(state);
}
