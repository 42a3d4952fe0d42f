/** PUT and DELETE of a key. With a precondition, each is one transaction. */

import type { MessageInitShape } from "@bufbuild/protobuf";
import {
  Compare_CompareResult as Result,
  Compare_CompareTarget as Target,
  type CompareSchema,
  KV,
} from "../../../gen/etcdserverpb/kv_pb.ts";
import { Inspect } from "../../../gen/keelson/v1/inspect_pb.ts";
import { ownError } from "../../../transport/rpc/call/mod.ts";
import { readBytes, RequestRoom } from "../../call/mod.ts";
import type { Content, HttpRequest } from "../../exchange/mod.ts";
import type { Calls } from "./calls.ts";
import { allowConditions, conditionOf, etagOf, modRevisionOf } from "./etags.ts";
import { revokeReplaced, withLease } from "./leases.ts";
import { badRequest, isDenial, KEY_NOT_FOUND, PRECONDITION_FAILED } from "./errors.ts";
import { parametersOf, type Query, readNoBody } from "./request.ts";
import { emptyContent } from "./unary_format.ts";

type Comparison = MessageInitShape<typeof CompareSchema>;

/** A mod revision that no key has. */
const NO_REVISION = -1n;

export async function put(request: HttpRequest, query: Query, calls: Calls, valueSizeMax: number): Promise<Content> {
  const { key, ttl } = parametersOf("a put", query);
  allowConditions(request, "if-match", "if-none-match");
  // These headers are refused. The body would be stored as it is, and a later GET would not say that the value is
  // compressed or incomplete.
  const header = ["content-encoding", "content-range"].find((name) => request.headers.has(name));
  if (header !== undefined) throw badRequest(`a put does not support the header ${header}`);
  const tooLarge = () => ownError("VALUE_TOO_LARGE", { detail: valueSizeMax });
  const room = new RequestRoom(request, valueSizeMax);
  const value = await readBytes(request, room, tooLarge);
  const compare = await comparisonsOf(request, key, calls);
  const write = async (lease?: bigint): Promise<bigint> => {
    const call = (lease === undefined ? calls.call : calls.complete).bind(calls);
    // An unconditional put avoids a transaction, which would need read permission.
    if (compare.length === 0) return (await call(KV.method.put, { key, value, lease })).header!.revision;
    const success = [{ request: { case: "requestPut" as const, value: { key, value, lease } } }];
    const { succeeded, header } = await call(KV.method.txn, { compare, success });
    if (!succeeded) throw PRECONDITION_FAILED;
    return header!.revision;
  };
  const modRevision = await (ttl === undefined ? write() : withLease(calls, key, ttl, write));
  return emptyContent(204, etagOf(calls.services.clusterId, { modRevision, value }));
}

export async function remove(request: HttpRequest, query: Query, calls: Calls): Promise<Content> {
  const { key } = parametersOf("a delete", query);
  allowConditions(request, "if-match");
  await readNoBody(request, "a delete");
  await revokeReplaced(calls, key, await deleteKey(calls, key, await comparisonsOf(request, key, calls)));
  return emptyContent(204);
}

/**
 * Deletes `key` if all comparisons hold, and returns the revision of the delete. Throws if the key does not exist or a
 * comparison fails.
 */
async function deleteKey(calls: Calls, key: Uint8Array, compare: Comparison[]): Promise<bigint> {
  if (compare.length === 0) {
    const { deleted, header } = await calls.call(KV.method.deleteRange, { key });
    if (deleted === 0n) throw KEY_NOT_FOUND;
    return header!.revision;
  }
  const { succeeded, header, responses: [{ response }] } = await calls.call(KV.method.txn, {
    compare,
    success: [{ request: { case: "requestDeleteRange", value: { key } } }],
    failure: [{ request: { case: "requestRange", value: { key, countOnly: true } } }],
  });
  if (succeeded) return header!.revision;
  throw response.case === "responseRange" && response.value.count === 0n ? KEY_NOT_FOUND : PRECONDITION_FAILED;
}

async function comparisonsOf(request: HttpRequest, key: Uint8Array, calls: Calls): Promise<Comparison[]> {
  const wanted = conditionOf(request, "if-match");
  const known = conditionOf(request, "if-none-match");
  if (Array.isArray(known)) throw badRequest("the header if-none-match of a put must be *");
  if (Array.isArray(wanted) && wanted.length > 1) throw badRequest("the header if-match of a write takes one ETag");
  const modRevision = (result: Result, value: bigint): Comparison => {
    return { key, target: Target.MOD, result, targetUnion: { case: "modRevision", value } };
  };
  const comparisons = known === "*" ? [modRevision(Result.EQUAL, 0n)] : [];
  if (wanted === "*") comparisons.push(modRevision(Result.GREATER, 0n));
  else if (wanted !== undefined) comparisons.push(modRevision(Result.EQUAL, await revisionOf(wanted[0], key, calls)));
  return comparisons;
}

/**
 * Returns the mod revision that an ETag requires. A transaction cannot compare the ETag's checksum, so it is checked
 * here against this member's copy of that revision. Unlike Range, History needs no quorum round trip, and does not
 * count against the namespace's rate limit.
 */
async function revisionOf(etag: string, key: Uint8Array, calls: Calls): Promise<bigint> {
  const { clusterId } = calls.services;
  const revision = modRevisionOf(clusterId, etag) ?? NO_REVISION;
  try {
    const newest = (await calls.call(Inspect.method.history, { key, limit: 1n })).changes[0]?.kv;
    return newest?.modRevision === revision && etagOf(clusterId, newest) !== etag ? NO_REVISION : revision;
  } catch (reason) {
    // Continue to the transaction, which is denied too, so that the audit log records the attempted write.
    if (isDenial(reason)) return NO_REVISION;
    throw reason;
  }
}
