/**
 * The routes of fenced proposals, which etcd must never get: a stream that the peer requested with FENCE_FIELD, or a
 * POST to FENCED_PROPOSAL_PATH. docs/internals/raft-extensions.md explains why.
 */

import type { HttpField } from "../../io/net.ts";
import { type Message, MessageType } from "../raft/mod.ts";
import { fieldValue } from "./http/mod.ts";

/**
 * With this header in a stream's request or response, the sender declares that it honors fences and applies logouts
 * (frozen). Both share one header.
 */
export const FENCE_FIELD: HttpField = ["x-keelson-proposal-fence", "1"];
/** The path to which fenced proposals are posted (frozen: on the wire). */
export const FENCED_PROPOSAL_PATH = "/raft/fenced";

export function announcesFencesAndLogouts(fields: readonly HttpField[]): boolean {
  return fieldValue(fields, FENCE_FIELD[0]) === FENCE_FIELD[1];
}

export function isFenced({ type, term }: Message): boolean {
  return type === MessageType.PROPOSAL && term !== 0;
}
