/** Judges the term of a message, before anything else in it is looked at. */

import { isTransfer } from "./election.ts";
import { becomeFollower } from "./roles.ts";
import type { State } from "./state.ts";
import { type Message, MessageType, newMessage, NO_MEMBER } from "./types.ts";

/**
 * Compares a message's term with this member's, and returns whether the message should still be handled. A higher term
 * may make this member a follower in that term. A message with a lower term is dropped, but may get a response.
 */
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
 * Whether `checkQuorum` is on and this member has heard from its leader within the election timeout. It then supports
 * no other candidate. Otherwise a member that was removed or cut off for a while could depose a working leader (Raft's
 * dissertation, section 4.2.3).
 */
function hasLease(state: State): boolean {
  const { checkQuorum, electionTicks } = state.settings;
  return checkQuorum && state.leader !== NO_MEMBER && state.electionElapsed < electionTicks;
}

/**
 * Whether a message with a higher term makes its receiver adopt that term. Pre-vote requests and granted pre-votes do
 * not, because they name a future term.
 */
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
