import { create, toBinary } from "@bufbuild/protobuf";
import {
  LockRequestSchema,
  LockResponseSchema,
  UnlockRequestSchema,
  UnlockResponseSchema,
} from "../../gen/v3lockpb/lock_pb.ts";
import { Code, RpcError } from "../../transport/rpc/call/mod.ts";
import { LeaseQueue, sessionLease } from "./lease_queue.ts";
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
  const acquired = await new LeaseQueue(client, request.name).acquire(lease);
  if (acquired === undefined) throw SESSION_EXPIRED;
  const { header, key } = acquired;
  return toBinary(LockResponseSchema, create(LockResponseSchema, { header, key }));
}

/** Succeeds also when nothing was locked, as etcd's. */
async function unlock(client: LocalClient, bytes: Uint8Array): Promise<Uint8Array> {
  const { key } = decodeMessage(UnlockRequestSchema, bytes);
  const { header } = await client.deleteKey(key);
  return toBinary(UnlockResponseSchema, create(UnlockResponseSchema, { header }));
}
