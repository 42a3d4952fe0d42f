import { create, toBinary } from "@bufbuild/protobuf";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { ResponseHeader } from "../../gen/etcdserverpb/header_pb.ts";
import {
  LockRequestSchema,
  LockResponseSchema,
  UnlockRequestSchema,
  UnlockResponseSchema,
} from "../../gen/v3lockpb/lock_pb.ts";
import { Code, RpcError } from "../../transport/rpc/call/mod.ts";
import { createdAt, LeaseQueue, sessionLease } from "./lease_queue.ts";
import { type LocalClient, type LocalServices, localUnaryMethod } from "./local_client.ts";
import { decodeMessage } from "../request.ts";
import type { ServiceMethod } from "../service.ts";

const SERVICE = "/v3lockpb.Lock/";

const SESSION_EXPIRED = new RpcError(Code.UNKNOWN, "mutex: session is expired");

/** v3lockpb.Lock over the KV, Watch and Lease methods among `services`. */
export function lockService(services: LocalServices): ServiceMethod[] {
  return [
    localUnaryMethod(services, `${SERVICE}Lock`, lock),
    localUnaryMethod(services, `${SERVICE}Unlock`, unlock),
  ];
}

/** Waits for the lock. A caller that goes away while it waits leaves the queue. */
async function lock(client: LocalClient, bytes: Uint8Array): Promise<Uint8Array> {
  const request = decodeMessage(LockRequestSchema, bytes);
  const lease = await sessionLease(client, request.lease);
  const queue = new LeaseQueue(client, request.name);
  const key = queue.key(lease);
  using claim = await client.claim(key);
  const { header, succeeded, responses } = await client.txn({
    compare: [createdAt(key, 0n)],
    // A new key is the last of the queue, so it holds the lock only if it is alone. Counting is cheaper than finding the head.
    success: [
      { request: { case: "requestPut", value: { key, value: EMPTY_BYTES, lease } } },
      { request: { case: "requestRange", value: { ...queue.range, countOnly: true } } },
    ],
    // The lease is in the queue already: its place is taken up again.
    failure: [
      { request: { case: "requestRange", value: { key } } },
      { request: { case: "requestRange", value: queue.head } },
    ],
  });
  claim.confirm();
  const [own, all] = responses.map(({ response }) => response.case === "responseRange" ? response.value : undefined);
  const createRevision = succeeded ? header!.revision : own!.kvs[0].createRevision;
  const isHeld = succeeded ? all!.count === 1n : all!.kvs[0].createRevision === createRevision;
  if (isHeld && !succeeded) return lockResponse(header, key);
  try {
    client.throwIfCancelled();
    if (isHeld) return lockResponse(header, key);
    await queue.waitForHead(createRevision);
    const found = await client.range({ key });
    if (found.kvs.length > 0) return lockResponse(found.header, key);
  } catch (reason) {
    await client.leave(claim, () => client.deleteKey(key));
    throw reason;
  }
  throw SESSION_EXPIRED;
}

function lockResponse(header: ResponseHeader | undefined, key: Uint8Array): Uint8Array {
  return toBinary(LockResponseSchema, create(LockResponseSchema, { header, key }));
}

/** Succeeds also when nothing was locked, as etcd's. */
async function unlock(client: LocalClient, bytes: Uint8Array): Promise<Uint8Array> {
  const { key } = decodeMessage(UnlockRequestSchema, bytes);
  const { header } = await client.deleteKey(key);
  return toBinary(UnlockResponseSchema, create(UnlockResponseSchema, { header }));
}
