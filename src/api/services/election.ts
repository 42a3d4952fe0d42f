import { EMPTY_BYTES, equalBytes } from "../../base/bytes.ts";
import type { ResponseHeader } from "../../gen/etcdserverpb/header_pb.ts";
import { KV } from "../../gen/etcdserverpb/kv_pb.ts";
import { Event_EventType, type KeyValue } from "../../gen/mvccpb/kv_pb.ts";
import { Election } from "../../gen/v3electionpb/election_pb.ts";
import { Code, RpcError } from "../../transport/rpc/call/mod.ts";
import { ApiError } from "../errors.ts";
import { implement } from "../implement.ts";
import { createdAt, LeaseQueue, put, queueRange, remove, sessionLease } from "./lease_queue.ts";
import { LocalClient, reserveWaitingCall, withLocalClient } from "./local_client.ts";
import type { DerivedHost } from "./local_services.ts";

const LEADER_MISSING = new RpcError(Code.UNKNOWN, '"leader" field must be provided');
const NO_LEADER = new RpcError(Code.UNKNOWN, "election: no leader");
const NOT_LEADER = new RpcError(Code.UNKNOWN, "election: not leader");

export const electionService = implement(Election, ({ local, member }: DerivedHost) => ({ local, member }), {
  campaign: {
    access: "request",
    effect: "write",
    audit: ({ name }) => ({ keys: [{ use: "elect", key: name }] }),
    mayBlock: true,
    lastsAs: "queue",
    dropsEtcdCodes: true,
    handle: withLocalClient(async ({ name, lease: givenLease, value }, client) => {
      const lease = await sessionLease(client, givenLease);
      const acquired = await new LeaseQueue(client, name).acquire(lease, value);
      if (acquired === undefined) throw NOT_LEADER;
      return { header: acquired.joined, leader: { name, key: acquired.key, rev: acquired.createRevision, lease } };
    }),
  },
  proclaim: {
    access: "request",
    effect: "write",
    audit: ({ leader }) => ({ keys: [{ use: "put", key: leader?.key ?? EMPTY_BYTES }] }),
    mayBlock: true,
    dropsEtcdCodes: true,
    handle: withLocalClient(async ({ leader, value }, client) => {
      if (leader === undefined) throw LEADER_MISSING;
      const { key, rev } = leader;
      const lease = await sessionLease(client, leader.lease);
      const txn = { compare: [createdAt(key, rev)], success: [put({ key, value, lease })] };
      const { header, succeeded } = await client.call(KV.method.txn, txn);
      if (!succeeded) throw NOT_LEADER;
      return { header };
    }),
  },
  leader: {
    access: "request",
    effect: "read",
    audit: ({ name }) => ({ keys: [{ use: "read", ...queueRange(name) }] }),
    mayBlock: true,
    dropsEtcdCodes: true,
    handle: withLocalClient(async ({ name }, client) => {
      const { header, kvs: [kv] } = await client.call(KV.method.range, new LeaseQueue(client, name).head);
      if (kv === undefined) throw NO_LEADER;
      return { header, kv };
    }),
  },
  observe: {
    access: "request",
    effect: "read",
    audit: ({ name }) => ({ keys: [{ use: "read", ...queueRange(name) }] }),
    lastsAs: "observer",
    async *handle({ name }, context) {
      const release = reserveWaitingCall(context);
      try {
        let sent: KeyValue | undefined;
        for await (const { header, kv } of proclamations(new LocalClient(context), name)) {
          if (kv.modRevision !== sent?.modRevision || !equalBytes(kv.key, sent.key)) yield { header, kv };
          sent = kv;
        }
      } finally {
        release();
      }
    },
  },
  // As in etcd, Resign succeeds even if the leadership was already lost.
  resign: {
    access: "request",
    effect: "write",
    audit: ({ leader }) => ({ keys: [{ use: "delete", key: leader?.key ?? EMPTY_BYTES }] }),
    mayBlock: true,
    dropsEtcdCodes: true,
    handle: withLocalClient(async ({ leader }, client) => {
      if (leader === undefined) throw LEADER_MISSING;
      await sessionLease(client, leader.lease);
      const txn = { compare: [createdAt(leader.key, leader.rev)], success: [remove(leader.key)] };
      const { header } = await client.call(KV.method.txn, txn);
      return { header };
    }),
  },
});

interface Proclamation {
  readonly header: ResponseHeader;
  readonly kv: KeyValue;
}

/**
 * Yields each value that the election's leader proclaims, then those of the next leader, and so on. An error ends the
 * stream with its status, whereas etcd ends it with OK.
 */
async function* proclamations(client: LocalClient, name: Uint8Array): AsyncGenerator<Proclamation> {
  const queue = new LeaseQueue(client, name);
  for (;;) {
    try {
      const leader = await currentLeader(client, queue);
      yield leader;
      yield* untilDeleted(client, leader.kv.key, leader.header.revision + 1n);
    } catch (error) {
      client.throwIfCancelled();
      // A proxy's watch can be compacted when it fails over to another member. The loop then reads and yields the
      // leader again.
      if (error !== ApiError.COMPACTED) throw error;
    }
  }
}

/** Returns the current leader. If there is none, it waits for the first candidate. */
async function currentLeader(client: LocalClient, queue: LeaseQueue): Promise<Proclamation> {
  const { header, kvs: [kv] } = await client.call(KV.method.range, queue.head);
  if (kv !== undefined) return { header, kv };
  for await (const response of client.watch({ ...queue.range, startRevision: header.revision })) {
    const kv = response.events.find(({ type }) => type === Event_EventType.PUT)?.kv;
    // Return the event's revision instead of the header's, because the next watch starts after the returned revision.
    // This response may also hold later events, which that watch must not skip.
    if (kv !== undefined) return { header: { ...response.header, revision: kv.modRevision }, kv };
  }
  throw NO_LEADER;
}

async function* untilDeleted(
  client: LocalClient,
  key: Uint8Array,
  startRevision: bigint,
): AsyncGenerator<Proclamation> {
  for await (const { header, events } of client.watch({ key, startRevision })) {
    for (const { type, kv } of events) {
      if (type === Event_EventType.DELETE || kv === undefined) return;
      yield { header, kv };
    }
  }
}
