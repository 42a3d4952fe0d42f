/** Tests RBAC through a member's services: which requests are permitted, and which errors clients get. */
import { afterEach, beforeEach, describe, expect, spyOn, test } from "bun:test";
import { utf8, utf8Text } from "../../src/base/bytes.ts";
import { Auth } from "../../src/gen/etcdserverpb/auth_pb.ts";
import { Cluster } from "../../src/gen/etcdserverpb/cluster_pb.ts";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../src/gen/etcdserverpb/lease_pb.ts";
import { AlarmRequest_AlarmAction, Maintenance } from "../../src/gen/etcdserverpb/maintenance_pb.ts";
import { Watch } from "../../src/gen/etcdserverpb/watch_pb.ts";
import { Health } from "../../src/gen/grpc/health/v1/health_pb.ts";
import { Watch as BrowserWatch } from "../../src/gen/keelson/v1/watch_pb.ts";
import { Election } from "../../src/gen/v3electionpb/election_pb.ts";
import { Lock } from "../../src/gen/v3lockpb/lock_pb.ts";
import { type Shown, TestMember } from "../harness/member.ts";
import { enableAccess, logIn, permissionOf, withToken } from "../harness/users.ts";
import { WATCH_SUSPENSION_MS } from "../../src/member/facade/watch_rights.ts";
import { WatchStream } from "../../src/state/watch/mod.ts";
import { Code } from "../../src/transport/rpc/call/mod.ts";

const EMPTY_USER = "3 etcdserver: user name is empty";
const DENIED = "7 etcdserver: permission denied";
const INVALID_TOKEN = "16 etcdserver: invalid auth token";
const NO_ERROR = "no error";

let server: TestMember;
let root: Shown;
/** May read and write "a", read "b", and write "c". */
let ann: Shown;

beforeEach(async () => {
  server = await TestMember.start();
  for (const key of ["a", "b", "c", "d"]) await server.call(KV.method.put, { key: utf8(key), value: utf8(`${key}0`) });
  await enableAccess(server, { ann: ["rw a", "r b", "w c"], bob: ["rw d"] });
  root = await logIn(server, "root");
  ann = await logIn(server, "ann");
});
afterEach(() => server.stop());

const put = (key: string, rest = {}) => ({
  request: { case: "requestPut" as const, value: { key: utf8(key), ...rest } },
});
const range = (key: string, rest = {}) => ({
  request: { case: "requestRange" as const, value: { key: utf8(key), ...rest } },
});

describe("whoever shows nothing", () => {
  test("is told so by every method that has to know who asks", async () => {
    const none = async (...call: Parameters<TestMember["errorOf"]>) =>
      expect(await server.errorOf(...call)).toBe(EMPTY_USER);
    await none(KV.method.range, { key: utf8("a") });
    await none(KV.method.put, { key: utf8("a") });
    await none(KV.method.deleteRange, { key: utf8("a") });
    await none(KV.method.txn, { success: [range("a")] });
    await none(KV.method.txn, { success: [put("a")] });
    await none(KV.method.compact, { revision: 2n });
    await none(Lease.method.leaseGrant, { TTL: 10n });
    await none(Lease.method.leaseRevoke, { ID: 1n });
    await none(Lease.method.leaseTimeToLive, { ID: 1n });
    await none(Lease.method.leaseLeases, {});
    await none(Cluster.method.memberList, {});
    await none(Cluster.method.memberAdd, { peerURLs: ["http://x:1"] });
    await none(Maintenance.method.status, {});
    await none(Maintenance.method.alarm, { action: AlarmRequest_AlarmAction.GET });
    await none(Maintenance.method.hash, {});
    await none(Maintenance.method.hashKV, {});
    await none(Maintenance.method.defragment, {});
    await none(Auth.method.userList, {});
    await none(Auth.method.userAdd, { name: "eve", password: "x" });
    await none(Auth.method.userChangePassword, { name: "ann", password: "x" });
    await none(Auth.method.authDisable, {});
    for (
      const stream of [
        server.stream(KV.method.rangeStream, { key: utf8("a") }),
        server.stream(Maintenance.method.snapshot, {}),
      ]
    ) await expect(stream.next()).rejects.toThrow("etcdserver: user name is empty");
  });

  test("still learns that access control is on, how the server is, and may log in", async () => {
    expect(await server.call(Auth.method.authStatus, {})).toMatchObject({ enabled: true, authRevision: 13n });
    expect(await server.errorOf(Health.method.check, {})).toBe(NO_ERROR);
    expect(await server.errorOf(Auth.method.authenticate, { name: "ann", password: "ann" }, withToken("old.1"))).toBe(
      NO_ERROR,
    );
  });
});

test("a user or role is refused if the database file cannot store its name", async () => {
  const root = await logIn(server, "root");
  const name = "é".repeat(16_384);
  const addUser = (name: string) => server.errorOf(Auth.method.userAdd, { name, options: { noPassword: true } }, root);
  const addRole = (name: string) => server.errorOf(Auth.method.roleAdd, { name }, root);
  for (const add of [addUser, addRole]) {
    expect(await add(`${name}x`)).toBe("3 keelson: the name of a user or role may have at most 32768 bytes");
    expect(await add(name)).toBe(NO_ERROR);
  }
  await server.call(Auth.method.userDelete, { name }, root);
  await server.call(Auth.method.roleDelete, { role: name }, root);
});

test("a password that bcrypt cannot hash is refused before anything else, as in etcd", async () => {
  expect(await server.errorOf(Auth.method.userAdd, { name: "eve", password: "x".repeat(73) }))
    .toBe("2 bcrypt: password length exceeds 72 bytes");
});

describe("a user", () => {
  test("reads and writes what the roles permit, and nothing else", async () => {
    const asAnn = (...[method, request]: Parameters<TestMember["errorOf"]>) => server.errorOf(method, request, ann);
    expect(await asAnn(KV.method.range, { key: utf8("a") })).toBe(NO_ERROR);
    expect(await asAnn(KV.method.range, { key: utf8("b"), serializable: true })).toBe(NO_ERROR);
    expect(await asAnn(KV.method.range, { key: utf8("c") })).toBe(DENIED);
    expect(await asAnn(KV.method.range, { key: utf8("a"), rangeEnd: utf8("c") })).toBe(DENIED);
    expect(await asAnn(KV.method.range, { key: utf8("a"), rangeEnd: Uint8Array.of(0) })).toBe(DENIED);
    expect(await asAnn(KV.method.put, { key: utf8("a") })).toBe(NO_ERROR);
    expect(await asAnn(KV.method.put, { key: utf8("b") })).toBe(DENIED);
    expect(await asAnn(KV.method.put, { key: utf8("c") })).toBe(NO_ERROR);
    expect(await asAnn(KV.method.put, { key: utf8("c"), prevKv: true })).toBe(DENIED);
    expect(await asAnn(KV.method.deleteRange, { key: utf8("c") })).toBe(NO_ERROR);
    expect(await asAnn(KV.method.deleteRange, { key: utf8("c"), prevKv: true })).toBe(DENIED);
    await expect(server.stream(KV.method.rangeStream, { key: utf8("c") }, ann).next()).rejects.toThrow(
      "permission denied",
    );
  });

  test("administers nothing", async () => {
    const denied = async (...[method, request]: Parameters<TestMember["errorOf"]>) =>
      expect([method.name, await server.errorOf(method, request, ann)]).toEqual([method.name, DENIED]);
    await denied(KV.method.compact, { revision: 2n });
    await denied(Cluster.method.memberAdd, { peerURLs: ["http://x:1"] });
    await denied(Cluster.method.memberRemove, { ID: 1n });
    await denied(Cluster.method.memberUpdate, { ID: 1n, peerURLs: ["http://x:1"] });
    await denied(Cluster.method.memberPromote, { ID: 1n });
    await denied(Maintenance.method.alarm, { action: AlarmRequest_AlarmAction.DEACTIVATE });
    await denied(Maintenance.method.moveLeader, { targetID: 1n });
    await denied(Maintenance.method.downgrade, { version: "3.6" });
    await denied(Maintenance.method.hash, {});
    await denied(Maintenance.method.hashKV, {});
    await denied(Maintenance.method.defragment, {});
    await denied(Auth.method.userList, {});
    await denied(Auth.method.roleList, {});
    await denied(Auth.method.userGet, { name: "bob" });
    await denied(Auth.method.roleGet, { role: "bob" });
    await denied(Auth.method.userAdd, { name: "eve", password: "x" });
    await denied(Auth.method.userChangePassword, { name: "ann", password: "x" });
    await denied(Auth.method.userGrantRole, { user: "ann", role: "root" });
    await expect(server.stream(Maintenance.method.snapshot, {}, ann).next()).rejects.toThrow("permission denied");
  });

  test("may look at itself, its roles, and the cluster", async () => {
    expect((await server.call(Auth.method.userGet, { name: "ann" }, ann)).roles).toEqual(["ann"]);
    expect((await server.call(Auth.method.roleGet, { role: "ann" }, ann)).perm).toHaveLength(3);
    expect(await server.errorOf(Cluster.method.memberList, {}, ann)).toBe(NO_ERROR);
    expect(await server.errorOf(Maintenance.method.status, {}, ann)).toBe(NO_ERROR);
    expect(await server.errorOf(Maintenance.method.alarm, { action: AlarmRequest_AlarmAction.GET }, ann)).toBe(
      NO_ERROR,
    );
  });

  test("decides on leases by the keys that are attached", async () => {
    const { ID } = await server.call(Lease.method.leaseGrant, { TTL: 100n }, root);
    expect(await server.errorOf(Lease.method.leaseLeases, {}, ann)).toBe(NO_ERROR);
    await server.call(KV.method.put, { key: utf8("d"), lease: ID }, root);
    expect(await server.errorOf(KV.method.put, { key: utf8("a"), lease: ID }, ann)).toBe(DENIED);
    expect(await server.errorOf(Lease.method.leaseRevoke, { ID }, ann)).toBe(DENIED);
    expect(await server.errorOf(Lease.method.leaseTimeToLive, { ID }, ann)).toBe(NO_ERROR);
    expect(await server.errorOf(Lease.method.leaseTimeToLive, { ID, keys: true }, ann)).toBe(DENIED);
    expect(await server.errorOf(Lease.method.leaseLeases, {}, ann)).toBe(DENIED);
    const renewals = server.stream(Lease.method.leaseKeepAlive, undefined, ann);
    renewals.send({ ID });
    await expect(renewals.next()).rejects.toThrow("permission denied");
    const bob = await logIn(server, "bob");
    const own = server.stream(Lease.method.leaseKeepAlive, undefined, bob);
    own.send({ ID });
    expect((await own.next())!.TTL).toBe(100n);
    expect((await server.call(Lease.method.leaseTimeToLive, { ID, keys: true }, bob)).keys.map(utf8Text)).toEqual([
      "d",
    ]);
    expect(await server.errorOf(Lease.method.leaseRevoke, { ID }, bob)).toBe(NO_ERROR);
  });

  test("finds no way around a role through services that are built on others", async () => {
    expect(await server.errorOf(Lock.method.lock, { name: utf8("d") }, ann)).toContain("permission denied");
    expect(await server.errorOf(Lock.method.lock, { name: utf8("d") })).toContain("user name is empty");
    expect(await server.errorOf(Election.method.leader, { name: utf8("d") }, ann)).toContain("permission denied");
    const watch = server.stream(BrowserWatch.method.watch, { creates: [{ key: utf8("d") }] }, ann);
    expect(await watch.next()).toMatchObject({
      message: {
        value: {
          canceled: true,
          cancelReason: "rpc error: code = PermissionDenied desc = etcdserver: permission denied",
        },
      },
    });
  });
});

describe("a token", () => {
  test("is refused where nobody has it, and is not waited for without end", async () => {
    for (const token of ["", "abc", "abc.1", "a.b.c"]) {
      expect(await server.errorOf(KV.method.range, { key: utf8("a") }, withToken(token))).toBe(INVALID_TOKEN);
    }
    // The token names a log index that this member has not reached yet.
    const later = withToken("abc.99999999999999999999");
    const range = server.startCall(KV.method.range, { key: utf8("a") }, later);
    const watch = server.stream(Watch.method.watch, undefined, later);
    watch.send({ requestUnion: { case: "createRequest", value: { key: utf8("a") } } });
    await server.clock.advance(2000);
    await expect(range.response).rejects.toThrow("etcdserver: invalid auth token");
    expect(await watch.next()).toMatchObject({
      canceled: true,
      cancelReason: "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token",
    });
  });

  test("ends with its user, a new password, access control, and time", async () => {
    await server.call(Auth.method.userChangePassword, { name: "ann", password: "new" }, root);
    expect(await server.errorOf(KV.method.range, { key: utf8("a") }, ann)).toBe(INVALID_TOKEN);
    expect(await server.errorOf(Auth.method.authenticate, { name: "ann", password: "ann" }))
      .toBe("3 etcdserver: authentication failed, invalid user ID or password");
    ann = await logIn(server, "ann", "new");
    expect(await server.errorOf(KV.method.range, { key: utf8("a") }, ann)).toBe(NO_ERROR);
    await server.clock.advance(299_000);
    expect(await server.errorOf(KV.method.range, { key: utf8("a") }, ann)).toBe(NO_ERROR);
    await server.clock.advance(301_000);
    expect(await server.errorOf(KV.method.range, { key: utf8("a") }, ann)).toBe(INVALID_TOKEN);
    root = await logIn(server, "root");
    await server.call(Auth.method.authDisable, {}, root);
    expect(await server.errorOf(KV.method.range, { key: utf8("d") }, withToken("whatever"))).toBe(NO_ERROR);
    await server.call(Auth.method.authEnable, {});
    expect(await server.errorOf(KV.method.range, { key: utf8("a") }, root)).toBe(INVALID_TOKEN);
  });
});

describe("a watch", () => {
  async function watching(key: string, shown: Shown) {
    const watch = server.stream(Watch.method.watch, undefined, shown);
    watch.send({ requestUnion: { case: "createRequest", value: { key: utf8(key) } } });
    expect(await watch.next()).toMatchObject({ created: true, canceled: false });
    return watch;
  }

  const REVOKE_B = { role: "ann", key: utf8("b") };
  const GRANT_B = { name: "ann", perm: permissionOf("r b") };
  const write = (key: string, value: string) =>
    server.call(KV.method.put, { key: utf8(key), value: utf8(value) }, root);

  /** The values of the next `count` events. */
  async function values(watch: Awaited<ReturnType<typeof watching>>, count: number): Promise<string[]> {
    const found: string[] = [];
    while (found.length < count) {
      const response = (await watch.next())!;
      expect(response).toMatchObject({ canceled: false, created: false });
      found.push(...response.events.map(({ kv }) => utf8Text(kv!.value)));
    }
    return found;
  }

  test("is sent nothing after its permission is revoked, however soon, and is cancelled after a minute", async () => {
    const { ID } = await server.call(Lease.method.leaseGrant, { TTL: 100n }, root);
    for (const key of ["a", "b"]) await server.call(KV.method.put, { key: utf8(key), lease: ID }, root);
    const [a, b] = [await watching("a", ann), await watching("b", ann)];
    // Both are in one write to the log, and applied one right after the other.
    const taken = server.startCall(Auth.method.roleRevokePermission, REVOKE_B, root);
    const deleted = server.startCall(Lease.method.leaseRevoke, { ID }, root);
    await server.clock.run(Promise.all([taken.response, deleted.response]));
    expect((await a.next())!.events).toHaveLength(1);
    const sinceMs = server.clock.monotonicMs();
    await server.clock.advance(WATCH_SUSPENSION_MS - 1000);
    await server.call(Auth.method.roleAdd, { name: "unrelated" }, root);
    await server.clock.advance(1000);
    expect(await b.next()).toMatchObject({
      canceled: true,
      cancelReason: "rpc error: code = PermissionDenied desc = etcdserver: permission denied",
      events: [],
    });
    expect(Math.round((server.clock.monotonicMs() - sinceMs) / 1000)).toBe(WATCH_SUSPENSION_MS / 1000);
  });

  test("misses nothing if the permission comes back, and delays no other watcher of its stream", async () => {
    const watch = await watching("a", ann);
    watch.send({ requestUnion: { case: "createRequest", value: { key: utf8("b") } } });
    expect(await watch.next()).toMatchObject({ created: true, watchId: 1n });
    await server.call(Auth.method.roleRevokePermission, REVOKE_B, root);
    await write("b", "b1");
    await write("b", "b2");
    // A response to this would make the client skip b1 and b2 after a reconnect.
    watch.send({ requestUnion: { case: "progressRequest", value: {} } });
    await write("a", "a1");
    expect(await watch.next()).toMatchObject({ watchId: 0n, events: [{ kv: { value: utf8("a1") } }] });
    await server.call(Auth.method.roleGrantPermission, GRANT_B, root);
    expect(await values(watch, 2)).toEqual(["b1", "b2"]);
    await server.clock.advance(WATCH_SUSPENSION_MS);
    await write("b", "b3");
    expect(await watch.next()).toMatchObject({ watchId: 1n, events: [{ kv: { value: utf8("b3") } }] });
  });

  test("is reviewed only after a change that may take a permission from its own user", async () => {
    await watching("a", ann);
    using reviews = spyOn(WatchStream.prototype, "review");
    await server.call(Auth.method.roleGrantPermission, { name: "ann", perm: permissionOf("r z") }, root);
    await server.call(Auth.method.roleDelete, { role: "bob" }, root);
    await server.call(Auth.method.userDelete, { name: "bob" }, root);
    await server.clock.settle();
    expect(reviews).toHaveBeenCalledTimes(0);
    await server.call(Auth.method.roleRevokePermission, REVOKE_B, root);
    await server.clock.settle();
    expect(reviews).toHaveBeenCalledTimes(1);
  });

  test("resumes when authentication is disabled", async () => {
    const watch = await watching("b", ann);
    await server.call(Auth.method.userRevokeRole, { name: "ann", role: "ann" }, root);
    await write("b", "b1");
    await server.call(Auth.method.authDisable, {}, root);
    expect(await values(watch, 1)).toEqual(["b1"]);
  });

  test("continues when its user's password is set to what it is, and must authenticate again after a new one", async () => {
    const [a, d] = [await watching("a", ann), await watching("d", root)];
    await server.call(Auth.method.userChangePassword, { name: "ann", password: "ann" }, root);
    await write("a", "a1");
    expect(await values(a, 1)).toEqual(["a1"]);
    await server.call(Auth.method.userChangePassword, { name: "ann", password: "new" }, root);
    await write("a", "a2");
    await expect(a.next()).rejects.toMatchObject({ code: Code.UNAVAILABLE });
    await write("d", "d1");
    expect(await values(d, 1)).toEqual(["d1"]);
  });

  test("of a user who is deleted and added again is told to authenticate only once it can be created again", async () => {
    const watch = await watching("a", ann);
    let end: unknown;
    await server.call(Auth.method.userDelete, { name: "ann" }, root);
    await server.call(Auth.method.userAdd, { name: "ann", password: "other" }, root);
    await write("a", "a1");
    const ended = watch.next().then((response) => end = response, (error) => end = error);
    await server.clock.settle();
    expect(end).toBeUndefined();
    await server.call(Auth.method.userGrantRole, { user: "ann", role: "ann" }, root);
    expect(await ended).toMatchObject({ code: Code.UNAVAILABLE });
  });

  test("that began while authentication was disabled must authenticate when it is enabled", async () => {
    await server.call(Auth.method.authDisable, {}, root);
    const watch = await watching("a", {});
    await server.call(Auth.method.authEnable, {});
    await expect(watch.next()).rejects.toMatchObject({ code: Code.UNAVAILABLE });
  });

  test("whose stream began with a token while authentication was disabled is refused for that token", async () => {
    await server.call(Auth.method.authDisable, {}, root);
    const watch = server.stream(Watch.method.watch, undefined, ann);
    await server.call(Auth.method.authEnable, {});
    watch.send({ requestUnion: { case: "createRequest", value: { key: utf8("a") } } });
    expect((await watch.next())!.cancelReason).toEndWith("etcdserver: invalid auth token");
  });
});

test("a grant that would leave the old write permission in place is refused", async () => {
  const grant = (text: string, shown = root) =>
    server.errorOf(Auth.method.roleGrantPermission, { name: "bob", perm: permissionOf(text) }, shown);
  // The role already has the key "d", which etcd finds instead of this range.
  expect(await grant("rw d-f")).toBe(NO_ERROR);
  expect(await grant("r d-f")).toMatch(/^9 keelson: the role would keep .* revoke the permission first/);
  expect(await grant("r d-f", ann)).toBe(DENIED);
  expect([await grant("r d"), await grant("rw d-f")]).toEqual([NO_ERROR, NO_ERROR]);
  await server.call(Auth.method.roleRevokePermission, { role: "bob", key: utf8("d"), rangeEnd: utf8("f") }, root);
  expect(await grant("r d-f")).toBe(NO_ERROR);
  expect(await server.errorOf(KV.method.put, { key: utf8("e") }, await logIn(server, "bob"))).toBe(DENIED);
});

test("an expired lease is revoked, whoever may write its keys", async () => {
  const { ID } = await server.call(Lease.method.leaseGrant, { TTL: 5n }, root);
  await server.call(KV.method.put, { key: utf8("d"), lease: ID }, root);
  await server.clock.advance(7000);
  expect((await server.call(KV.method.range, { key: utf8("d") }, root)).count).toBe(0n);
});

test("a member that starts again enforces what its data directory says", async () => {
  const again = await server.restart();
  expect(await again.errorOf(KV.method.range, { key: utf8("a") })).toBe(EMPTY_USER);
  expect(await again.errorOf(KV.method.range, { key: utf8("a") }, ann)).toBe("no error");
  expect(await again.errorOf(KV.method.range, { key: utf8("a") }, await logIn(again, "ann"))).toBe(NO_ERROR);
  await again.stop();
});

test("permissions that are granted later count at once", async () => {
  const bob = await logIn(server, "bob");
  expect(await server.errorOf(KV.method.range, { key: utf8("a") }, bob)).toBe(DENIED);
  await server.call(Auth.method.roleGrantPermission, { name: "bob", perm: permissionOf("r a-c") }, root);
  expect(await server.errorOf(KV.method.range, { key: utf8("a"), rangeEnd: utf8("c") }, bob)).toBe(NO_ERROR);
});
