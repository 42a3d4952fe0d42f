/**
 * How fenced proposals (see raft/proposal.ts) travel. etcd panics if it has to forward one. Releases up to 0.6.0 may
 * pass one on to the next leader, and it would then be applied twice.
 *
 * A peer may restart as such a program while a message waits for it. So what is known of the peer only decides whether
 * a
 * proposal gets a fence. The message then takes a route that no other program reads: a stream whose request had the
 * field below, or a post to a path that other programs refuse.
 */

import type { HttpField } from "../../io/net.ts";
import { type Message, MessageType } from "../raft/mod.ts";
import { fieldValue } from "./http/mod.ts";

/** With this header in a stream's request or response, the sender declares that it honors fences (frozen). */
export const FENCE_FIELD: HttpField = ["x-keelson-proposal-fence", "1"];
/** The path to which fenced proposals are posted (frozen: on the wire). */
export const FENCED_PROPOSAL_PATH = "/raft/fenced";

export function honorsFences(fields: readonly HttpField[]): boolean {
  return fieldValue(fields, FENCE_FIELD[0]) === FENCE_FIELD[1];
}

export function isFenced({ type, term }: Message): boolean {
  return type === MessageType.PROPOSAL && term !== 0;
}
