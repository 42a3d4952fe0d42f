/** A gRPC proxy, ours or etcd's, responds to MemberList itself: with the proxies, without IDs and without a header. */

import { conditionOf, sentenceOf } from "../base/conditions/condition.ts";
import type { MemberListResponse } from "../client/messages/mod.ts";
import { failed } from "../terminal/command_line/mod.ts";

export type MemberList = MemberListResponse & { readonly header: NonNullable<MemberListResponse["header"]> };

export function listsMembers(response: MemberListResponse): response is MemberList {
  return response.header !== undefined;
}

/** Returns `response` if it lists cluster members. Throws a CommandError if it came from a gRPC proxy instead. */
export function requireMembers(response: MemberListResponse): MemberList {
  if (listsMembers(response)) return response;
  throw failed(`the endpoint ${sentenceOf(conditionOf("ENDPOINT_IS_PROXY"))}`);
}
