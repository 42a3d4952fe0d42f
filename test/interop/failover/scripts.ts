/** What the clients of a `Load` do. A lost or repeated write changes a response, or the keys that a script leaves. */
import assert from "node:assert/strict";
import { Permission_Type } from "../../../src/gen/authpb/auth_pb.ts";
import { Auth } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { Compare_CompareTarget, KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { Lease as UnaryLease } from "../../../src/gen/keelson/v1/lease_pb.ts";
import { Election } from "../../../src/gen/v3electionpb/election_pb.ts";
import { Lock } from "../../../src/gen/v3lockpb/lock_pb.ts";
import { bytes } from "../../processes/client.ts";
import type { Effect } from "../history/records.ts";
import { fetchText, type Target } from "./callers.ts";
import type { Pass, Script } from "./load.ts";

/** No lease expires during a test. */
const TTL = 900n;

export async function put({ key, call }: Pass): Promise<void> {
  await call(KV.method.put, { key: bytes(key) });
}

export async function linearizableRead(pass: Pass): Promise<void> {
  if (pass.latestKey() === undefined) await put(pass);
  const { count, kvs } = await pass.call(KV.method.range, { key: bytes(pass.latestKey()!) });
  assert.equal(Number(count), kvs.length);
}

/** A second application would take the other branch, which also puts the key. */
export async function transaction({ key, call }: Pass): Promise<void> {
  const branch = [{ request: { case: "requestPut", value: { key: bytes(key) } } } as const];
  await call(KV.method.txn, {
    compare: [{ key: bytes(key), target: Compare_CompareTarget.VERSION, targetUnion: { case: "version", value: 0n } }],
    success: branch,
    failure: branch,
  });
}

export async function deletion({ key, call }: Pass): Promise<void> {
  await call(KV.method.put, { key: bytes(key) });
  await call(KV.method.deleteRange, { key: bytes(key) });
}

async function grant({ call }: Pass): Promise<bigint> {
  const lease = await call(Lease.method.leaseGrant, { TTL });
  assert.equal(lease.TTL, TTL);
  return lease.ID;
}

export async function lease(pass: Pass): Promise<void> {
  const ID = await grant(pass);
  await pass.call(KV.method.put, { key: bytes(pass.key), lease: ID });
  await pass.call(Lease.method.leaseRevoke, { ID });
}

export async function keepAlive(pass: Pass): Promise<void> {
  await pass.call(UnaryLease.method.keepAlive, { ID: await grant(pass) });
}

/** Only for gRPC and the gateway, where a stream of one request and one response looks like a unary call. */
export async function keepAliveStream(pass: Pass): Promise<void> {
  await pass.call({ ...Lease.method.leaseKeepAlive, methodKind: "unary" }, { ID: await grant(pass) });
}

export async function lock(pass: Pass): Promise<void> {
  const { key } = await pass.call(Lock.method.lock, { name: bytes(pass.key), lease: await grant(pass) });
  await pass.call(Lock.method.unlock, { key });
}

export async function election(pass: Pass): Promise<void> {
  const { call } = pass;
  const name = bytes(pass.key);
  const { leader } = await call(Election.method.campaign, { name, lease: await grant(pass), value: bytes("first") });
  await call(Election.method.proclaim, { leader, value: bytes("second") });
  await call(Election.method.leader, { name });
  await call(Election.method.resign, { leader });
}

/** Needs root. Most of these changes fail if they are applied a second time, or if the one before was lost. */
export async function usersAndRoles({ key, call }: Pass): Promise<void> {
  const name = key;
  const role = key;
  await call(Auth.method.roleAdd, { name });
  await call(Auth.method.roleGrantPermission, { name, perm: { key: bytes(key), permType: Permission_Type.READ } });
  await call(Auth.method.userAdd, { name, password: "first" });
  await call(Auth.method.userGrantRole, { user: name, role });
  await call(Auth.method.userChangePassword, { name, password: "second" });
  await call(Auth.method.authenticate, { name, password: "second" });
  await call(Auth.method.roleRevokePermission, { role, key: bytes(key) });
  await call(Auth.method.userRevokeRole, { name, role });
  await call(Auth.method.userDelete, { name });
  await call(Auth.method.roleDelete, { role });
}

export function login(user: { name: string; password: string }): Script {
  return async ({ call }) => assert.notEqual((await call(Auth.method.authenticate, user)).token, "");
}

/**
 * Needs root, and only one client may run it at a time. Each pass writes one revision and compacts one, so it stays far behind
 * the revisions that other clients use.
 */
export function compaction(): Script {
  let revision = 0n;
  return async (pass) => {
    await put(pass);
    await pass.call(KV.method.compact, { revision: ++revision });
  };
}

export function httpKeys(target: Target): Script {
  return async ({ key, record }) => {
    const send = (method: string, path: string, describe: (text?: string) => Effect, body?: string) =>
      record(method, () => fetchText(target, method, `/kv/${path}`, body), describe);
    const kept = `${key}kept`;
    const leased = `${key}leased`;
    const isPartial = true;
    await send("PUT", kept, () => ({ writes: [{ key: kept, value: key, isPartial }] }), key);
    await send("GET", kept, (value = "") => ({ reads: [{ key: kept, value, isPartial }] }));
    await send("PUT", `${leased}?ttl=${TTL}s`, () => ({ writes: [{ key: leased, value: key, isPartial }] }), key);
    await send("DELETE", leased, () => ({ writes: [{ key: leased, isAbsent: true, isPartial }] }));
  };
}
