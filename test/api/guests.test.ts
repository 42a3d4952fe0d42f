/** What the access oracle does not cover of `--auth-guest-role`: running watches, tenants, certificates and conditions. */
import { create, type DescMessage, type DescMethod, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { afterEach, expect, test } from "bun:test";
import { declaredMethods } from "../../src/api/mod.ts";
import { latin1, utf8 } from "../../src/base/bytes.ts";
import { findingsOf, type MemberHealth } from "../../src/cluster/membership/mod.ts";
import { Auth } from "../../src/gen/etcdserverpb/auth_pb.ts";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../src/gen/etcdserverpb/lease_pb.ts";
import { Watch } from "../../src/gen/etcdserverpb/watch_pb.ts";
import { Namespaces } from "../../src/gen/keelson/v1/namespace_pb.ts";
import { WATCH_SUSPENSION_MS } from "../../src/member/facade/watch_rights.ts";
import type { MemberOptions } from "../../src/member/mod.ts";
import {
  callUnary,
  metadataFromPairs,
  pathOf,
  PROXY_METADATA,
  type UnaryMethod,
} from "../../src/transport/rpc/call/mod.ts";
import { type Shown, TestMember } from "../harness/member.ts";
import { SimulatedClock } from "../harness/simulated_clock.ts";
import { disableElsewhere, enableAccess, logIn, permissionOf, plainReason, withToken } from "../harness/users.ts";

const NO_USER = "3 etcdserver: user name is empty";
const PUBLIC = permissionOf("rw p/-p0");
const KEY = { key: utf8("p/1") };

let server: TestMember;
let clock: SimulatedClock;
let root: Shown;
afterEach(() => server.stop());

async function start(member: Partial<MemberOptions> = {}) {
  clock = new SimulatedClock();
  server = await TestMember.start({ clock, member: { guestRole: "guest", ...member } });
  await enableAccess(server, { guest: ["rw p/-p0"], ann: ["rw a"] }, { certificate: utf8("root") });
  root = await logIn(server, "root");
}

async function watch(shown?: Shown) {
  const stream = server.stream(Watch.method.watch, undefined, shown);
  stream.send({ requestUnion: { case: "createRequest", value: KEY } });
  expect(await stream.next()).toMatchObject({ created: true, canceled: false });
  return stream;
}

const revoke = () => server.call(Auth.method.roleRevokePermission, { role: "guest", ...PUBLIC }, root);
const conditions = () => server.member.conditions.map(({ code, text }) => `${code}: ${text}`);

test("a caller with any credential is no guest", async () => {
  await start({ certificateUser: latin1 });
  const readAs = (shown?: Shown) => server.errorOf(KV.method.range, KEY, shown);
  expect(await readAs()).toBe("no error");
  for (const token of ["", "Bearer ", "wrong.1"]) {
    expect(await readAs(withToken(token))).toBe("16 etcdserver: invalid auth token");
  }
  expect(await readAs(await logIn(server, "ann"))).toBe("7 etcdserver: permission denied");
  expect(await readAs({ certificate: utf8("stranger") })).toBe("7 etcdserver: permission denied");
});

test("a guest may send a large request only to the methods that serve guests", async () => {
  await start();
  const admitted: string[] = [];
  for (const { path, checkCaller } of server.methods.values()) {
    await checkCaller!(metadataFromPairs([])).then(
      () => admitted.push(path),
      ({ message }) => expect(message).toBe("etcdserver: user name is empty"),
    );
  }
  const declared = [...declaredMethods.values()].filter(({ servesGuests }) => servesGuests).map(({ path }) => path);
  expect(admitted.sort()).toEqual(declared.sort());
  expect(admitted).toContain(pathOf(KV.method.range));
  expect(admitted).not.toContain(pathOf(KV.method.put));
});

test("a proxy's certificate gives its clients nothing, whichever name it has", async () => {
  await start({ certificateUser: latin1 });
  const metadata = metadataFromPairs([[PROXY_METADATA, "true"]]);
  for (const shown of [{ certificate: utf8("") }, { certificate: utf8("root"), metadata }]) {
    expect(await server.errorOf(KV.method.range, KEY, shown)).toBe("no error");
    expect(await server.errorOf(KV.method.put, KEY, shown)).toBe(NO_USER);
    expect(await server.errorOf(Lease.method.leaseGrant, { TTL: 60n }, shown)).toBe(NO_USER);
  }
});

test("the memory that a denied write asks for does not depend on the keys that it may not read", async () => {
  await start();
  const ann = await logIn(server, "ann");
  const secret = { key: utf8("secret"), prevKv: true };
  const remove = { ...secret, rangeEnd: utf8("t") };
  const probe = async (shown?: Shown) => {
    const sizes: number[] = [];
    const budget = { tryReserve: (size: number) => sizes.push(size) > 0, release() {} };
    const requests: [DescMethod, MessageInitShape<DescMessage>][] = [[KV.method.put, secret], [
      KV.method.deleteRange,
      remove,
    ], [KV.method.txn, { success: [{ request: { case: "requestDeleteRange", value: remove } }] }]];
    for (const [rpc, request] of requests) {
      const method = server.methods.get(pathOf(rpc)) as UnaryMethod;
      const bytes = toBinary(rpc.input, create(rpc.input, request));
      await clock.run(Promise.allSettled([callUnary(method, bytes, { ...shown, budget })]));
    }
    return sizes;
  };
  const before = [await probe(), await probe(ann)];
  await server.call(KV.method.put, secret, root);
  expect([await probe(), await probe(ann)]).toEqual(before);
  expect(await probe(root)).not.toEqual(before[0]);
});

test.each([false, true])(
  "revoking ends a guest's watch without another event (keeps watches: %p)",
  async (keepsWatches) => {
    await start({ keepsWatches });
    const stream = await watch();
    await server.call(Auth.method.roleAdd, { name: "unrelated" }, root);
    await server.call(KV.method.put, KEY, root);
    expect((await stream.next())!.events).toHaveLength(1);
    await revoke();
    await server.call(KV.method.put, KEY, root);
    expect(await server.errorOf(KV.method.range, KEY)).toBe(NO_USER);
    await clock.advance(WATCH_SUSPENSION_MS + 1000);
    const { events, cancelReason } = (await stream.next())!;
    expect([events, plainReason(cancelReason)]).toEqual([[], "etcdserver: user name is empty"]);
  },
);

test("a guest's watch continues without a gap if the permission comes back", async () => {
  await start();
  const stream = await watch();
  await revoke();
  await server.call(KV.method.put, KEY, root);
  await server.call(Auth.method.roleGrantPermission, { name: "guest", perm: PUBLIC }, root);
  expect((await stream.next())!.events).toHaveLength(1);
});

test("guests use up neither the watchers nor the request rate of a tenant", async () => {
  await start();
  const limits = { watchers: 1n, requestsPerSecond: 2n };
  await server.call(Namespaces.method.create, { name: utf8("p"), prefix: utf8("p/"), limits }, root);
  for (let i = 0; i < 10; i++) {
    await watch();
    await server.call(KV.method.range, KEY);
    await server.call(KV.method.txn, { success: [{ request: { case: "requestRange", value: KEY } }] });
  }
  const service = await logIn(server, "guest");
  await watch(service);
  expect(await server.errorOf(KV.method.put, KEY, service)).toBe("no error");
});

test("the member's conditions say what is public, or why the flag has no effect", async () => {
  await start();
  await revoke();
  expect(conditions()).toEqual(["GUEST_ROLE_EMPTY: the guest role guest does not exist, or may read no key"]);
  for (const text of ["r a", "r c-f", "w g", "rw p/-p0", "r x-"]) {
    await server.call(Auth.method.roleGrantPermission, { name: "guest", perm: permissionOf(text) }, root);
  }
  expect(conditions()).toEqual([
    'PUBLIC_KEYS: guests may read the key "a", the range ["c", "f"), the prefix "p/", all keys from "x"',
  ]);
  const perm = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };
  await server.call(Auth.method.roleGrantPermission, { name: "guest", perm }, root);
  expect(server.member.conditions[1]).toMatchObject({ code: "ALL_KEYS_PUBLIC", severity: "warning" });
});

test("a confined guest's open stream gains nothing by `auth disable`, and still loses what is revoked", async () => {
  await start({ protection: { settings: ["--auth-guest-role"] }, certificateUser: latin1 });
  const stream = await watch();
  root = { certificate: utf8("root") };
  await disableElsewhere(server);
  expect(server.member.conditions[0]).toMatchObject({ code: "LOGINS_DISABLED", severity: "problem" });
  stream.send({ requestUnion: { case: "createRequest", value: { key: utf8("a") } } });
  expect(await stream.next()).toMatchObject({ canceled: true });
  await server.call(KV.method.put, KEY, root);
  expect((await stream.next())!.events).toHaveLength(1);
  await revoke();
  await server.call(KV.method.put, KEY, root);
  await clock.advance(WATCH_SUSPENSION_MS + 1000);
  expect(await stream.next()).toMatchObject({ canceled: true, events: [] });
});

test("status names the public keys once, and warns if a member lacks the flag", async () => {
  await start();
  const response = {
    leader: 1n,
    commitIndex: 1,
    appliedIndex: 1,
    version: "3.7.0",
    dataSize: 0,
    quotaSize: 0,
    tookMs: 0,
  };
  const findings = (...lists: MemberHealth["conditions"][]) =>
    findingsOf({
      members: lists.map((conditions, i) => ({
        id: BigInt(i + 1),
        name: `m${i + 1}`,
        isLearner: false,
        problem: "",
        response,
        conditions,
      })),
    }).map(({ about, code }) => `${about} ${code}`);
  const own = server.member.conditions;
  expect(findings(own, own, own)).toEqual(["cluster PUBLIC_KEYS"]);
  expect(findings(own, own, [])).toEqual(["m1 PUBLIC_KEYS", "m2 PUBLIC_KEYS", "cluster PUBLIC_KEYS_DIFFER"]);
});
