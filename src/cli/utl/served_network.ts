/** Tells a cluster that is restored in its old place from data that comes to a network address for the first time. */

import { isLoopbackEndpoint } from "../../base/addresses.ts";
import { utf8Text } from "../../base/bytes.ts";
import { attempt } from "../../base/errors/attempt.ts";
import { memberFromJson } from "../../cluster/membership/mod.ts";
import { Bucket } from "../../member/mod.ts";
import type { Buckets } from "./rewrite.ts";

/**
 * Whether a member of the old cluster was at one of `peerUrls`, and served clients on the network. Call it before the
 * member list is replaced.
 */
export function servedNetworkAt(buckets: Buckets, peerUrls: readonly string[]): boolean {
  const members = buckets.rows(Bucket.MEMBERS).flatMap(({ value }) =>
    attempt(() => memberFromJson(utf8Text(value))) ?? []
  );
  return members.some((member) =>
    member.peerUrls.some((url) => peerUrls.includes(url) && !isLoopbackEndpoint(url)) &&
    member.clientUrls.some((url) => !isLoopbackEndpoint(url))
  );
}
