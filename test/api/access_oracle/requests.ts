/** Random requests for every method. They use few keys, so that permissions, leases and locks interact. */
import {
  create,
  type DescMessage,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  ScalarType,
  toBinary,
} from "@bufbuild/protobuf";
import { serviceDescriptors } from "../../../src/api/mod.ts";
import { bytesFromLatin1, utf8 } from "../../../src/base/bytes.ts";
import { Auth } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { Cluster } from "../../../src/gen/etcdserverpb/cluster_pb.ts";
import {
  type CompareSchema,
  KV,
  type PutRequestSchema,
  type RequestOpSchema,
  type TxnRequestSchema,
} from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { DowngradeRequest_DowngradeAction, Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { Watch, type WatchResponse, WatchResponseSchema } from "../../../src/gen/etcdserverpb/watch_pb.ts";
import { Health } from "../../../src/gen/grpc/health/v1/health_pb.ts";
import { Auth as KeelsonAuth } from "../../../src/gen/keelson/v1/auth_pb.ts";
import { Idempotency } from "../../../src/gen/keelson/v1/idempotency_pb.ts";
import { Inspect } from "../../../src/gen/keelson/v1/inspect_pb.ts";
import { Lease as BrowserLease } from "../../../src/gen/keelson/v1/lease_pb.ts";
import { Namespaces } from "../../../src/gen/keelson/v1/namespace_pb.ts";
import {
  Watch as BrowserWatch,
  WatchResponseSchema as BrowserWatchResponseSchema,
} from "../../../src/gen/keelson/v1/watch_pb.ts";
import { Election } from "../../../src/gen/v3electionpb/election_pb.ts";
import { Lock } from "../../../src/gen/v3lockpb/lock_pb.ts";
import { plainReason } from "../../harness/users.ts";
import type { Random } from "../../simulation/world/random.ts";
import { type Asked, type MethodOf, pathOf } from "./rights.ts";

export const USERS = ["ann", "bob", "cid"];
export const LEASES = [1n, 2n, 3n];
/** The last two are ordinary roles too: they are added, deleted and given key permissions like the others. */
export const ROLES = ["reader", "keelson:monitor", "keelson:compactor"];
/** The keys are sorted. "b/1" is a place in the queue for the lock "b". */
export const KEYS = ["a", "a\0", "ab", "b", "b/1", "c", "d"];
const BEHIND = "e";
const UNKNOWN_LEASE = 9n;
const UNKNOWN_MEMBER = 7n;

/** A request with its wire form, and a way to recognize a refusal that is not reported as an error. */
export interface Request extends Asked {
  readonly bytes: Uint8Array;
  readonly refusalIn?: ((message: Uint8Array | undefined) => string) | undefined;
}

interface Source {
  readonly path: string;
  readonly weight: number;
  draw(random: Random): Request;
}

/** Draws one of the requests, each as likely as its weight says. */
export function drawRequest(random: Random): Request {
  return drawFrom(SOURCES, random);
}

/** Draws a change of users and roles. */
export function drawChange(random: Random): Request {
  return drawFrom(CHANGES, random);
}

function drawFrom(sources: readonly Source[], random: Random): Request {
  let left = random.below(sources.reduce((sum, { weight }) => sum + weight, 0));
  return sources.find(({ weight }) => (left -= weight) < 0)!.draw(random);
}

function source<Schema extends DescMessage>(
  weight: number,
  method: MethodOf<Schema>,
  draw: (random: Random) => MessageInitShape<Schema>,
  refusalIn?: Request["refusalIn"],
): Source {
  const path = pathOf(method);
  return {
    path,
    weight,
    draw: (random) => {
      const message: MessageShape<Schema> = create(method.input, draw(random));
      return { path, message, bytes: toBinary(method.input, message), refusalIn };
    },
  };
}

// --- keys and what is done to them

function key(random: Random): Uint8Array {
  return utf8(random.pick(KEYS));
}

function range(random: Random): { key: Uint8Array; rangeEnd: Uint8Array } {
  const from = random.below(KEYS.length);
  const end = random.pick(["", "", "", KEYS[from + 1] ?? BEHIND, random.pick([...KEYS.slice(from + 1), BEHIND]), "\0"]);
  return { key: utf8(KEYS[from]), rangeEnd: utf8(end) };
}

function lease(random: Random): bigint {
  return random.pick([...LEASES, UNKNOWN_LEASE]);
}

function put(random: Random): MessageInitShape<typeof PutRequestSchema> {
  const what = { key: key(random), prevKv: random.chance(0.3) };
  switch (random.weighted({ plain: 5, leased: 3, keepsLease: 1, keepsValue: 1 })) {
    case "plain":
      return what;
    case "leased":
      return { ...what, lease: lease(random) };
    case "keepsLease":
      return { ...what, ignoreLease: true };
    case "keepsValue":
      return { ...what, ignoreValue: true };
  }
}

function remove(random: Random) {
  return { ...range(random), prevKv: random.chance(0.3) };
}

/** Returns a comparison that is sometimes true and sometimes false, so that both branches get executed. */
function compare(random: Random): MessageInitShape<typeof CompareSchema> {
  return { ...range(random), targetUnion: { case: "version", value: BigInt(random.below(2)) } };
}

function several<T>(random: Random, counts: readonly number[], draw: () => T): T[] {
  return Array.from({ length: random.pick(counts) }, draw);
}

function txn(random: Random, depth = 1): MessageInitShape<typeof TxnRequestSchema> {
  const operations = () => several(random, [0, 1, 1, 2], () => operation(random, depth));
  return { compare: several(random, [0, 0, 1], () => compare(random)), success: operations(), failure: operations() };
}

function operation(random: Random, depth: number): MessageInitShape<typeof RequestOpSchema> {
  switch (random.weighted({ range: 3, put: 3, remove: 2, txn: depth < 3 ? 2 : 0 })) {
    case "range":
      return { request: { case: "requestRange", value: range(random) } };
    case "put":
      return { request: { case: "requestPut", value: put(random) } };
    case "remove":
      return { request: { case: "requestDeleteRange", value: remove(random) } };
    case "txn":
      return { request: { case: "requestTxn", value: txn(random, depth + 1) } };
  }
}

/** These names are the prefixes of the queues of locks and elections. */
function name(random: Random): Uint8Array {
  return utf8(random.pick(["a", "b", "c"]));
}

function leader(random: Random) {
  return { name: name(random), key: key(random), rev: BigInt(random.below(3)), lease: lease(random) };
}

// --- users and roles

/**
 * All of a role's ranges that begin at one key have the same end. Otherwise etcd would find only the first when it
 * replaces one.
 */
function permission(random: Random, role: string): { key: Uint8Array; rangeEnd: Uint8Array } {
  const from = random.below(KEYS.length);
  const next = KEYS[from + 1] ?? BEHIND;
  const ends = ["", next, "", "\0", next, BEHIND, ""];
  return { key: utf8(KEYS[from]), rangeEnd: utf8(ends[(3 * ROLES.indexOf(role) + from) % ends.length]) };
}

/** Mostly one of the users; root cannot be deleted, but gets new passwords. */
function userName(random: Random): string {
  return random.chance(0.05) ? "root" : random.pick(USERS);
}

function roleName(random: Random): string {
  return random.chance(0.03) ? "root" : random.pick(ROLES);
}

const CHANGES = [
  source(4, Auth.method.userAdd, (random) => {
    const name = random.pick(USERS);
    return { name, password: name };
  }),
  source(1, Auth.method.userDelete, (random) => ({ name: userName(random) })),
  source(1, Auth.method.userChangePassword, (random) => {
    const name = userName(random);
    return { name, password: name };
  }),
  source(8, Auth.method.userGrantRole, (random) => ({ user: userName(random), role: roleName(random) })),
  source(2, Auth.method.userRevokeRole, (random) => ({ name: userName(random), role: roleName(random) })),
  source(4, Auth.method.roleAdd, (random) => ({ name: random.pick(ROLES) })),
  source(1, Auth.method.roleDelete, (random) => ({ role: roleName(random) })),
  source(16, Auth.method.roleGrantPermission, (random) => {
    const name = random.pick(ROLES);
    return { name, perm: { permType: random.below(3), ...permission(random, name) } };
  }),
  source(8, Auth.method.roleRevokePermission, (random) => {
    const role = random.pick(ROLES);
    return { role, ...permission(random, role) };
  }),
];

const NOTHING = () => ({});

const SOURCES = [
  ...CHANGES.map((change) => ({ ...change, weight: 1 })),
  source(8, KV.method.range, (random) => ({ ...range(random), serializable: random.chance(0.5) })),
  source(5, KV.method.rangeStream, range),
  source(10, KV.method.put, put),
  source(5, KV.method.deleteRange, remove),
  source(25, KV.method.txn, txn),
  source(3, KV.method.compact, () => ({ revision: 1n })),

  source(7, Watch.method.watch, (random) => {
    const value = random.chance(0.1) ? { rangeEnd: utf8(random.pick(["", "a", "\0"])) } : range(random);
    return { requestUnion: { case: "createRequest" as const, value: { ...value, prevKv: random.chance(0.3) } } };
  }, (message) => refusalOf(fromBinary(WatchResponseSchema, message!))),
  source(3, BrowserWatch.method.observe, (random) => {
    const { key } = range(random);
    return random.pick([{ key }, { prefix: key }, { prefix: key.subarray(0, -1) }]);
  }),
  source(1, BrowserWatch.method.change, NOTHING),
  source(3, BrowserWatch.method.watch, (random) => ({ creates: [range(random)] }), (message) => {
    const { message: answer } = fromBinary(BrowserWatchResponseSchema, message!);
    return answer.case === "response" ? refusalOf(answer.value) : "";
  }),

  source(3, Lease.method.leaseGrant, (random) => ({ ID: random.pick(LEASES), TTL: 1_000_000n })),
  source(2, Lease.method.leaseRevoke, (random) => ({ ID: lease(random) })),
  source(3, Lease.method.leaseKeepAlive, (random) => ({ ID: lease(random) })),
  source(2, BrowserLease.method.keepAlive, (random) => ({ ID: lease(random) })),
  source(4, Lease.method.leaseTimeToLive, (random) => ({ ID: lease(random), keys: random.chance(0.8) })),
  source(2, Lease.method.leaseLeases, NOTHING),

  source(2, Lock.method.lock, (random) => ({ name: name(random), lease: lease(random) })),
  source(1, Lock.method.unlock, (random) => ({ key: key(random) })),
  source(2, Election.method.campaign, (random) => {
    return { name: name(random), lease: lease(random), value: bytesFromLatin1(random.pick(["", "v"])) };
  }),
  source(2, Election.method.proclaim, (random) => ({ leader: leader(random) })),
  source(1, Election.method.resign, (random) => ({ leader: leader(random) })),
  source(4, Election.method.leader, (random) => ({ name: name(random) })),
  // Any error ends this stream as if nothing was wrong, as in etcd.
  source(1, Election.method.observe, (random) => ({ name: name(random) }), (message) => {
    return message === undefined ? "etcdserver: permission denied" : "";
  }),

  source(1, Cluster.method.memberList, NOTHING),
  source(1, Cluster.method.memberAdd, () => ({ peerURLs: ["nowhere"] })),
  source(1, Cluster.method.memberRemove, () => ({ ID: UNKNOWN_MEMBER })),
  source(1, Cluster.method.memberUpdate, () => ({ ID: UNKNOWN_MEMBER, peerURLs: ["nowhere"] })),
  source(1, Cluster.method.memberPromote, () => ({ ID: UNKNOWN_MEMBER })),

  source(1, Maintenance.method.status, NOTHING),
  source(2, Maintenance.method.alarm, (random) => ({ action: random.below(3) })),
  source(1, Maintenance.method.defragment, NOTHING),
  source(
    1,
    Maintenance.method.downgrade,
    () => ({ action: DowngradeRequest_DowngradeAction.VALIDATE, version: "1.0" }),
  ),
  source(1, Maintenance.method.hash, NOTHING),
  source(1, Maintenance.method.hashKV, NOTHING),
  source(1, Maintenance.method.moveLeader, () => ({ targetID: UNKNOWN_MEMBER })),
  source(1, Maintenance.method.snapshot, NOTHING),

  source(1, Inspect.method.whoAmI, NOTHING),
  source(1, Inspect.method.overview, NOTHING),
  source(1, Inspect.method.series, NOTHING),
  source(1, Inspect.method.clients, NOTHING),
  source(1, Inspect.method.lastRenewals, NOTHING),
  source(1, Inspect.method.largestKey, NOTHING),
  source(1, Inspect.method.secretUse, NOTHING),
  source(1, Inspect.method.revisionAt, NOTHING),
  source(1, Inspect.method.listLeases, NOTHING),
  source(1, Inspect.method.listUsers, () => ({ role: "root" })),
  source(2, Inspect.method.listFolder, (random) => ({ prefix: key(random) })),
  source(4, Inspect.method.history, (random) => ({ key: key(random) })),
  source(1, Inspect.method.search, (random) => ({ text: key(random), inValues: random.chance(0.5) })),
  source(1, Inspect.method.space, (random) => ({ prefix: key(random) })),

  // Create has no prefix, so it stores nothing: a definition would be a key that the model does not know.
  source(1, Namespaces.method.create, (random) => ({ name: key(random) })),
  source(3, Namespaces.method.list, NOTHING),
  source(1, Namespaces.method.get, (random) => ({ name: key(random) })),
  source(1, Namespaces.method.update, (random) => ({ name: key(random) })),
  source(1, Namespaces.method.updateChild, (random) => ({ child: key(random) })),
  source(1, Namespaces.method.usage, (random) => ({ prefix: key(random) })),
  source(1, Namespaces.method.checkPlan, (random) => ({ prefix: key(random), parts: [{ creates: 1n }] })),
  source(1, Namespaces.method.delete, (random) => ({ name: key(random) })),

  source(1, Idempotency.method.claim, NOTHING),
  source(1, Health.method.check, NOTHING),
  source(1, Auth.method.authStatus, NOTHING),
  source(1, Auth.method.authenticate, () => ({ name: "root", password: "root" })),
  source(1, Auth.method.authEnable, NOTHING),
  source(1, Auth.method.authDisable, NOTHING),
  source(1, KeelsonAuth.method.logout, NOTHING),
  source(1, KeelsonAuth.method.revokeCertificates, NOTHING),
  source(1, KeelsonAuth.method.certificateGeneration, NOTHING),
  source(1, Auth.method.userList, NOTHING),
  source(2, Auth.method.userGet, (random) => ({ name: userName(random) })),
  source(1, Auth.method.roleList, NOTHING),
  source(2, Auth.method.roleGet, (random) => ({ role: roleName(random) })),
];

// A method without a source of its own, such as a new one, gets a key in each field of bytes. So every rule is tried.
for (const method of serviceDescriptors.flatMap(({ methods }) => methods)) {
  if (SOURCES.some(({ path }) => path === pathOf(method))) continue;
  const fields = method.input.fields.filter(({ fieldKind, scalar }) =>
    fieldKind === "scalar" && scalar === ScalarType.BYTES
  );
  SOURCES.push(
    source(2, method, (random) => Object.fromEntries(fields.map(({ localName }) => [localName, key(random)]))),
  );
}

function refusalOf({ canceled, cancelReason }: WatchResponse): string {
  return canceled ? plainReason(cancelReason) : "";
}
