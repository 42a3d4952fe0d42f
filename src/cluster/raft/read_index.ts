/**
 * Linearizable reads (Raft's dissertation, section 6.4): the commit index at the time of the request, returned once a
 * quorum has confirmed that no other leader could have committed more by then.
 */

import { EMPTY_BYTES } from "../../base/bytes.ts";
import { broadcastHeartbeat } from "./sending.ts";
import type { State } from "./state.ts";
import type { Progress } from "./tracker/mod.ts";
import { type Message, MessageType, newMessage, NO_MEMBER } from "./types.ts";

/**
 * Handles READ_INDEX at the leader. The read waits until an entry of the leader's own term is committed, because until
 * then its commit index may lag behind what an earlier leader committed.
 *
 * This applies with a single voter too. etcd's raft responds at once in that case, even on a leader that was just
 * removed, although the remaining voter may already lead.
 */
export function onReadIndex(state: State, request: Message): void {
  if (state.reads.isFull) return;
  if (!state.hasCommittedInTerm) state.reads.addEarly(request);
  else beginRead(state, request);
}

/** Forwards READ_INDEX from a follower to the leader. Without a leader, the request is dropped. */
export function forwardReadIndex(state: State, request: Message): void {
  if (state.leader !== NO_MEMBER) state.forward(request, state.leader);
}

export function onReadIndexResponse(state: State, { index, entries }: Message): void {
  if (entries.length === 1) state.readStates.push({ index, context: entries[0].data });
}

/** Starts the reads that waited for the first entry of the term to be committed. */
export function releaseEarlyReads(state: State): void {
  if (!state.reads.hasEarly || !state.hasCommittedInTerm) return;
  for (const request of state.reads.takeEarly()) beginRead(state, request);
}

/** Records a member's response to the heartbeat with `context`, and releases the reads that a quorum has confirmed. */
export function releaseReads(state: State, progress: Progress, context: Uint8Array): void {
  if (state.settings.readMode !== "safe" || context.length === 0) return;
  const position = decodePosition(context);
  if (!state.reads.isWaitingAt(position) || position <= progress.acknowledgedRead) return;
  progress.acknowledgedRead = position;
  for (const { request, index } of state.reads.confirm(state.tracker.confirmedReads())) respond(state, request, index);
}

/**
 * Returns the context for the next heartbeat: the queue position of the newest waiting read, or no bytes if none waits.
 * Responses to that heartbeat confirm the reads up to this position.
 */
export function heartbeatContext(state: State): Uint8Array {
  const position = state.reads.lastPosition;
  return position === 0 ? EMPTY_BYTES : encodePosition(position);
}

function beginRead(state: State, request: Message): void {
  if (state.isOnlyVoter || state.settings.readMode === "lease") return respond(state, request, state.commit);
  state.reads.add(request, state.commit);
  const self = state.tracker.progressOf(state.id);
  if (self !== undefined) self.acknowledgedRead = state.reads.lastPosition;
  broadcastHeartbeat(state, heartbeatContext(state));
}

function respond(state: State, request: Message, index: number): void {
  if (request.from === NO_MEMBER || request.from === state.id) {
    state.readStates.push({ index, context: request.entries[0].data });
    return;
  }
  const response = newMessage(MessageType.READ_INDEX_RESPONSE, request.from);
  response.index = index;
  response.entries = request.entries;
  state.send(response);
}

/**
 * Encodes a position in the read queue as a heartbeat context of 8 little-endian bytes. The format is frozen: followers
 * echo the context, and an etcd 3.7 member decodes it once it is the leader.
 */
function encodePosition(position: number): Uint8Array {
  const context = new Uint8Array(8);
  new DataView(context.buffer).setBigUint64(0, BigInt(position), true);
  return context;
}

/** Returns 0 for a context that no leader of this program has sent. */
function decodePosition(context: Uint8Array): number {
  if (context.length !== 8) return 0;
  return Number(new DataView(context.buffer, context.byteOffset, 8).getBigUint64(0, true));
}
