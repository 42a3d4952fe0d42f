/** Judges the term of a message, before anything else in it is looked at. */

import { isTransfer } from "./election.ts";
import { becomeFollower } from "./roles.ts";
import type { State } from "./state.ts";
import { type Message, MessageType, newMessage, NO_MEMBER } from "./types.ts";

/** May adopt a later term, or respond to an earlier one. Returns whether the message is still to be handled. */
export function reconcileTerm(state: State, message: Message): boolean {
  const { term } = message;
  // Unfenced proposals, forwarded reads and the driver's own requests have term 0.
  if (term === 0 || term === state.term || isFromStorage(message)) return true;
  if (term < state.term) {
    respondToEarlierTerm(state, message);
    return false;
  }
  if (isVoteRequest(message) && hasLease(state) && !isTransfer(message)) return false;
  if (startsTerm(message)) becomeFollower(state, term, isFromLeader(message) ? message.from : NO_MEMBER);
  return true;
}

/**
 * With quorum checks, a member that hears from its leader supports no other candidate. Otherwise a member that was
 * removed or cut off for a while could depose a working leader (Raft's dissertation, section 4.2.3).
 */
function hasLease(state: State): boolean {
  const { checkQuorum, electionTicks } = state.settings;
  return checkQuorum && state.leader !== NO_MEMBER && state.electionElapsed < electionTicks;
}

/** A pre-vote names a future term, so it starts no term. */
function startsTerm({ type, reject }: Message): boolean {
  return type !== MessageType.PRE_VOTE && (type !== MessageType.PRE_VOTE_RESPONSE || reject);
}

function respondToEarlierTerm(state: State, { type, from }: Message): void {
  const { checkQuorum, preVote } = state.settings;
  if (type === MessageType.PRE_VOTE) {
    const response = newMessage(MessageType.PRE_VOTE_RESPONSE, from);
    response.reject = true;
    state.sendWhenDurable(response);
  } else if ((type === MessageType.HEARTBEAT || type === MessageType.APPEND) && (checkQuorum || preVote)) {
    // Tell a leader of an older term about our term, so that it steps down and the next election includes this member.
    // It would never learn the term otherwise: with `preVote` we send it no real vote request, and with `checkQuorum`
    // it ignores vote requests.
    state.sendWhenDurable(newMessage(MessageType.APPEND_RESPONSE, from));
  }
}

export function isVoteRequest({ type }: Message): boolean {
  return type === MessageType.VOTE || type === MessageType.PRE_VOTE;
}

function isFromLeader({ type }: Message): boolean {
  return type === MessageType.APPEND || type === MessageType.HEARTBEAT || type === MessageType.SNAPSHOT;
}

function isFromStorage({ type }: Message): boolean {
  return type === MessageType.STORAGE_APPEND_RESPONSE || type === MessageType.STORAGE_APPLY_RESPONSE;
}
