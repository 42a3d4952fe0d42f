/**
 * POST with `renew`: a keep-alive of a key's lease, if the key still has the client's ETag.
 *
 * Renewals are exempt from rate limits, so they must be useless as reads. A key that is missing, has changed or has no
 * lease gets the same error, and success requires write permission.
 */

import { KV } from "../../../gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../gen/keelson/v1/lease_pb.ts";
import { ownError } from "../../../transport/rpc/call/mod.ts";
import type { Content, HttpRequest } from "../../exchange/mod.ts";
import type { Calls } from "./calls.ts";
import { allowConditions, conditionOf, etagOf, modRevisionOf } from "./etags.ts";
import { badRequest } from "./errors.ts";
import { parametersOf, type Query, readNoBody } from "./request.ts";
import { emptyContent } from "./unary_format.ts";

const NOT_RENEWED = ownError("KEY_NOT_RENEWED");

export async function renew(request: HttpRequest, query: Query, calls: Calls): Promise<Content> {
  const { key } = parametersOf("a renewal", query);
  allowConditions(request, "if-match");
  const etags = conditionOf(request, "if-match");
  if (!Array.isArray(etags) || etags.length > 1) throw badRequest("a renewal needs the header if-match with one ETag");
  await readNoBody(request, "a renewal");

  const [etag] = etags;
  const revision = modRevisionOf(calls.services.clusterId, etag);
  if (revision === undefined) throw NOT_RENEWED;
  calls.part = { isFollowUp: false, isRenewal: true };
  // Both reads are linearizable: this member may not yet have applied the write that acquired the lock, or that took it
  // away.
  const unchanged = { key, minModRevision: revision, maxModRevision: revision };
  const ID = await calls.call(KV.method.range, unchanged).then(({ kvs: [entry] }) =>
    entry !== undefined && etagOf(calls.services.clusterId, entry) === etag ? entry.lease : 0n
  );
  if (ID === 0n) throw NOT_RENEWED;
  const { TTL } = await calls.call(Lease.method.keepAlive, { ID });
  if (TTL <= 0n) throw NOT_RENEWED;
  // Check the key again: a keep-alive may wait for an election, and succeeds even if the key was replaced meanwhile.
  const { kvs } = await calls.call(KV.method.range, { ...unchanged, keysOnly: true });
  if (kvs.length === 0) throw NOT_RENEWED;
  return emptyContent(204, etag);
}
