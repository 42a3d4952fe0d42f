/** What the clients of a `Load` do. Each script checks the responses that a lost or repeated write would change. */
import assert from "node:assert/strict";
import { Permission_Type } from "../../../src/gen/authpb/auth_pb.ts";
import { Auth } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { Compare_CompareTarget, KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { Lease as UnaryLease } from "../../../src/gen/keelson/v1/lease_pb.ts";
import { Election } from "../../../src/gen/v3electionpb/election_pb.ts";
import { Lock } from "../../../src/gen/v3lockpb/lock_pb.ts";
import { bytes, text } from "../../processes/client.ts";
import { fetchText, type Target } from "./callers.ts";
import type { Pass, Script } from "./load.ts";

/** No lease expires during a test. */
const TTL = 900n;

export async function put({ key, call, kept }: Pass): Promise<void> {
  await call(KV.method.put, { key: bytes(key) });
  kept.push(key);
}

/** Reads the key that was acknowledged last, at whichever member. */
export async function linearizableRead(pass: Pass): Promise<void> {
  if (pass.kept.length === 0) await put(pass);
  const key = pass.kept.at(-1)!;
  const { count } = await pass.call(KV.method.range, { key: bytes(key) });
  assert.equal(count, 1n, `a read misses ${key}`);
}

/** A second application would take the other branch, which also puts the key. */
export async function transaction({ key, call, kept }: Pass): Promise<void> {
  const branch = [{ request: { case: "requestPut", value: { key: bytes(key) } } } as const];
  const { succeeded } = await call(KV.method.txn, {
    compare: [{ key: bytes(key), target: Compare_CompareTarget.VERSION, targetUnion: { case: "version", value: 0n } }],
    success: branch,
    failure: branch,
  });
  kept.push(key);
  assert(succeeded, "a transaction found its own key");
}

export async function deletion({ key, call, deleted }: Pass): Promise<void> {
  await call(KV.method.put, { key: bytes(key) });
  const response = await call(KV.method.deleteRange, { key: bytes(key) });
  deleted.add(key);
  assert.equal(response.deleted, 1n, "a delete found no key");
}

export async function lease({ key, call, deleted }: Pass): Promise<void> {
  const { ID } = await call(Lease.method.leaseGrant, { TTL });
  await call(KV.method.put, { key: bytes(key), lease: ID });
  await call(Lease.method.leaseRevoke, { ID });
  deleted.add(key);
}

export async function keepAlive({ call }: Pass): Promise<void> {
  const { ID } = await call(Lease.method.leaseGrant, { TTL });
  assert.equal((await call(UnaryLease.method.keepAlive, { ID })).TTL, TTL);
}

/** Only for gRPC and the gateway, where a stream of one request and one response looks like a unary call. */
export async function keepAliveStream({ call }: Pass): Promise<void> {
  const { ID } = await call(Lease.method.leaseGrant, { TTL });
  assert.equal((await call({ ...Lease.method.leaseKeepAlive, methodKind: "unary" }, { ID })).TTL, TTL);
}

export async function lock({ key, call, deleted }: Pass): Promise<void> {
  const { ID } = await call(Lease.method.leaseGrant, { TTL });
  const held = await call(Lock.method.lock, { name: bytes(key), lease: ID });
  await call(Lock.method.unlock, { key: held.key });
  deleted.add(text(held.key));
}

/** A proclamation puts its key a second time, so elections are outside the prefix of the load. */
export async function election({ key, call }: Pass): Promise<void> {
  const name = bytes(`election/${key}`);
  const { ID } = await call(Lease.method.leaseGrant, { TTL });
  const { leader } = await call(Election.method.campaign, { name, lease: ID, value: bytes("first") });
  await call(Election.method.proclaim, { leader, value: bytes("second") });
  const { kv } = await call(Election.method.leader, { name });
  assert.deepEqual([text(kv!.value), kv!.version], ["second", 2n]);
  await call(Election.method.resign, { leader });
}

/** Needs root. Most of these changes fail if they are applied a second time, or if the one before was lost. */
export async function usersAndRoles({ key, call }: Pass): Promise<void> {
  const name = key, role = key;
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
  return async ({ key, record, kept, deleted }) => {
    const send = (method: string, path: string, body?: string) =>
      record(method, () => fetchText(target, method, `/kv/${path}`, body));
    await send("PUT", `${key}kept`, key);
    kept.push(`${key}kept`);
    assert.equal(await send("GET", `${key}kept`), key);
    await send("PUT", `${key}leased?ttl=${TTL}s`, key);
    await send("DELETE", `${key}leased`);
    deleted.add(`${key}leased`);
  };
}
