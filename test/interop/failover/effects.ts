/** Describes the RPCs of the scripts as calls of a history. Without a response, a call is described as it was sent. */
import { create, type DescMessage, type DescMethod, type MessageShape } from "@bufbuild/protobuf";
import { Auth } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { KV, type PutRequest, type RequestOp } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { Lease as UnaryLease } from "../../../src/gen/keelson/v1/lease_pb.ts";
import { Election } from "../../../src/gen/v3electionpb/election_pb.ts";
import { Lock } from "../../../src/gen/v3lockpb/lock_pb.ts";
import { pathOf, text } from "../../processes/client.ts";
import { type Effect, type Entry, entryOf } from "../history/records.ts";

type Describe = (request: object, response: unknown) => Effect;

const RULES = new Map<string, Describe>([
  rule(KV.method.put, (request, response) => ({ ...revisionOf(response), writes: [putOf(request)] })),
  rule(KV.method.range, ({ key }, response) => ({
    ...revisionOf(response),
    reads: response?.kvs.length ? response.kvs.map(entryOf) : [absent(key)],
  })),
  rule(KV.method.deleteRange, ({ key }, response) => ({
    ...revisionOf(response),
    ...response && { reads: [response.deleted === 1n ? { key: text(key), isUnread: true } : absent(key)] },
    writes: response?.deleted === 0n ? [] : [absent(key)],
  })),
  // The scripts' only comparison is that a key is absent, and both of their branches have the same puts.
  rule(KV.method.txn, ({ compare: [{ key }], success }, response) => ({
    ...revisionOf(response),
    ...response && (response.succeeded ? { reads: [absent(key)] } : { refuted: absent(key) }),
    writes: success.flatMap(putsOf),
  })),
  rule(Lease.method.leaseGrant, (_, response) => response ? { lease: leaseOf("grant", response) } : {}),
  rule(Lease.method.leaseKeepAlive, renewalOf),
  rule(UnaryLease.method.keepAlive, renewalOf),
  rule(
    Lease.method.leaseRevoke,
    (request, response) => ({ ...revisionOf(response), lease: leaseOf("revoke", request) }),
  ),
  // The response has the revision at which the lock was acquired, which may be later than the put.
  rule(Lock.method.lock, ({ name, lease }) => ({ writes: [{ ...candidateOf(name, lease, ""), isPartial: true }] })),
  rule(Lock.method.unlock, ({ key }, response) => ({ ...revisionOf(response), writes: [absent(key)] })),
  rule(Election.method.campaign, ({ name, lease, value }, response) => ({
    revision: Number(response?.leader?.rev ?? 0),
    writes: [candidateOf(name, lease, text(value))],
  })),
  rule(Election.method.proclaim, ({ leader, value }, response) => ({
    ...revisionOf(response),
    writes: [candidateOf(leader!.name, leader!.lease, text(value))],
  })),
  rule(Election.method.leader, (_, response) => ({
    ...revisionOf(response),
    reads: response ? [entryOf(response.kv!)] : [],
  })),
  rule(Election.method.resign, ({ leader }, response) => ({ ...revisionOf(response), writes: [absent(leader!.key)] })),
]);

/** Throws for an RPC without a rule, whose response the judge would never see. */
export function effectOf(method: DescMethod, request: object, response: unknown): Effect {
  if (method.parent === Auth || method === KV.method.compact) return {};
  const describe = RULES.get(pathOf(method));
  if (describe === undefined) throw new Error(`${import.meta.filename} has no rule for ${pathOf(method)}`);
  return describe(request, response);
}

function rule<I extends DescMessage, O extends DescMessage>(
  method: DescMethod & { input: I; output: O },
  describe: (request: MessageShape<I>, response: MessageShape<O> | undefined) => Effect,
): [string, Describe] {
  const input: DescMessage = method.input;
  return [
    pathOf(method),
    (request, response) => describe(create(input, { ...request }) as MessageShape<I>, response as MessageShape<O>),
  ];
}

function revisionOf(response: { header?: { revision: bigint } | undefined } | undefined): Effect {
  return response === undefined ? {} : { revision: Number(response.header!.revision) };
}

function absent(key: Uint8Array): Entry {
  return { key: text(key), isAbsent: true };
}

function putOf({ key, value, lease }: PutRequest): Entry {
  return { key: text(key), value: text(value), ...lease !== 0n && { lease: lease.toString(16) } };
}

function putsOf({ request }: RequestOp): Entry[] {
  return request.case === "requestPut" ? [putOf(request.value)] : [];
}

/** The key with which a lease queues for a lock or an election. */
function candidateOf(name: Uint8Array, lease: bigint, value: string): Entry {
  return { key: `${text(name)}/${lease.toString(16)}`, value, lease: lease.toString(16) };
}

function leaseOf(action: "grant" | "renew" | "revoke", { ID, TTL = 0n }: { ID: bigint; TTL?: bigint }) {
  return { action, id: ID.toString(16), ttl: Number(TTL) };
}

function renewalOf({ ID }: { ID: bigint }, response: { TTL: bigint } | undefined): Effect {
  return { lease: leaseOf("renew", { ID, TTL: response?.TTL ?? 0n }) };
}
