/** Whether a restore gives the new cluster the ID of the one that its data comes from. */

import { utf8Text } from "../../base/bytes.ts";
import { bootstrapMemberId, type ClusterMember, idText, memberFromJson } from "../../cluster/membership/mod.ts";
import { systemCrypto } from "../../io/system/mod.ts";
import { Bucket } from "../../member/mod.ts";
import type { Buckets } from "./rewrite.ts";

export const KEPT_ID_WARNING: string =
  "the restored cluster keeps the old cluster's ID, but its Raft term starts again: clients that remember the term, " +
  "such as Patroni, refuse it until they restart, and old members can still reach it. " +
  "For a new ID, restore every member again with a new --initial-cluster-token";

/**
 * A cluster's ID is a hash of its founders' IDs, and a snapshot file records only the IDs of members. So this tells
 * whether `memberIds` are the founders of the cluster in `buckets`. A removed member leaves no URL from which to derive
 * its ID, so a removed founder that is not in `memberIds` goes unnoticed, and the result is then wrongly true.
 */
export function hasSameFounders(buckets: Buckets, memberIds: readonly bigint[], token: string): boolean {
  const members = buckets.rows(Bucket.MEMBERS);
  const known = new Set([...members, ...buckets.rows(Bucket.MEMBERS_REMOVED)].map(({ key }) => utf8Text(key)));
  if (!memberIds.every((id) => known.has(idText(id)))) return false;
  // Only a founder's ID can be recomputed from its URLs and the token. A later member's ID also depends on the time.
  return members.flatMap(({ value }) => readMember(value) ?? [])
    .filter(({ id, peerUrls }) => id === bootstrapMemberId(peerUrls, token, (data) => systemCrypto.sha1(data)))
    .every(({ id }) => memberIds.includes(id));
}

/** A restore replaces these rows, so a damaged one must not stop it. */
function readMember(row: Uint8Array): ClusterMember | undefined {
  try {
    return memberFromJson(utf8Text(row));
  } catch {
    return undefined;
  }
}
