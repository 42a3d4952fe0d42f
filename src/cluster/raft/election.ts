/** Elections: campaigns, votes, and their results. */

import { utf8 } from "../../base/bytes.ts";
import { VoteResult } from "./quorum/mod.ts";
import { replicate } from "./sending.ts";
import { becomeCandidate, becomeFollower, becomeLeader, becomePreCandidate } from "./roles.ts";
import type { State } from "./state.ts";
import { EntryType, type Message, MessageType, newMessage, NO_MEMBER } from "./types.ts";

/** The kinds of campaigns: a pre-vote, a real election, or an election for a leadership transfer. */
export type Campaign = "pre-election" | "election" | "transfer";

/** The context that marks a vote request as part of a leadership transfer (frozen). */
const TRANSFER_CONTEXT = utf8("CampaignTransfer");

/** Starts an election, if this member may win one. */
export function campaign(state: State, kind: Campaign): void {
  if (state.role === "leader" || !state.isPromotable) return;
  // Do not campaign while a membership change is unapplied. This member would count its votes under an old
  // configuration, which other members may have left already.
  if (hasUnappliedConfChange(state)) return;
  requestVotes(state, kind);
}

/** Starts the campaign that follows an election timeout: a pre-vote if enabled, and otherwise an election. */
export function campaignByTimeout(state: State): void {
  campaign(state, state.settings.preVote ? "pre-election" : "election");
}

/**
 * Handles VOTE and PRE_VOTE, in any role. The response to a pre-vote is not binding. It only tells how this member
 * would vote.
 */
export function onVoteRequest(state: State, message: Message): void {
  const { from, term, index, logTerm } = message;
  const isPreVote = message.type === MessageType.PRE_VOTE;
  const response = newMessage(isPreVote ? MessageType.PRE_VOTE_RESPONSE : MessageType.VOTE_RESPONSE, from);
  const isGranted = canVoteFor(state, message) && (state.log.isUpToDate(index, logTerm) || isLastVoter(state, from));
  response.reject = !isGranted;
  // A granted vote carries the candidate's term. A rejection carries this member's term, so the candidate learns it.
  state.sendWhenDurable(response, isGranted ? term : state.term);
  if (!isGranted || isPreVote) return;
  state.electionElapsed = 0;
  state.vote = from;
}

/**
 * Whether this member was removed, and `id` is the only voter left. That voter still asks for a vote if it has not
 * learned that the removal is committed. With two voters every commit needed both, so it has all committed entries even
 * if its log is shorter. A refusal would leave the group without a leader forever, since the removed member does not
 * campaign.
 */
function isLastVoter({ isRemoved, tracker }: State, id: bigint): boolean {
  return isRemoved && tracker.isSingleton && tracker.isVoter(id);
}

/** Handles VOTE_RESPONSE at a candidate, and PRE_VOTE_RESPONSE at a pre-candidate. */
export function onVoteResponse(state: State, { from, reject }: Message): void {
  state.tracker.recordVote(from, !reject);
  const { result } = state.tracker.tallyVotes();
  if (result === VoteResult.LOST) becomeFollower(state, state.term, NO_MEMBER);
  if (result !== VoteResult.WON) return;
  if (state.role === "pre-candidate") return requestVotes(state, "election");
  becomeLeader(state);
  replicate(state);
}

/** Handles TIMEOUT_NOW at a follower. The leader is transferring leadership to it, so it skips the pre-vote. */
export function onTimeoutNow(state: State): void {
  if (!state.isReluctant) campaign(state, "transfer");
}

/**
 * A leader steps down if no quorum has responded to it for an election timeout. The other members may be able to elect
 * a leader that they can reach.
 */
export function checkQuorum(state: State): void {
  const isActive = state.tracker.isQuorumActive();
  if (!isActive) becomeFollower(state, state.term, NO_MEMBER);
  for (const progress of state.tracker.members) if (progress.id !== state.id) progress.isRecentlyActive = false;
}

/** Whether the leader itself asked the candidate to campaign. */
export function isTransfer({ context }: Message): boolean {
  return context.length === TRANSFER_CONTEXT.length && context.every((byte, i) => byte === TRANSFER_CONTEXT[i]);
}

function canVoteFor(state: State, { type, from, term }: Message): boolean {
  // The same candidate asks again. Our first response may have been lost.
  if (state.vote === from) return true;
  if (state.vote === NO_MEMBER && state.leader === NO_MEMBER) return true;
  return type === MessageType.PRE_VOTE && term > state.term;
}

function requestVotes(state: State, kind: Campaign): void {
  const isPreElection = kind === "pre-election";
  if (isPreElection) becomePreCandidate(state);
  else becomeCandidate(state);
  const term = isPreElection ? state.term + 1 : state.term;
  for (const { id } of state.tracker.members) {
    if (!state.tracker.isVoter(id)) continue;
    // Like any other vote, the candidate's own vote counts only once it is durable.
    if (id === state.id) {
      const type = isPreElection ? MessageType.PRE_VOTE_RESPONSE : MessageType.VOTE_RESPONSE;
      state.sendWhenDurable(newMessage(type, id), term);
    } else sendVoteRequest(state, id, term, kind);
  }
}

function sendVoteRequest(state: State, to: bigint, term: number, kind: Campaign): void {
  const message = newMessage(kind === "pre-election" ? MessageType.PRE_VOTE : MessageType.VOTE, to);
  message.index = state.log.lastIndex;
  message.logTerm = state.log.lastTerm;
  if (kind === "transfer") message.context = TRANSFER_CONTEXT;
  state.send(message);
  // A pre-vote asks for the next term.
  message.term = term;
}

function hasUnappliedConfChange(state: State): boolean {
  for (let index = state.apply.applied + 1; index <= state.commit; index++) {
    if (state.log.entry(index).type !== EntryType.NORMAL) return true;
  }
  return false;
}
