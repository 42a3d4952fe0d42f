/** Tests callers that are identified by an OIDC token or a client certificate. */
import { afterEach, expect, test } from "bun:test";
import { utf8 } from "../../src/base/bytes.ts";
import { Auth } from "../../src/gen/etcdserverpb/auth_pb.ts";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../src/gen/etcdserverpb/lease_pb.ts";
import { Maintenance } from "../../src/gen/etcdserverpb/maintenance_pb.ts";
import { Watch } from "../../src/gen/etcdserverpb/watch_pb.ts";
import { Election } from "../../src/gen/v3electionpb/election_pb.ts";
import { CANCELED, metadataFromPairs } from "../../src/transport/rpc/call/mod.ts";
import { Inspect } from "../../src/gen/keelson/v1/inspect_pb.ts";
import { Namespaces } from "../../src/gen/keelson/v1/namespace_pb.ts";
import type { Person, ProviderTokens } from "../../src/io/tokens.ts";
import type { MemberOptions } from "../../src/member/mod.ts";
import { TestMember } from "../harness/member.ts";
import { RecordingLog } from "../harness/recording_log.ts";
import { SimulatedClock } from "../harness/simulated_clock.ts";
import { enableAccess, logIn, withToken } from "../harness/users.ts";
import { WATCH_SUSPENSION_MS } from "../../src/member/facade/watch_rights.ts";

const DENIED = "7 etcdserver: permission denied";
const INVALID_TOKEN = "16 etcdserver: invalid auth token";

let server: TestMember;
afterEach(() => server.stop());

/** Starts a member with one user for a person, and one for a group. */
async function start(member: Partial<MemberOptions>): Promise<void> {
  server = await TestMember.start({ clock, member });
  await enableAccess(server, { "oidc:ann": ["rw a"], "oidc-group:readers": ["r a-c"] });
}

const clock = new SimulatedClock();

/** A provider whose tokens are "x.NAME.GROUPS"; each is verified at the first use. */
function provider(lifeMs = 60_000): ProviderTokens {
  const known = new Map<string, Person>();
  return {
    known: (token) => known.get(token),
    verify: (token) => {
      const [head, name, groups] = token.split(".");
      if (head !== "x") return Promise.resolve(undefined);
      const usernames = [`oidc:${name}`, ...groups.split(" ").map((group) => `oidc-group:${group}`)];
      known.set(token, { usernames, untilMs: clock.wallMs() + lifeMs });
      return Promise.resolve(known.get(token));
    },
  };
}

const A = { key: utf8("a") };
const B = { key: utf8("b") };

test("a person of the provider has the rights of the user of that name, else of their group's", async () => {
  await start({ providerTokens: provider() });
  const ann = withToken("x.ann.readers");
  expect(await server.errorOf(KV.method.put, A, ann)).toBe("no error");
  expect(await server.errorOf(KV.method.range, B, ann)).toBe(DENIED);
  const bob = withToken("x.bob.none readers");
  expect(await server.errorOf(KV.method.range, B, bob)).toBe("no error");
  expect(await server.errorOf(KV.method.put, B, bob)).toBe(DENIED);
  expect(await server.errorOf(KV.method.range, B, withToken("y.bob.readers"))).toBe(INVALID_TOKEN);
  // Simple tokens are still accepted too.
  expect(await server.errorOf(KV.method.put, A, await logIn(server, "oidc:ann"))).toBe("no error");
  await clock.advance(60_000);
  expect(await server.errorOf(KV.method.range, B, bob)).toBe(INVALID_TOKEN);
});

test("whoever is no user here may do nothing, and the log says which user is missing", async () => {
  const log = new RecordingLog();
  await start({ providerTokens: provider(2 * WATCH_SUSPENSION_MS), log });
  const eve = withToken("x.eve.others");
  for (let i = 0; i < 3; i++) expect(await server.errorOf(KV.method.range, A, eve)).toBe(DENIED);
  expect(await server.errorOf(Maintenance.method.status, {}, eve)).toBe(DENIED);
  expect(await server.errorOf(Auth.method.userList, {}, eve)).toBe(DENIED);
  const told = log.with("no matching user exists");
  expect(told.map(({ fields }) => fields)).toEqual([{ users: ["oidc:eve", "oidc-group:others"] }]);

  // Permissions follow changes of the user, even for tokens that are already verified.
  const root = await logIn(server, "root");
  await server.call(Auth.method.userAdd, { name: "oidc:eve", options: { noPassword: true } }, root);
  await server.call(Auth.method.userGrantRole, { user: "oidc:eve", role: "oidc-group:readers" }, root);
  expect(await server.errorOf(KV.method.range, A, eve)).toBe("no error");
  const watch = server.stream(Watch.method.watch, undefined, eve);
  watch.send({ requestUnion: { case: "createRequest", value: A } });
  expect(await watch.next()).toMatchObject({ created: true });
  await server.call(Auth.method.userDelete, { name: "oidc:eve" }, root);
  expect(await server.errorOf(KV.method.range, A, eve)).toBe(DENIED);
  await server.clock.advance(WATCH_SUSPENSION_MS);
  expect(await watch.next()).toMatchObject({ canceled: true });
});

test("a certificate is a user's, a token comes before it", async () => {
  const certificateUser = (certificate: Uint8Array) => new TextDecoder().decode(certificate) || undefined;
  await start({ providerTokens: provider(), certificateUser });
  const certificate = utf8("oidc-group:readers");
  expect(await server.errorOf(KV.method.range, B, { certificate })).toBe("no error");
  expect(await server.errorOf(KV.method.put, B, { certificate })).toBe(DENIED);
  expect(await server.errorOf(KV.method.range, B, { ...withToken("x.ann."), certificate })).toBe(DENIED);
  expect(await server.errorOf(KV.method.range, B, { certificate: utf8("nobody") })).toBe(DENIED);
  // A certificate without a common name identifies no user.
  const nameless = { certificate: new Uint8Array(0) };
  expect(await server.errorOf(Maintenance.method.status, {}, nameless)).toBe("3 etcdserver: user name is empty");
});

test("the certificate of a gateway in front of this server says nothing of its clients, as for etcd", async () => {
  await start({ certificateUser: (certificate) => new TextDecoder().decode(certificate) });
  const certificate = utf8("oidc:ann");
  const metadata = metadataFromPairs([["grpcgateway-accept", "*/*"]]);
  expect(await server.errorOf(KV.method.range, A, { certificate })).toBe("no error");
  expect(await server.errorOf(KV.method.range, A, { certificate, metadata })).toBe("3 etcdserver: user name is empty");
});

test("somebody of several groups may do what any of them may, one request on behalf of one group", async () => {
  const lines: string[] = [];
  const audit = { takesCalls: true, write: (fields: string) => void lines.push(fields) };
  server = await TestMember.start({ clock, member: { providerTokens: provider() }, audit });
  await enableAccess(server, { "oidc-group:a": ["rw a"], "oidc-group:b": ["rw b-d"], "oidc-group:root": [] });
  const C = { key: utf8("c") };
  const putOf = ({ key }: typeof A) => ({ request: { case: "requestPut" as const, value: { key } } });
  const readOf = ({ key }: typeof A) => ({ request: { case: "requestRange" as const, value: { key } } });
  const bob = withToken("x.bob.a b");

  for (const key of [A, B]) {
    expect(await server.errorOf(KV.method.put, key, bob)).toBe("no error");
    expect(await server.errorOf(KV.method.range, key, bob)).toBe("no error");
    expect(await server.errorOf(KV.method.deleteRange, key, bob)).toBe("no error");
    const watch = server.stream(Watch.method.watch, undefined, bob);
    watch.send({ requestUnion: { case: "createRequest", value: key } });
    expect(await watch.next()).toMatchObject({ created: true, canceled: false });
  }
  const users = lines.filter((line) => line.includes("KV/Put")).map((line) => /"user":"([^"]*)"/.exec(line)![1]);
  expect(users).toEqual(["oidc-group:a", "oidc-group:b"]);

  expect(await server.errorOf(KV.method.txn, { success: [putOf(B), putOf(C)] }, bob)).toBe("no error");
  expect(await server.errorOf(KV.method.txn, { success: [readOf(B), readOf(C)] }, bob)).toBe("no error");
  expect(await server.errorOf(KV.method.txn, { success: [putOf(A), putOf(B)] }, bob)).toBe(DENIED);
  expect(await server.errorOf(KV.method.txn, { success: [readOf(A), readOf(B)] }, bob)).toBe(DENIED);
  expect(await server.errorOf(KV.method.range, { key: utf8("a"), rangeEnd: utf8("c") }, bob)).toBe(DENIED);
  expect(await server.errorOf(KV.method.put, { key: utf8("x") }, bob)).toBe(DENIED);

  // A group can grant the root role too.
  const root = await logIn(server, "root");
  await server.call(Auth.method.userGrantRole, { user: "oidc-group:root", role: "root" }, root);
  const eve = withToken("x.eve.a root");
  expect(await server.errorOf(Auth.method.userList, {}, eve)).toBe("no error");
  expect(await server.errorOf(Auth.method.userList, {}, bob)).toBe(DENIED);
  expect(await server.errorOf(KV.method.compact, { revision: 2n }, eve)).toBe("no error");
});

test("usage is shown, and a lease is charged, by all groups of a caller", async () => {
  server = await TestMember.start({ clock, member: { providerTokens: provider() } });
  await server.call(Namespaces.method.create, { name: utf8("teams"), prefix: utf8("/"), each: true });
  await enableAccess(server, { "oidc-group:staff": ["r /docs/-/docs0"], "oidc-group:red": ["rw /red/-/red0"] });
  const bob = withToken("x.bob.staff red");
  await server.call(Lease.method.leaseGrant, { TTL: 60n }, bob);
  const { tenants } = await server.call(Namespaces.method.usage, {}, bob);
  expect(tenants.map(({ prefix, usage }) => [prefix, usage!.leases])).toEqual([[utf8("/docs/"), 0n], [
    utf8("/red/"),
    1n,
  ]]);
});

test("a team's leases count neither for another team nor for the folder of a group that everyone is in", async () => {
  server = await TestMember.start({ clock, member: { providerTokens: provider() } });
  await server.call(Namespaces.method.create, {
    name: utf8("teams"),
    prefix: utf8("/"),
    each: true,
    limits: { leases: 1n },
  });
  const groups = ["all", "blue", "red"].map((name) => [`oidc-group:${name}`, [`rw /${name}/-/${name}0`]]);
  await enableAccess(server, Object.fromEntries(groups));
  const grantFor = (groups: string) =>
    server.errorOf(Lease.method.leaseGrant, { TTL: 60n }, withToken(`x.someone.${groups}`));
  expect([await grantFor("all red"), await grantFor("red all")]).toEqual(["no error", "no error"]);
  expect(await grantFor("all red")).toContain('who may write "/all/", "/red/" is limited to 2 leases');
  expect([await grantFor("all blue"), await grantFor("all")]).toEqual(["no error", "no error"]);
});

test("WhoAmI has the roles of all groups, and the caller may read each", async () => {
  server = await TestMember.start({ clock, member: { providerTokens: provider() } });
  await enableAccess(server, { "oidc-group:a": ["r a"], "oidc-group:b": ["r b"] });
  const bob = withToken("x.bob.a b");
  const { roles } = await server.call(Inspect.method.whoAmI, {}, bob);
  expect(roles).toEqual(["oidc-group:a", "oidc-group:b"]);
  for (const role of roles) await server.call(Auth.method.roleGet, { role }, bob);
});

test("callers are one client only if all their groups are the same", async () => {
  server = await TestMember.start({ clock, member: { providerTokens: provider() }, limits: { clientRequestsMax: 20 } });
  await enableAccess(server, { "oidc-group:all": ["r a"], "oidc-group:blue": [], "oidc-group:red": [] });
  const read = (token: string) => server.errorOf(KV.method.range, A, withToken(token));
  let error;
  do error = await read("x.bob.all red"); while (error === "no error");
  expect([error, await read("x.eve.all red")]).toEqual(Array(2).fill(expect.stringContaining("rate limit")));
  expect(await read("x.ann.all blue")).toBe("no error");
});

test("somebody of several groups keeps every watcher that one of them permits, whatever else changes", async () => {
  server = await TestMember.start({ clock, member: { providerTokens: provider(2 * WATCH_SUSPENSION_MS) } });
  await enableAccess(server, { "oidc-group:a": ["r a"], "oidc-group:b": ["r b"] });
  const root = await logIn(server, "root");
  const watch = server.stream(Watch.method.watch, undefined, withToken("x.bob.a b"));
  for (const value of [A, B]) {
    watch.send({ requestUnion: { case: "createRequest", value } });
    expect(await watch.next()).toMatchObject({ created: true, canceled: false });
  }
  await server.call(Auth.method.roleAdd, { name: "new" }, root);
  await server.call(KV.method.put, A, root);
  expect(await watch.next()).toMatchObject({ watchId: 0n, canceled: false, events: [{ kv: A }] });
  await server.call(Auth.method.userRevokeRole, { name: "oidc-group:a", role: "oidc-group:a" }, root);
  await server.clock.advance(WATCH_SUSPENSION_MS);
  expect(await watch.next()).toMatchObject({ watchId: 0n, canceled: true });
  await server.call(KV.method.put, B, root);
  expect(await watch.next()).toMatchObject({ watchId: 1n, events: [{ kv: B }] });
});

test("a lease belongs to the group whose keys are attached to it", async () => {
  await start({ providerTokens: provider() });
  const root = await logIn(server, "root");
  const { ID } = await server.call(Lease.method.leaseGrant, { TTL: 60n }, root);
  await server.call(Auth.method.userAdd, { name: "oidc-group:writers", options: { noPassword: true } }, root);
  await server.call(Auth.method.userGrantRole, { user: "oidc-group:writers", role: "oidc:ann" }, root);
  const bob = withToken("x.bob.readers writers");
  expect(await server.errorOf(KV.method.put, { ...A, lease: ID }, bob)).toBe("no error");
  expect(await server.errorOf(Lease.method.leaseTimeToLive, { ID, keys: true }, bob)).toBe("no error");
  expect(await server.errorOf(Lease.method.leaseRevoke, { ID }, withToken("x.bob.readers"))).toBe(DENIED);
  expect(await server.errorOf(Lease.method.leaseRevoke, { ID }, bob)).toBe("no error");
});

async function watchOf(shown: ReturnType<typeof withToken>, value = A) {
  const watch = server.stream(Watch.method.watch, undefined, shown);
  watch.send({ requestUnion: { case: "createRequest", value } });
  expect(await watch.next()).toMatchObject({ created: true, canceled: false });
  return watch;
}

test("a watch follows its person when a user of that name is added or deleted", async () => {
  await start({ providerTokens: provider(2 * WATCH_SUSPENSION_MS) });
  const root = await logIn(server, "root");
  const [eve, bob] = [await watchOf(withToken("x.eve.readers")), await watchOf(withToken("x.bob.readers"))];
  const ann = await watchOf(withToken("x.ann.readers"));
  await server.call(Auth.method.userAdd, { name: "oidc:eve", options: { noPassword: true } }, root);
  await server.call(Auth.method.userDelete, { name: "oidc:ann" }, root);
  await server.call(KV.method.put, A, root);
  for (const watch of [bob, ann]) expect(await watch.next()).toMatchObject({ events: [{ kv: A }] });
  await clock.advance(WATCH_SUSPENSION_MS);
  expect(await eve.next()).toMatchObject({ canceled: true, events: [] });
});

test("the observer of an election learns why it loses its permission", async () => {
  server = await TestMember.start({ clock, member: { providerTokens: provider(2 * WATCH_SUSPENSION_MS) } });
  await enableAccess(server, { "oidc-group:staff": ["r e/-e0"] });
  const observer = server.stream(Election.method.observe, { name: utf8("e") }, withToken("x.bob.staff"));
  await clock.settle();
  const blocked = { name: "oidc:bob", options: { noPassword: true } };
  await server.call(Auth.method.userAdd, blocked, await logIn(server, "root"));
  await clock.advance(WATCH_SUSPENSION_MS);
  await expect(observer.next()).rejects.toThrow("permission denied");
});

test("the audit log names the person behind a group", async () => {
  const lines: string[] = [];
  const audit = { takesCalls: true, write: (fields: string) => void lines.push(fields) };
  server = await TestMember.start({ clock, member: { providerTokens: provider() }, audit });
  await enableAccess(server, { "oidc-group:a": ["rw a"] });
  expect(lines.join()).not.toContain('"person"');
  await server.call(KV.method.deleteRange, A, withToken("x.bob.a"));
  expect(JSON.parse(`{${lines.at(-1)}}`)).toMatchObject({ user: "oidc-group:a", person: "oidc:bob" });
  expect(await server.errorOf(KV.method.deleteRange, A, withToken("x.eve.others"))).toBe(DENIED);
  expect(JSON.parse(`{${lines.at(-1)}}`)).toMatchObject({ user: "", person: "oidc:eve" });
});

test("on one connection, each call counts for its own user, and a login for none", async () => {
  server = await TestMember.start({ clock, member: { providerTokens: provider() }, limits: { clientCallsMax: 3 } });
  await enableAccess(server, { "oidc:ann": ["r a"], "oidc:bob": ["r a"] });
  const read = (name: string) => server.errorOf(KV.method.range, A, withToken(`x.${name}.`));
  const watches = [];
  for (let i = 0; i < 3; i++) watches.push(await watchOf(withToken("x.ann.")));
  for (let i = 0; i < 5; i++) {
    await logIn(server, "root");
    expect([await read("ann"), await read("bob")]).toEqual([expect.stringContaining("--max-client-calls"), "no error"]);
    expect(await server.errorOf(KV.method.put, A, withToken("x.bob."))).toBe(DENIED);
  }
  watches[0].call.cancel(CANCELED);
  expect(await read("ann")).toBe("no error");
});
