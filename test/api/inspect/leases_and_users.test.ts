import { expect, spyOn, test } from "bun:test";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { latin1, utf8 } from "../../../src/base/bytes.ts";
import { Auth } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { Inspect, type KeySpan } from "../../../src/gen/keelson/v1/inspect_pb.ts";
import { Lessor } from "../../../src/state/lease/mod.ts";
import { type Shown, TestMember } from "../../harness/member.ts";
import { enableAccess, logIn } from "../../harness/users.ts";

const { listLeases, listUsers, whoAmI } = Inspect.method;

async function withLeases(leases: readonly (readonly [id: bigint, ...keys: string[]])[]): Promise<TestMember> {
  const member = await TestMember.start();
  for (const [ID, ...keys] of leases) {
    await member.call(Lease.method.leaseGrant, { ID, TTL: 600n });
    for (const key of keys) await member.call(KV.method.put, { key: utf8(key), lease: ID });
  }
  return member;
}

/** Returns each lease as its ID, its number of keys and the listed keys, and then the total. */
async function list(member: TestMember, request: MessageInitShape<typeof listLeases.input>, shown?: Shown) {
  const { leases, more, leaseCount } = await member.call(listLeases, request, shown);
  const rows = leases.map(({ id, keyCount, keys }) =>
    [`${id}:`, keyCount, ...keys.map((key) => latin1(key))].join(" ")
  );
  return [...rows, `${more ? "more " : ""}of ${leaseCount}`];
}

test("pages of leases follow each other by unsigned ID, and have TTLs", async () => {
  const member = await withLeases([[9n], [-1n], [7n], [3n, "b", "a"], [8n], [5n], [1n]]);
  expect(await list(member, { limit: 2n })).toEqual(["1: 0", "3: 2 a", "more of 7"]);
  expect(await list(member, { limit: 3n, after: 3n })).toEqual(["5: 0", "7: 0", "8: 0", "more of 7"]);
  expect(await list(member, { limit: 2n, after: 8n })).toEqual(["9: 0", "-1: 0", "of 7"]);
  const [{ ttl, grantedTtl }] = (await member.call(listLeases, {})).leases;
  expect(grantedTtl).toBe(600n);
  expect(ttl).toBeGreaterThan(500n);
  await member.stop();
});

test("the list of locks has only keys that are named after their lease", async () => {
  const member = await withLeases([[26n, "b/1a", "a/1a", "a/1b"], [27n, "c"], [28n]]);
  expect(await list(member, { onlyLocks: true })).toEqual(["26: 2 a/1a b/1a", "of 1"]);
  await member.stop();
});

test("a page without the count reads the keys of few more leases than it has", async () => {
  const ids = Array.from({ length: 100 }, (_, i) => BigInt(i + 1));
  const member = await withLeases(ids.map((id) => [id, `lock/${id.toString(16)}`]));
  using reads = spyOn(Lessor.prototype, "keyPortions");
  expect(await list(member, { onlyLocks: true, withoutCount: true, after: 48n, limit: 2n }))
    .toEqual(["49: 1 lock/31", "50: 1 lock/32", "more of 0"]);
  expect(reads.mock.calls.length).toBeLessThan(10);
  await member.stop();
});

test("a tenant gets neither the leases nor the keys of others, nor their number", async () => {
  const member = await withLeases([[1n, "a/1"], [2n, "b/1"], [3n], [4n, "a/2", "b/2"], [5n, "a/3"]]);
  await enableAccess(member, { bob: ["rw b-c", "w a-b"] });
  const bob = await logIn(member, "bob");
  expect(await list(member, { limit: 2n }, bob)).toEqual(["2: 1 b/1", "4: 1 b/2", "of 2"]);
  expect(await list(member, {}, await logIn(member, "root"))).toContain("3: 0");
  await member.stop();
});

test("root lists the users of a role, and learns which can have no password", async () => {
  const member = await TestMember.start();
  await enableAccess(member, { bob: [] });
  const root = await logIn(member, "root");
  await member.call(Auth.method.userAdd, { name: "ann", options: { noPassword: true } }, root);
  await member.call(Auth.method.userGrantRole, { user: "ann", role: "bob" }, root);
  expect((await member.call(listUsers, { role: "bob" }, root)).users)
    .toMatchObject([{ name: "ann", noPassword: true }, { name: "bob", noPassword: false }]);
  expect((await member.call(listUsers, { name: "root" }, root)).users).toMatchObject([{ name: "root" }]);
  expect((await member.call(listUsers, { name: "nobody" }, root)).users).toEqual([]);
  await member.stop();
});

test("a user learns its own permissions as united spans, and a stranger learns none", async () => {
  const member = await TestMember.start();
  await enableAccess(member, { bob: ["rw b-c", "r c-e", "w x-"] });
  const text = (spans: KeySpan[]) => spans.map(({ start, end }) => `${latin1(start)}-${latin1(end)}`);
  const { read, write } = (await member.call(whoAmI, {}, await logIn(member, "bob"))).permitted!;
  expect([text(read), text(write)]).toEqual([["b-e"], ["b-c", "x-"]]);
  expect((await member.call(whoAmI, {})).permitted).toMatchObject({ read: [], write: [] });
  await member.stop();
});

test("WhoAmI gives the checksums of entries only to root", async () => {
  const member = await TestMember.start();
  await enableAccess(member, { bob: ["r a-b"] });
  const digestOf = async (user: string) =>
    JSON.parse((await member.call(whoAmI, {}, await logIn(member, user))).logSummary).ranges.at(-1).digest;
  expect([await digestOf("root"), await digestOf("bob")]).toEqual([expect.stringMatching(/^[0-9a-f]+$/), ""]);
  await member.stop();
});

test("WhoAmI has the cluster's marks, and for a user the revision", async () => {
  const member = await withLeases([[1n, "a", "b"]]);
  await enableAccess(member, { bob: ["r a-b"] });
  const { marks, revision } = await member.call(whoAmI, {}, await logIn(member, "bob"));
  expect(marks).toMatch(/^[0-9a-f]{12}$/);
  expect(revision).toBe(3n);
  expect(await member.call(whoAmI, {})).toMatchObject({ marks, revision: 0n });
  await member.stop();
});
