import { create, toBinary } from "@bufbuild/protobuf";
import { equalBytes } from "../../base/bytes.ts";
import type { ResponseHeader } from "../../gen/etcdserverpb/header_pb.ts";
import { Event_EventType, type KeyValue } from "../../gen/mvccpb/kv_pb.ts";
import {
  CampaignRequestSchema,
  CampaignResponseSchema,
  LeaderRequestSchema,
  LeaderResponseSchema,
  ProclaimRequestSchema,
  ProclaimResponseSchema,
  ResignRequestSchema,
  ResignResponseSchema,
} from "../../gen/v3electionpb/election_pb.ts";
import { Code, RpcError, type StreamCall } from "../../transport/rpc/call/mod.ts";
import { ApiError } from "../errors.ts";
import { createdAt, LeaseQueue, put, remove, sessionLease } from "./lease_queue.ts";
import { type LocalClient, type LocalServices, localStreamMethod, localUnaryMethod } from "./local_client.ts";
import { decodeMessage, decodeStreamMessage } from "../request.ts";
import type { ServiceMethod } from "../service.ts";

const SERVICE = "/v3electionpb.Election/";

const LEADER_MISSING = new RpcError(Code.UNKNOWN, '"leader" field must be provided');
const NO_LEADER = new RpcError(Code.UNKNOWN, "election: no leader");
const NOT_LEADER = new RpcError(Code.UNKNOWN, "election: not leader");

/** v3electionpb.Election over the KV, Watch and Lease methods among `services`. */
export function electionService(services: LocalServices): ServiceMethod[] {
  return [
    localUnaryMethod(services, `${SERVICE}Campaign`, campaign),
    localUnaryMethod(services, `${SERVICE}Proclaim`, proclaim),
    localUnaryMethod(services, `${SERVICE}Leader`, leader),
    localStreamMethod(services, `${SERVICE}Observe`, observe),
    localUnaryMethod(services, `${SERVICE}Resign`, resign),
  ];
}

/** Waits to be elected. A candidate that goes away while it waits leaves the queue. */
async function campaign(client: LocalClient, bytes: Uint8Array): Promise<Uint8Array> {
  const { name, lease: givenLease, value } = decodeMessage(CampaignRequestSchema, bytes);
  const lease = await sessionLease(client, givenLease);
  const acquired = await new LeaseQueue(client, name).acquire(lease, value);
  if (acquired === undefined) throw NOT_LEADER;
  const { joined: header, key, createRevision: rev } = acquired;
  const response = { header, leader: { name, key, rev, lease } };
  return toBinary(CampaignResponseSchema, create(CampaignResponseSchema, response));
}

async function proclaim(client: LocalClient, bytes: Uint8Array): Promise<Uint8Array> {
  const { leader, value } = decodeMessage(ProclaimRequestSchema, bytes);
  if (leader === undefined) throw LEADER_MISSING;
  const lease = await sessionLease(client, leader.lease);
  const { key, rev } = leader;
  const { header, succeeded } = await client.txn({
    compare: [createdAt(key, rev)],
    success: [put({ key, value, lease })],
  });
  if (!succeeded) throw NOT_LEADER;
  return toBinary(ProclaimResponseSchema, create(ProclaimResponseSchema, { header }));
}

/** Succeeds also when the leadership was lost before, as etcd's. */
async function resign(client: LocalClient, bytes: Uint8Array): Promise<Uint8Array> {
  const { leader } = decodeMessage(ResignRequestSchema, bytes);
  if (leader === undefined) throw LEADER_MISSING;
  await sessionLease(client, leader.lease);
  const { header } = await client.txn({ compare: [createdAt(leader.key, leader.rev)], success: [remove(leader.key)] });
  return toBinary(ResignResponseSchema, create(ResignResponseSchema, { header }));
}

async function leader(client: LocalClient, bytes: Uint8Array): Promise<Uint8Array> {
  const { name } = decodeMessage(LeaderRequestSchema, bytes);
  const { header, kvs: [kv] } = await client.range(new LeaseQueue(client, name).head);
  if (kv === undefined) throw NO_LEADER;
  return leaderResponse(header, kv);
}

/** Sends the leader and what it proclaims, then its successor, and so on. As in etcd, an error ends the stream with OK. */
async function observe(client: LocalClient, call: StreamCall, bytes: Uint8Array): Promise<void> {
  const { name } = decodeStreamMessage(LeaderRequestSchema, bytes);
  const queue = new LeaseQueue(client, name);
  const send = sender(call);
  let sent: KeyValue | undefined;
  const report = async (header: ResponseHeader | undefined, kv: KeyValue): Promise<void> => {
    if (kv.modRevision === sent?.modRevision && equalBytes(kv.key, sent.key)) return;
    sent = kv;
    await send(leaderResponse(header, kv));
  };
  for (;;) {
    try {
      const { header, kv } = await currentLeader(client, queue);
      await report(header, kv);
      await reportProclamations(client, kv.key, header.revision + 1n, report);
    } catch (error) {
      client.throwIfCancelled();
      // A proxy's watch meets a compaction when it moves to another member. The leader is then read again.
      if (error !== ApiError.COMPACTED) return;
    }
  }
}

interface ObservedLeader {
  readonly header: ResponseHeader;
  readonly kv: KeyValue;
}

/** The leader, or the first candidate to come. */
async function currentLeader(client: LocalClient, queue: LeaseQueue): Promise<ObservedLeader> {
  const { header, kvs: [kv] } = await client.range(queue.head);
  if (kv !== undefined) return { header: header!, kv };
  for await (
    const { header: watchHeader, events } of client.watch({ ...queue.range, startRevision: header!.revision })
  ) {
    const put = events.find((event) => event.type === Event_EventType.PUT);
    if (put === undefined) continue;
    // A response may bring events of several revisions: the next watch must not miss what came after this one.
    return { header: { ...watchHeader!, revision: put.kv!.modRevision }, kv: put.kv! };
  }
  throw NO_LEADER;
}

/** Returns when the leader's key is deleted. */
async function reportProclamations(
  client: LocalClient,
  key: Uint8Array,
  startRevision: bigint,
  report: (header: ResponseHeader | undefined, kv: KeyValue) => Promise<void>,
): Promise<void> {
  for await (const { header, events } of client.watch({ key, startRevision })) {
    for (const event of events) {
      if (event.type === Event_EventType.DELETE) return;
      await report(header, event.kv!);
    }
  }
}

/** Sends messages one by one, no faster than the client takes them. */
function sender(call: StreamCall): (message: Uint8Array) => Promise<void> {
  let resume = (): void => {};
  call.onDrain(() => resume());
  call.onCancel(() => resume());
  return async (message) => {
    if (!call.send(message) && !call.isClosed) await new Promise<void>((resolve) => resume = resolve);
  };
}

function leaderResponse(header: ResponseHeader | undefined, kv: KeyValue): Uint8Array {
  return toBinary(LeaderResponseSchema, create(LeaderResponseSchema, { header, kv }));
}
