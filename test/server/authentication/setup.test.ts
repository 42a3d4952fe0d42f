import { afterAll, expect, spyOn, test } from "bun:test";
import { create, toBinary } from "@bufbuild/protobuf";
import { TaskGroup } from "../../../src/io/tasks.ts";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import { type Environment, makeConfig, parseArguments, Settings } from "../../../src/config/mod.ts";
import { Auth } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import type { Disk } from "../../../src/io/disk.ts";
import type { PasswordHasher } from "../../../src/io/passwords.ts";
import { type Member, USERS_RECORD_ROLE } from "../../../src/member/mod.ts";
import { protectionOf } from "../../../src/server/authentication/protection.ts";
import { AuthenticationSetup } from "../../../src/server/authentication/mod.ts";
import { UsersFile } from "../../../src/server/authentication/users_file.ts";
import { RaftOperation } from "../../../src/transport/wire/mod.ts";
import { SimulatedCluster } from "../../harness/cluster.ts";
import { TestMember } from "../../harness/member.ts";
import { auditOwnChanges } from "../../../src/api/mod.ts";
import type { AuditLog } from "../../../src/io/audit.ts";
import { systemClock } from "../../../src/io/system/mod.ts";
import { MetricsPage } from "../../../src/observability/mod.ts";
import { usersFileMetrics } from "../../../src/server/authentication/mod.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import type { SimulatedClock } from "../../harness/simulated_clock.ts";
import { enableAccess, logIn, permissionOf } from "../../harness/users.ts";

const directory = mkdtempSync(join(tmpdir(), "users-"));
afterAll(() => rmSync(directory, { recursive: true }));

const USERS = `
roles: [{ name: app, permissions: [{ access: readwrite, key: a, range-end: c }, { access: readwrite, key: a }] }]
users: [{ name: ann, password-file: ann, roles: [app] }]`;
const NO_SETTINGS = {
  dataDir: "data",
  secretFile: "",
  isAdoptingSecret: false,
  authUsersFile: "",
  authGuestRole: "",
  authOidcIssuer: "",
};
const SECRET = { secretFile: "secret" };
const PUT = { key: utf8("a") };

/** The fake hashes have bcrypt's form, and a new salt each time. */
let saltCount = 0;
const passwords: PasswordHasher = {
  hash: (password, cost) => Promise.resolve(`$2a$${cost}$${saltCount++}$${password}`),
  verify: (password, hash) => Promise.resolve(hash.split("$")[4] === `${password}`),
};
const startMember = (options: { disk?: TestMember["disk"] } = {}) =>
  TestMember.start({ ...options, member: { passwords } });

function declare(text: string = USERS, password: string = "hers"): { authUsersFile: string } {
  writeFileSync(join(directory, "ann"), password);
  writeFileSync(join(directory, "users.yaml"), text);
  return { authUsersFile: join(directory, "users.yaml") };
}

async function begin(
  server: { member: Member; clock: SimulatedClock; disk: Disk },
  settings: object,
  environment: Environment = {},
  audit?: AuditLog,
) {
  const log = new RecordingLog();
  const config = { ...NO_SETTINGS, ...settings };
  const tasks = new TaskGroup(server.clock);
  const setup = await AuthenticationSetup.open({
    tasks,
    log,
    disk: server.disk,
    environment,
    config,
    audit: audit && auditOwnChanges(audit),
  });
  return { log, setup, tasks, started: setup.start(server.member) };
}

async function run(server: TestMember, settings: object, environment: Environment = {}): Promise<RecordingLog> {
  const { log, started } = await begin(server, settings, environment);
  await server.clock.run(started);
  return log;
}

test("the audit log has what the users file grants and revokes, and a strict one that fails holds both back", async () => {
  const server = await startMember();
  const lines: string[] = [];
  const audit = { takesCalls: true, write: (fields: string) => void lines.push(`{${fields}}`) };
  const take = () =>
    lines.splice(0).map((line) => {
      const { user, proof, code, method, about = {}, keys = [] } = JSON.parse(line);
      expect({ user, proof, code }).toEqual({ user: "", proof: "configuration", code: "OK" });
      return [method.split("/")[2], ...[about, ...keys].flatMap(Object.values)].join(" ");
    });
  const { started } = await begin(server, { ...SECRET, ...declare() }, {}, audit);
  await server.clock.run(started);
  await server.clock.advance(3000);
  expect(take()).toEqual([
    "RoleAdd root",
    "UserAdd root",
    "UserGrantRole root root",
    "RoleAdd app",
    "RoleGrantPermission app READWRITE grant a c",
    "RoleGrantPermission app READWRITE grant a",
    "UserAdd ann",
    "UserGrantRole ann app",
    "AuthEnable",
  ]);

  audit.takesCalls = false;
  declare(
    "roles: [{ name: app, permissions: [{ access: readwrite, key: a }] }]\nusers: [{ name: ann, roles: [root] }]",
  );
  await server.clock.advance(15_000);
  expect(take()).toEqual([]);
  expect(server.member.facade.access.rolesOf("ann")).toEqual(["app"]);

  audit.takesCalls = true;
  await server.clock.advance(15_000);
  expect(take().sort()).toEqual([
    "RoleRevokePermission app revoke a c",
    "UserChangePassword ann REMOVE_PASSWORD",
    "UserGrantRole ann root",
    "UserRevokeRole ann app",
  ]);
});

test("a new cluster with a secret is closed, and root can get a password later", async () => {
  const server = await startMember();
  await run(server, SECRET);
  expect(await server.errorOf(KV.method.put, PUT)).toContain("user name is empty");
  expect(await server.errorOf(Auth.method.authenticate, { name: "root", password: "" })).toContain("failed");
  await run(server, declare("users: [{ name: root, password-file: ann }]"));
  await server.clock.advance(1500);
  await server.call(KV.method.put, PUT, await logIn(server, "root", "hers"));
});

test("after a power failure at any step, the next start completes the setup", async () => {
  const settings = declare();
  const environment = { ETCD_ROOT_PASSWORD: "secret" };
  for (let revision = 1, isComplete = false; !isComplete; revision++) {
    const first = await startMember();
    const { auth } = first.member.keyspace;
    const { tasks, started } = await begin(first, settings, environment);
    started.catch(() => {});
    while (auth.revision < revision && !auth.isEnabled) await first.clock.turn();
    isComplete = auth.isEnabled;
    tasks.stop();
    const second = await startMember({ disk: first.disk.crash({ seed: revision }) });
    await run(second, settings, environment);
    expect(await second.errorOf(KV.method.put, PUT)).toContain("user name is empty");
    await second.call(KV.method.put, PUT, await logIn(second, "ann", "hers"));
    await second.call(Auth.method.userList, {}, await logIn(second, "root", "secret"));
  }
});

test("without a record in the cluster, a member takes over what its peers have applied, and follows them", async () => {
  const cluster = await SimulatedCluster.start(3, { passwords });
  await cluster.ready();
  const start = async (index: number, settings: object) => {
    const { running: member, disk } = cluster.machines[index];
    await cluster.wait(disk.makeDirectory("data/member"));
    const { setup, tasks, started } = await begin({ member, clock: cluster.clock, disk }, { ...SECRET, ...settings });
    await cluster.wait(started);
    await cluster.clock.advance(2500);
    return { setup, tasks };
  };
  (await start(0, declare(USERS.replace("users: [", "users: [{ name: eve, roles: [app] }, ")))).tasks.stop();
  const { facade, keyspace: { auth }, ledgerExchange } = cluster.machines[0].running;
  const applied = ledgerExchange.respond();
  const root = { proof: "none", credential: undefined, identify: () => auth.ownRequester } as const;
  const { userDelete, roleDelete } = Auth.method;
  const user = toBinary(userDelete.input, create(userDelete.input, { name: "ann" }));
  const role = toBinary(roleDelete.input, create(roleDelete.input, { role: USERS_RECORD_ROLE }));
  await cluster.wait(new Promise((settle) => facade.propose(root, RaftOperation.AUTH_USER_DELETE, user, settle)));
  await cluster.wait(new Promise((settle) => facade.propose(root, RaftOperation.AUTH_ROLE_DELETE, role, settle)));

  // The third member is still starting. Then the first responds as 0.11.0 would, from its own ledger.
  const { setup, tasks } = await start(1, declare(USERS.replace("users: [", "users: [{ name: bob }, ")));
  expect([auth.userNames(), setup.isFileFailing]).toEqual([["eve", "root"], true]);
  ledgerExchange.serve(() => JSON.parse(utf8Text(applied.body)));
  await cluster.clock.advance(12_500);
  expect([auth.userNames(), auth.holdersOf("app")]).toEqual([["eve", "root"], ["eve"]]);
  expect(codesOf(setup)).toContain("USERS_FILE_DIFFERS");

  // Both other members now run without a file.
  for (const index of [0, 2]) cluster.machines[index].running.ledgerExchange.serve(() => []);
  await cluster.clock.advance(5000);
  expect([auth.userNames(), auth.holdersOf("app"), setup.isFileFailing]).toEqual([["bob", "eve", "root"], [], false]);
  expect(setup.conditions).toMatchObject([{ code: "GRANTS_MISSING" }]);
  tasks.stop();
  await cluster.stopAll();
});

test("three members that set up at once each wait until it is enabled", async () => {
  const cluster = await SimulatedCluster.start(3, { passwords });
  await cluster.ready();
  const settings = { ...SECRET, ...declare() };
  await cluster.wait(Promise.all(cluster.machines.map(async ({ running: member, disk }) => {
    const { tasks, started } = await begin({ member, clock: cluster.clock, disk }, settings);
    await started;
    tasks.stop();
    const { auth } = member.keyspace;
    expect([auth.isEnabled, auth.userNames(), auth.hasRole("ann", "app")]).toEqual([true, ["ann", "root"], true]);
  })));
  await cluster.stopAll();
});

test.each([
  ["a root password", {}, { ETCD_ROOT_PASSWORD: "secret" }, "https"],
  ["ALLOW_NONE_AUTHENTICATION=no", {}, { ALLOW_NONE_AUTHENTICATION: "no" }, "https"],
  ["a secret that is being adopted", { ...SECRET, isAdoptingSecret: true }, {}, "https"],
  ["a secret while a member advertises cleartext", SECRET, {}, "http"],
])("an existing cluster stays open with %s, and warns", async (_, settings, environment, scheme) => {
  const server = await TestMember.start({ member: { clientUrls: [`${scheme}://localhost:2379`] } });
  await server.call(KV.method.put, PUT);
  expect((await run(server, settings, environment)).with("authentication is disabled")).toHaveLength(1);
  await server.call(KV.method.put, PUT);
});

test("an existing cluster that has adopted a secret is closed, unless an administrator opens it again", async () => {
  const server = await TestMember.start({ member: { clientUrls: ["https://localhost:2379"] } });
  await server.call(KV.method.put, PUT);
  expect((await run(server, SECRET, { ETCD_ROOT_PASSWORD: "root" })).with("on an existing cluster")).toHaveLength(1);
  await server.call(Auth.method.authDisable, {}, await logIn(server, "root"));
  expect((await run(server, SECRET)).with("authentication is disabled")).toHaveLength(1);
  await server.call(KV.method.put, PUT);
});

test.each([
  [{}, { ALLOW_NONE_AUTHENTICATION: "no" }, "forbids a new cluster without authentication"],
  [{}, { ALLOW_NONE_AUTHENTICATION: "false", ETCD_ROOT_PASSWORD: "" }, "forbids a new cluster"],
  [{}, { ETCD_ROOT_PASSWORD: "x", ETCD_ROOT_PASSWORD_FILE: "missing" }, "ETCD_ROOT_PASSWORD_FILE=missing: ENOENT"],
  [{ authUsersFile: "missing" }, {}, "--auth-users-file missing: ENOENT"],
])("a new cluster does not start with %j and %j", async (settings, environment, message) => {
  await expect(run(await startMember(), settings, environment)).rejects.toThrow(message);
});

test.each([
  [{}, { ETCD_ROOT_PASSWORD: "" }, "ETCD_ROOT_PASSWORD is empty"],
  [{}, { ETCD_ROOT_PASSWORD_FILE: "" }, "ETCD_ROOT_PASSWORD_FILE is empty"],
  [{ authGuestRole: "guest" }, { ETCD_ROOT_PASSWORD: "" }, "ETCD_ROOT_PASSWORD is empty"],
  [{}, { ETCD_ROOT_PASSWORD: "", ETCD_ROOT_PASSWORD_FILE: "", ALLOW_NONE_AUTHENTICATION: "yes" }, undefined],
  [{}, { ETCD_ROOT_PASSWORD: "secret", ETCD_ROOT_PASSWORD_FILE: "" }, undefined],
  [SECRET, { ETCD_ROOT_PASSWORD: "" }, undefined],
  [{ authUsersFile: join(directory, "users.yaml") }, { ETCD_ROOT_PASSWORD: "" }, undefined],
])("founding with %j and %j is refused: %j", async (settings, environment, message) => {
  declare("users: [{ name: root, password-file: ann }]");
  const { clock, disk } = await startMember();
  const parts = { tasks: new TaskGroup(clock), log: new RecordingLog(), disk, environment };
  const setup = await AuthenticationSetup.open({ ...parts, config: { ...NO_SETTINGS, ...settings } });
  if (message === undefined) expect(() => setup.checkFounding()).not.toThrow();
  else expect(() => setup.checkFounding()).toThrow(message);
});

test.each([[{}, true], [{ ALLOW_NONE_AUTHENTICATION: "yes" }, false]])(
  "with %j, an address that Keelson chose needs authentication: %j",
  async (environment, isExposed) => {
    const { clock, disk } = await startMember();
    const parts = { tasks: new TaskGroup(clock), log: new RecordingLog(), disk, environment };
    const config = { ...NO_SETTINGS, chosenNetworkUrl: "http://10.0.0.1:2379" };
    expect((await AuthenticationSetup.open({ ...parts, config })).isAddressExposed).toBe(isExposed);
  },
);

test("the file is followed: only differences are written, nothing is deleted, and a broken one changes nothing", async () => {
  const server = await startMember();
  const { auth } = server.member.keyspace;
  const log = await run(server, declare(), { ETCD_ROOT_PASSWORD: "root" });
  const root = await logIn(server, "root");
  await server.call(Auth.method.userAdd, { name: "bob", password: "his" }, root);
  await server.call(Auth.method.roleGrantPermission, { name: "app", perm: permissionOf("r z") }, root);
  const { revision } = auth;
  for (const text of [`${USERS} # again`, "users: ["]) {
    declare(text);
    await server.clock.advance(2500);
  }
  expect(auth.revision).toBe(revision);
  expect(log.with("cannot apply")).toHaveLength(1);
  expect(log.with("does not declare").at(-1)!.fields).toEqual({
    grants: ['role app has access to "z"'],
    commands: ["role revoke-permission app z"],
  });

  declare(USERS.replaceAll("readwrite", "read"), "new");
  await server.clock.advance(2500);
  const ann = await logIn(server, "ann", "new");
  await server.call(KV.method.range, PUT, ann);
  expect(await server.errorOf(KV.method.put, PUT, ann)).toContain("permission denied");
  expect(auth.userNames()).toEqual(["ann", "bob", "root"]);
});

test("status warns of a file that cannot be applied, whole or in part, until it is corrected", async () => {
  const server = await startMember();
  const config = { secretFile: "secret", isAdoptingSecret: false, ...declare() };
  const setup = await AuthenticationSetup.open({
    tasks: new TaskGroup(server.clock),
    log: new RecordingLog(),
    disk: server.disk,
    environment: {},
    config: { ...NO_SETTINGS, ...config },
  });
  const starting = setup.start(server.member);
  await server.clock.advance(2500);
  await starting;
  const shown = [];
  for (const text of ["users: [", USERS, USERS.replace("roles: [app]", "roles: [unknown]"), USERS]) {
    declare(text);
    await server.clock.advance(12_500);
    const page = await new MetricsPage(systemClock, () => usersFileMetrics(setup.isFileFailing)).read();
    shown.push(Buffer.from(page).includes("\nkeelson_auth_users_file_failing 1\n"));
  }
  expect(shown).toEqual([true, false, true, false]);
});

test("an edit hashes only a password that has changed, in the file or in the cluster", async () => {
  const server = await startMember();
  const text = "users: [{ name: ann, password-file: ann }, { name: bob, password-file: bob }]";
  writeFileSync(join(directory, "bob"), "his");
  await run(server, declare(text));
  await server.clock.advance(2500);
  using verified = spyOn(passwords, "verify");
  declare(text, "new");
  await server.clock.advance(2500);
  expect(verified.mock.calls.map(([password]) => password)).toEqual([utf8("new")]);

  await server.call(Auth.method.userChangePassword, { name: "bob", password: "other" });
  declare(`${text} # again`, "new");
  await server.clock.advance(2500);
  expect(await passwords.verify(utf8("his"), Buffer.from(server.member.keyspace.auth.user("bob")!.password).toString()))
    .toBe(true);
});

test("a large file is parsed on another thread and read in steps, with the same results and errors", async () => {
  const text = `users:\n${
    Array.from({ length: 300 }, (_, i) => `  - { name: user-${i}, password-file: ann }\n`).join("")
  }`;
  const path = declare(`${text}roles: [{ name: app, permissions: [{ access: read, prefix: a }] }]`).authUsersFile;
  const file = new UsersFile(path);
  let pauseCount = 0;
  const read = () => file.readInSteps(async () => void pauseCount++);
  const declared = await read();
  expect([declared, pauseCount]).toEqual([new UsersFile(path).read(), 2]);
  expect(await read()).toBe(declared);
  declare(`${text}  - { name: user-7 }`);
  await expect(read()).rejects.toThrow(`--auth-users-file ${path}: line 302: users[300]: is declared twice`);
}, 30_000);

test("a slow pass does not add a user again who was removed from the file and deleted meanwhile", async () => {
  const server = await startMember();
  const { auth } = server.member.keyspace;
  const ann = "{ name: ann, password-file: ann }";
  const hashing = Promise.withResolvers<string>();
  await server.call(Auth.method.userAdd, { name: "bob", options: { noPassword: true } });
  using _ = spyOn(passwords, "hash").mockReturnValueOnce(hashing.promise);
  await run(server, declare(`users: [${ann}, { name: bob }]`));
  await server.clock.advance(2500);
  declare(`users: [${ann}]`);
  await server.clock.advance(2500);
  await server.call(Auth.method.userDelete, { name: "bob" });
  hashing.resolve("$2a$10$0$outdated");
  await server.clock.advance(2500);
  expect(auth.userNames()).toEqual(["ann"]);
});

test("an edit comes before the passwords that a new member has yet to check", async () => {
  const server = await startMember();
  const hashing = Promise.withResolvers<string>();
  const [ann, bob, eve] = ["ann", "bob", "eve"].map((name) => `{ name: ${name}, password-file: ann }`);
  using _ = spyOn(passwords, "hash").mockReturnValueOnce(hashing.promise);
  const log = await run(server, declare(`users: [${ann}, ${bob}]`));
  await server.clock.advance(2500);
  declare(`users: [${ann}, ${bob}, ${eve}]`);
  await server.clock.advance(2500);
  hashing.resolve("$2a$10$0$outdated");
  await server.clock.advance(2500);
  expect(log.with("provisioned").at(-1)!.fields).toEqual({
    changes: ["eve", "ann", "bob"].map((name) => `added user ${name}`),
  });
});

const codesOf = ({ conditions }: AuthenticationSetup) => conditions.map(({ code }) => code);
const tenantWith = (prefix: string, roles: string) =>
  `roles: [{ name: red, permissions: [{ access: readwrite, prefix: "${prefix}" }] }]
users: [{ name: root, password-file: ann }, { name: ann, roles: [${roles}] }]`;

test("a doubtful prefix is reported, and a grant made by hand until it is revoked, also after a restart", async () => {
  const server = await startMember();
  const settings = declare(tenantWith("/red/", "red"));
  const first = await begin(server, settings);
  await server.clock.run(first.started);
  const render = async (text: string, password?: string) => {
    declare(text, password);
    await server.clock.advance(12_500);
    return codesOf(first.setup);
  };
  expect(await render(tenantWith("/red/", "red"))).toEqual([]);
  expect(await render(tenantWith("/", "red"))).toEqual(["USERS_FILE_REFUSED"]);
  expect(await render(tenantWith("/", "red, root"))).toEqual(["USERS_FILE_REFUSED"]);
  expect(first.log.with("doubtful new prefixes")).toHaveLength(1);
  expect(await render(tenantWith("/red/", "red"))).toEqual([]);
  const root = await logIn(server, "root", "hers");
  const zero = Uint8Array.of(0);
  await server.call(Auth.method.roleGrantPermission, { name: "red", perm: { key: zero, rangeEnd: zero } }, root);
  await server.call(Auth.method.userGrantRole, { user: "ann", role: "root" }, root);
  // Neither a half-saved file nor an empty password file hides the grants.
  expect(await render(tenantWith("/red/", "red").slice(0, 60))).toEqual(["GRANTS_UNDECLARED"]);
  expect(await render(tenantWith("/red/", "red"), "")).toEqual(["GRANTS_UNDECLARED"]);
  expect(first.setup.isFileFailing).toBe(true);
  first.tasks.stop();

  const { setup, started } = await begin(server, declare(tenantWith("/red/", "red")));
  await server.clock.run(started);
  await server.clock.advance(1);
  expect(setup.conditions).toMatchObject([{
    text: expect.stringContaining("role red has access to all keys, user ann has role root"),
    remedy: expect.stringContaining("`role revoke-permission --from-key red ''`, `user revoke-role ann root`"),
  }]);
  await server.call(Auth.method.roleRevokePermission, { role: "red", key: zero, rangeEnd: zero }, root);
  await server.call(Auth.method.userRevokeRole, { name: "ann", role: "root" }, root);
  await server.clock.advance(1500);
  expect(setup.conditions).toEqual([]);
});

test("each undeclared range has a command for a shell, and a condition names only the first few", async () => {
  const server = await startMember();
  await server.call(Auth.method.roleAdd, { name: "app" });
  for (const [key, end] of [["-a", ""], ["b c", "b d"], ["c", "x"], ["d", "\0"], ["e'\n", ""], ["f", ""]]) {
    await server.call(Auth.method.roleGrantPermission, { name: "app", perm: { key: utf8(key), rangeEnd: utf8(end) } });
  }
  const { setup, log, started } = await begin(server, { ...SECRET, ...declare("roles: [{ name: app }]") });
  await server.clock.run(started);
  await server.clock.advance(2500);
  const operands = ["-- app -a", "--prefix app 'b c'", "app c x", "--from-key app d", "app $'e\\'\\x0a'", "app f"];
  expect(log.with("does not declare").map(({ fields }) => fields.commands))
    .toEqual([operands.map((text) => `role revoke-permission ${text}`)]);
  expect(setup.conditions[0].text).toEndWith(", and 1 more in its log");
});

test.each([
  [{ ETCD_ROOT_PASSWORD: "" }, undefined, "ETCD_ROOT_PASSWORD is empty"],
  [{ ETCD_ROOT_PASSWORD_FILE: "" }, undefined, "ETCD_ROOT_PASSWORD_FILE is empty"],
  [{ ETCD_ROOT_PASSWORD: "", ALLOW_NONE_AUTHENTICATION: "yes" }, undefined, undefined],
  [{ ETCD_ROOT_PASSWORD: "root", ETCD_ROOT_PASSWORD_FILE: "" }, "", undefined],
  [{}, undefined, undefined],
])("a running cluster with %j and the users file %j warns that it is open: %j", async (environment, text, reason) => {
  const server = await startMember();
  const { setup, log, started } = await begin(server, text === undefined ? {} : declare(text), environment);
  await server.clock.run(started);
  expect(setup.conditions.map(({ facts }) => facts.reason)).toEqual(reason === undefined ? [] : [reason]);
  expect(log.with("authentication is disabled")).toHaveLength(reason === undefined ? 0 : 1);
  if (reason !== undefined) await enableAccess(server, {});
  expect(setup.conditions).toEqual([]);
});

test("a root password that comes after the first key enables nothing, and protects the member", async () => {
  const server = await startMember();
  await server.call(KV.method.put, { key: utf8("a") });
  const { setup, log, started } = await begin(server, {}, { ETCD_ROOT_PASSWORD: "late" });
  await server.clock.run(started);
  expect(log.with("authentication is disabled")[0].fields.reason).toContain("only on a new cluster");
  expect(setup.protection).toEqual({
    settings: ["ETCD_ROOT_PASSWORD"],
    rootPassword: "late",
    admitsRootCertificate: false,
  });
});

test.each([
  [{}, {}, undefined],
  [{}, { ETCD_ROOT_PASSWORD: "", ALLOW_NONE_AUTHENTICATION: "yes" }, undefined],
  [{}, { ALLOW_NONE_AUTHENTICATION: "no" }, ["ALLOW_NONE_AUTHENTICATION"]],
  [{ authOidcIssuer: "https://login" }, {}, ["--auth-oidc-issuer"]],
  [{ authUsersFile: "users.yaml", authGuestRole: "guest" }, {}, ["--auth-users-file", "--auth-guest-role"]],
  [SECRET, {}, ["--secret-file"]],
  [{ ...SECRET, isAdoptingSecret: true }, {}, ["--secret-file"]],
  [{ ...SECRET, isAdoptingSecret: true, authGuestRole: "guest" }, {}, ["--secret-file", "--auth-guest-role"]],
])("the settings %j with %j protect a member by %j", (settings, environment, names) => {
  expect(protectionOf({ ...NO_SETTINGS, ...settings }, environment)?.settings).toEqual(names);
});

test.each([
  [{}, {}, { servesEarlierClients: true }],
  [{ authUsersFile: "users.yaml" }, {}, undefined],
  [{ authOidcIssuer: "https://login" }, {}, undefined],
  [{ authGuestRole: "guest" }, {}, undefined],
  [{}, { ETCD_ROOT_PASSWORD: "root" }, undefined],
])("adopting a secret beside %j and %j gives the exemption %j", (settings, environment, adoption) => {
  const config = { ...NO_SETTINGS, ...SECRET, isAdoptingSecret: true, ...settings };
  expect(protectionOf(config, environment)!.adoption).toEqual(adoption);
});

const HTTPS = ["--listen-client-urls=https://127.0.0.1:2379", "--advertise-client-urls=https://127.0.0.1:2379"];
const MUTUAL_TLS = ["--client-cert-auth", "--trusted-ca-file=ca", "--cert-file=crt", "--key-file=key"];

test.each([
  [[], false],
  [MUTUAL_TLS, false],
  [[...HTTPS, ...MUTUAL_TLS], true],
  [[...HTTPS, ...MUTUAL_TLS, "--client-cert-allowed-cn=ann"], false],
  [[...HTTPS, ...MUTUAL_TLS, "--client-cert-allowed-cn=ann,root"], true],
  [["--secret-file=secret"], true],
])("with %j, a client can show root's certificate: %j", (flags, admitsRootCertificate) => {
  const settings = new Settings();
  parseArguments(["--auth-guest-role=public", ...flags], settings);
  expect(protectionOf(makeConfig(settings), {})).toMatchObject({ admitsRootCertificate });
});
