/** A member with access settings, while authentication is disabled. */
import { afterEach, expect, test } from "bun:test";
import { latin1, utf8 } from "../../src/base/bytes.ts";
import { summaryOf } from "../../src/cluster/membership/mod.ts";
import { Auth } from "../../src/gen/etcdserverpb/auth_pb.ts";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { Maintenance } from "../../src/gen/etcdserverpb/maintenance_pb.ts";
import { Watch } from "../../src/gen/etcdserverpb/watch_pb.ts";
import { SETUP_TOKEN_TTL_MS } from "../../src/member/tokens/setup_tokens.ts";
import type { Protection } from "../../src/member/mod.ts";
import { TestMember } from "../harness/member.ts";
import { disableElsewhere, enableAccess, logIn, withToken } from "../harness/users.ts";

const NO_USER = "3 etcdserver: user name is empty";
const KEY = { key: utf8("a") };
const ROOT = { certificate: utf8("root") };
const ANN = { certificate: utf8("ann") };
const LOCAL = { peer: "127.0.0.1:4000" };

let server: TestMember;
afterEach(() => server.stop());

async function start(protection: Partial<Protection> = {}, scheme = "http"): Promise<void> {
  const settings = ["--auth-users-file"];
  server = await TestMember.start({
    member: {
      clientUrls: [`${scheme}://localhost:2379`],
      certificateUser: latin1,
      protection: { settings, ...protection },
    },
  });
}

test("only root's certificate reads and writes", async () => {
  await start();
  for (const shown of [{}, LOCAL, ANN, withToken("any text")]) {
    expect(await server.errorOf(KV.method.put, KEY, shown)).toBe(NO_USER);
    expect(await server.errorOf(KV.method.range, KEY, shown)).toBe(NO_USER);
    expect(await server.errorOf(Maintenance.method.defragment, {}, shown)).toBe(NO_USER);
  }
  expect(await server.errorOf(KV.method.put, KEY, ROOT)).toBe("no error");
  expect(server.member.conditions).toMatchObject([{ code: "LOGINS_DISABLED", severity: "problem" }]);
});

test.each([[true, false], [false, true]])(
  "if root's certificate is admitted (%j), `status` says that puts fail: %j",
  async (admitsRootCertificate, failsPuts) => {
    await start({ admitsRootCertificate });
    const { id, conditions } = server.member;
    const sizes = { commitIndex: 1, appliedIndex: 1, dataSize: 1, quotaSize: 0, tookMs: 1 };
    const response = { leader: id, version: "3.7.5", ...sizes };
    const summary = summaryOf({ members: [{ id, name: "a", isLearner: false, problem: "", response, conditions }] });
    expect(summary).toMatchObject({ failsPuts, state: failsPuts ? "unhealthy" : "degraded" });
  },
);

test.each(["127.0.0.1:4000", "[::1]:4000", "@", "10.0.0.1:4000"])("the address %s proves nothing", async (peer) => {
  await start();
  for (const shown of [{ peer }, { ...ANN, peer }]) {
    expect(await server.errorOf(Auth.method.userAdd, { name: "root", password: "mine" }, shown)).toBe(NO_USER);
    expect(await server.errorOf(Auth.method.authEnable, {}, shown)).toBe(NO_USER);
  }
  expect(server.member.conditions[0].remedy).toContain("restarted with a password in ETCD_ROOT_PASSWORD");
});

test("the root password of the settings sets up a cluster with keys, but only while root has none", async () => {
  await start({ rootPassword: "setting" });
  await server.call(KV.method.put, KEY, ROOT);
  const name = "root";
  const errorOfLogin = (password: string) => server.errorOf(Auth.method.authenticate, { name, password });
  for (const password of ["", "wrong"]) expect(await errorOfLogin(password)).toContain("is not enabled");
  const first = await logIn(server, name, "setting");
  expect(await server.errorOf(KV.method.range, KEY, first)).toBe(NO_USER);
  await server.call(Auth.method.userAdd, { name, password: "own" }, first);
  expect(await server.errorOf(Auth.method.userList, {}, first)).toBe(NO_USER);
  expect(await errorOfLogin("setting")).toContain("is not enabled");
  const second = await logIn(server, name, "own");
  await server.call(Auth.method.userGrantRole, { user: name, role: "root" }, second);
  await server.call(Auth.method.authEnable, {}, second);
  await server.call(KV.method.range, KEY, await logIn(server, name, "own"));
});

test("the root password of the settings is no login once authentication is enabled", async () => {
  await start({ rootPassword: "setting" });
  await server.call(Auth.method.userAdd, { name: "root", options: { noPassword: true } }, ROOT);
  const root = await logIn(server, "root", "setting");
  await server.call(Auth.method.userGrantRole, { user: "root", role: "root" }, root);
  await server.call(Auth.method.authEnable, {}, root);
  expect(await server.errorOf(Auth.method.userList, {}, root)).toContain("invalid auth token");
  expect(await server.errorOf(Auth.method.authenticate, { name: "root", password: "setting" })).toContain("failed");
});

test("root's password lets a caller on the network enable authentication, and nothing else does", async () => {
  await start();
  for (const name of ["root", "ann"]) await server.call(Auth.method.userAdd, { name, password: "secret" }, ROOT);
  for (const [name, password] of [["root", "wrong"], ["root", ""], ["ann", "secret"]]) {
    expect(await server.errorOf(Auth.method.authenticate, { name, password })).toContain("is not enabled");
  }
  const root = await logIn(server, "root", "secret");
  expect(await server.errorOf(KV.method.put, KEY, root)).toBe(NO_USER);
  await server.call(Maintenance.method.status, {}, root);
  await server.call(Auth.method.userGrantRole, { user: "root", role: "root" }, root);
  await server.call(Auth.method.authEnable, {}, root);
  expect(await server.errorOf(Auth.method.userList, {}, root)).toContain("invalid auth token");
  await server.call(KV.method.put, KEY, await logIn(server, "root", "secret"));
});

test("root's setup token ends with its lifetime or its password, and cannot be extended", async () => {
  await start();
  const name = "root";
  await server.call(Auth.method.userAdd, { name, password: "secret" }, ROOT);
  const { token } = await server.call(Auth.method.authenticate, { name, password: "secret" });
  await server.clock.advance(SETUP_TOKEN_TTL_MS + 1);
  for (const shown of [token, token.replace("-", "-9")]) {
    expect(await server.errorOf(Auth.method.userList, {}, withToken(shown))).toBe(NO_USER);
  }
  const root = await logIn(server, name, "secret");
  await server.call(Auth.method.userChangePassword, { name, password: "new" }, root);
  expect(await server.errorOf(Auth.method.userList, {}, root)).toBe(NO_USER);
});

test.each([
  ["http", false],
  ["https", true],
])("adopting a secret (%s, %j) opens a member only until authentication is first enabled", async (scheme, serves) => {
  await start({ settings: ["--secret-file"], adoption: { servesEarlierClients: serves } }, scheme);
  expect(await server.errorOf(KV.method.put, KEY)).toBe("no error");
  expect(server.member.conditions).toMatchObject([{ code: "SECRET_UNENFORCED", severity: "warning" }]);
  await enableAccess(server, {});
  expect(server.member.conditions).toEqual([]);
  expect(await server.errorOf(Auth.method.authDisable, {}, ROOT)).toEndWith("restarted without --secret-file");
  await disableElsewhere(server);
  expect(await server.errorOf(KV.method.put, KEY)).toBe(NO_USER);
  expect(await server.errorOf(KV.method.put, KEY, ROOT)).toBe("no error");
  expect(server.member.conditions).toMatchObject([{ code: "LOGINS_DISABLED" }]);
});

test("a member with a secret is closed if no client from before the secret is served", async () => {
  await start({ adoption: { servesEarlierClients: false } }, "https");
  expect(await server.errorOf(KV.method.put, KEY)).toBe(NO_USER);
});

test("`auth disable` is refused, and tells only an administrator why", async () => {
  await start();
  await enableAccess(server, { ann: ["rw a"] }, ROOT);
  expect(await server.errorOf(Auth.method.authDisable, {}, ROOT)).toEndWith("restarted without --auth-users-file");
  expect(await server.errorOf(Auth.method.authDisable, {}, ANN)).toBe("7 etcdserver: permission denied");
});

test("`auth disable` is refused at an address where the member could not start again", async () => {
  server = await TestMember.start({ member: { certificateUser: latin1, isAddressExposed: true } });
  await enableAccess(server, {});
  expect(await server.errorOf(Auth.method.authDisable, {}, ROOT)).toEndWith("with ALLOW_NONE_AUTHENTICATION=yes");
});

test("a user's open stream gains nothing if another member disables authentication", async () => {
  await start();
  await enableAccess(server, { ann: ["rw a"] }, ROOT);
  const stream = server.stream(Watch.method.watch, undefined, ANN);
  await disableElsewhere(server);
  stream.send({ requestUnion: { case: "createRequest", value: { key: utf8("private") } } });
  expect(await stream.next()).toMatchObject({ canceled: true });
});
