/** Whether a restore gives the new cluster the ID of the one that its data comes from. */

import { utf8Text } from "../../base/bytes.ts";
import { attempt } from "../../base/errors/attempt.ts";
import { bootstrapMemberId, idText, memberFromJson } from "../../cluster/membership/mod.ts";
import { systemCrypto } from "../../io/system/mod.ts";
import { Bucket } from "../../member/mod.ts";
import type { Buckets } from "./rewrite.ts";

export const KEPT_ID_WARNING: string =
  "the restored cluster keeps the old cluster's ID, but its Raft term starts again: clients that remember the term, " +
  "such as Patroni, refuse it until they restart, and old members can still reach it. " +
  "For a new ID, restore every member again with a new --initial-cluster-token";

/**
 * Whether `memberIds` are the founding members of the cluster in `buckets`. If so, the two clusters have the same ID,
 * which is a hash of the founders' IDs. A snapshot file records only member IDs, so the cluster IDs cannot be compared
 * directly. The result is wrongly true if a founder that is not in `memberIds` has been removed, because a removed
 * member leaves no URL by which to recognize it as a founder.
 */
export function hasSameFounders(buckets: Buckets, memberIds: readonly bigint[], token: string): boolean {
  const members = buckets.rows(Bucket.MEMBERS);
  const known = new Set([...members, ...buckets.rows(Bucket.MEMBERS_REMOVED)].map(({ key }) => utf8Text(key)));
  if (!memberIds.every((id) => known.has(idText(id)))) return false;
  // Only a founder's ID can be recomputed from its URLs and the token. A later member's ID also depends on the time.
  // A restore replaces these rows, so a damaged one must not stop it.
  return members.flatMap(({ value }) => attempt(() => memberFromJson(utf8Text(value))) ?? [])
    .filter(({ id, peerUrls }) => id === bootstrapMemberId(peerUrls, token, (data) => systemCrypto.sha1(data)))
    .every(({ id }) => memberIds.includes(id));
}
