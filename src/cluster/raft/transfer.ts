/** Handing leadership to another member (Raft's dissertation, section 3.10). */

import { sendAppend } from "./sending.ts";
import type { State } from "./state.ts";
import type { Progress } from "./tracker/mod.ts";
import { type Message, MessageType, newMessage, NO_MEMBER } from "./types.ts";

/**
 * Handles TRANSFER_LEADER at the leader: `from` is the member that takes over. It first gets the entries that it lacks.
 */
export function onTransferLeader(state: State, { from: transferee }: Message): void {
  const progress = state.tracker.progressOf(transferee);
  if (progress === undefined || progress.isLearner || transferee === state.transferee) return;
  // A new transfer cancels the previous one, even if its target is the leader itself.
  abortTransfer(state);
  if (transferee === state.id) return;
  // The transfer is given up after an election timeout, which is counted from here.
  state.electionElapsed = 0;
  state.transferee = transferee;
  if (progress.match === state.log.lastIndex) sendTimeoutNow(state, transferee);
  else sendAppend(state, progress);
}

/** Forwards TRANSFER_LEADER from a follower to the leader. Without a leader, the request is dropped. */
export function forwardTransferLeader(state: State, message: Message): void {
  if (state.leader === NO_MEMBER) return;
  state.messages.push({ ...message, to: state.leader, term: state.term });
}

export function abortTransfer(state: State): void {
  state.transferee = NO_MEMBER;
}

/** Tells the target of a leadership transfer to campaign, once it has acknowledged the whole log. */
export function finishTransfer(state: State, progress: Progress): void {
  if (progress.id !== state.transferee || progress.match !== state.log.lastIndex) return;
  sendTimeoutNow(state, progress.id);
}

function sendTimeoutNow(state: State, to: bigint): void {
  state.send(newMessage(MessageType.TIMEOUT_NOW, to));
}

/**
 * Handles FORGET_LEADER at a follower: the driver believes that the leader is gone, so this member may vote for another
 * at once. Refused with reads by lease, because the leader relies on this member to wait for an election timeout.
 */
export function forgetLeader(state: State): void {
  if (state.settings.readMode !== "lease") state.leader = NO_MEMBER;
}
