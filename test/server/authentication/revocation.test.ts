import { afterAll, expect, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import { Auth } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { writeAtomically } from "../../../src/io/atomic_file.ts";
import { TaskGroup } from "../../../src/io/tasks.ts";
import { AuthenticationSetup } from "../../../src/server/authentication/mod.ts";
import { TestMember } from "../../harness/member.ts";
import { plainPasswords } from "../../harness/passwords.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import { logIn, permissionOf } from "../../harness/users.ts";

const directory = mkdtempSync(join(tmpdir(), "users-"));
writeFileSync(join(directory, "password"), "secret");
afterAll(() => rmSync(directory, { recursive: true }));

/** The time after which an edit that revokes has been applied. */
const SETTLED_MS = 12_500;
const ROOT = { name: "root", "password-file": "password", roles: ["root"] };

/** A users file with the keys that each role may read, and the roles of each user. */
function fileOf(roles: Record<string, string[]>, users: Record<string, string[]>, others: object[] = [ROOT]): string {
  return JSON.stringify({
    roles: Object.entries(roles).map(([name, keys]) => ({
      name,
      permissions: keys.map((key) => ({ access: "read", key })),
    })),
    users: [...others, ...Object.entries(users).map(([name, roles]) => ({ name, roles }))],
  });
}

const annWith = (...keys: string[]): string => fileOf({ app: keys }, { ann: ["app"] });

function keysOf({ member: { keyspace: { auth } } }: TestMember, user = "ann"): string[] {
  const permissions = auth.user(user)?.roles.flatMap((role) => auth.permissions(role) ?? []) ?? [];
  return [...new Set(permissions.map(({ key }) => utf8Text(key)))].sort();
}

/** One member's copy of the file, with its own record. Several share a server, which stands for the replicated state. */
class Copy {
  readonly log = new RecordingLog();
  readonly #name: string;
  server: TestMember;
  setup!: AuthenticationSetup;
  #tasks: TaskGroup | undefined;

  constructor(server: TestMember, name: string) {
    this.server = server;
    this.#name = name;
  }

  static async start(server: TestMember, name: string, text: string, settings: object = {}): Promise<Copy> {
    const copy = new Copy(server, name);
    copy.write(text);
    await copy.restart(settings);
    return copy;
  }

  get codes(): string[] {
    return this.setup.conditions.map(({ code }) => code);
  }

  write(text: string): void {
    writeFileSync(join(directory, this.#name), text);
  }

  async edit(text: string, waitMs = SETTLED_MS): Promise<void> {
    this.write(text);
    await this.server.clock.advance(waitMs);
  }

  stop(): void {
    this.#tasks?.stop();
  }

  async restart(settings: object = {}): Promise<void> {
    const { clock, disk, member } = this.server;
    this.stop();
    const tasks = this.#tasks = new TaskGroup(clock);
    const config = {
      secretFile: "",
      isAdoptingSecret: false,
      authGuestRole: "",
      authOidcIssuer: "",
      authUsersFile: join(directory, this.#name),
      dataDir: this.#name,
      ...settings,
    };
    await clock.run(disk.makeDirectory(`${this.#name}/member`));
    this.setup = await AuthenticationSetup.open({ tasks, log: this.log, disk, environment: {}, config });
    await clock.run(this.setup.start(member));
    await clock.advance(SETTLED_MS);
  }
}

/** Starts a member whose record is in its real data directory. */
async function startWith(text: string, settings: object = {}): Promise<[TestMember, Copy]> {
  const server = await TestMember.start();
  return [server, await Copy.start(server, "data", text, settings)];
}

test("a removed permission, role, membership and user lose their access, and restoring the file restores it", async () => {
  const whole = fileOf({ app: ["a", "b"], pay: ["p"] }, { ann: ["app", "pay"], bob: ["app", "root"], eve: ["app"] });
  const [server, copy] = await startWith(whole);
  const { auth } = server.member.keyspace;
  const { authUsers, authRoles } = auth.records();
  await copy.edit(fileOf({ app: ["a"] }, { ann: ["app"], bob: ["app"] }));
  expect(["ann", "bob", "eve"].map((user) => keysOf(server, user))).toEqual([["a"], ["a"], []]);
  expect([auth.holdersOf("root"), auth.permissions("pay"), auth.userNames().length]).toEqual([["root"], [], 4]);
  expect([copy.codes, copy.log.with("does not declare")]).toEqual([[], []]);
  await copy.edit(whole);
  expect(auth.records()).toMatchObject({ authUsers, authRoles });
});

test("what was granted, revoked or deleted by hand stays so, with a warning", async () => {
  const [server, copy] = await startWith(fileOf({ app: ["a", "b", "c"] }, { ann: ["app"], eve: ["app"] }));
  const root = await logIn(server, "root", "secret");
  await server.call(Auth.method.roleGrantPermission, { name: "app", perm: permissionOf("r z") }, root);
  await server.call(Auth.method.roleRevokePermission, { role: "app", key: utf8("b") }, root);
  await server.call(Auth.method.userDelete, { name: "eve" }, root);
  await copy.restart();
  await copy.edit(fileOf({ app: ["a", "b"] }, { ann: ["app"], eve: ["app"] }));
  expect(keysOf(server)).toEqual(["a", "z"]);
  expect(copy.codes).toEqual(["GRANTS_UNDECLARED", "GRANTS_MISSING"]);
  expect(["does not declare", "taken away"].map((text) => copy.log.with(text).at(-1)!.fields.grants)).toEqual([
    ['role app has access to "z"'],
    ['role app has no access to "b"', "user eve does not exist", "user eve lacks role app"],
  ]);
  await copy.edit(annWith("a", "z"));
  expect(copy.codes).toEqual([]);
});

test("a member with an older copy grants nothing again, at a restart or on its way to the newest", async () => {
  const [server, first] = await startWith(annWith("a", "b"));
  const second = await Copy.start(server, "second", annWith("a", "b"));
  await first.edit(annWith("a", "c"));
  await second.restart();
  expect(keysOf(server)).toEqual(["a", "c"]);
  await second.edit(annWith("a", "b", "c"));
  expect(keysOf(server)).toEqual(["a", "c"]);
  await second.edit(annWith("a", "c"));
  expect([keysOf(server), first.codes, second.codes]).toEqual([["a", "c"], [], []]);
});

test("a member that was down while the file changed twice revokes what only it has granted", async () => {
  const [server, first] = await startWith(annWith("a"));
  const second = await Copy.start(server, "second", annWith("a"));
  await second.edit(annWith("a", "b"));
  second.stop();
  await first.edit(annWith("c"));
  await first.edit(annWith("a", "d"));
  expect([keysOf(server), first.codes]).toEqual([["a", "b", "d"], ["GRANTS_UNDECLARED"]]);
  second.write(annWith("a", "d"));
  await second.restart();
  expect([keysOf(server), first.codes, second.codes]).toEqual([["a", "d"], [], []]);
});

test("without the record of this file, nothing is revoked", async () => {
  const losses: ((copy: Copy) => Promise<unknown>)[] = [
    (copy) => copy.restart({ authUsersFile: "" }),
    (copy) => copy.restart({ authUsersFile: join(directory, "rescue") }),
    ({ server }) => server.clock.run(server.disk.remove("data/member/users-applied")),
    ({ server }) =>
      server.clock.run(writeAtomically(server.disk, "data/member/users-applied", "data/member/t", utf8("{"))),
  ];
  writeFileSync(join(directory, "rescue"), JSON.stringify({ users: [ROOT] }));
  for (const lose of losses) {
    const [server, copy] = await startWith(annWith("a", "b"));
    await lose(copy);
    expect(copy.setup.isFileFailing).toBeFalsy();
    copy.write(annWith("a", "c"));
    await copy.restart();
    expect([keysOf(server), copy.codes]).toEqual([["a", "b", "c"], ["GRANTS_UNDECLARED"]]);
    await copy.edit(annWith("a"));
    expect(keysOf(server)).toEqual(["a", "b"]);
  }
});

test("a half-saved file changes nothing, and empty lists revoke everything but root's role", async () => {
  const [server, copy] = await startWith(annWith("a", "b"));
  const { auth } = server.member.keyspace;
  const { revision } = auth;
  await copy.edit(annWith("a", "c"), 9000);
  for (const text of ["", "roles: [{ name: app }]", "roles: [{ name: app }]\nusers:\n", "users: []"]) {
    await copy.edit(text, 60_000);
    expect(copy.setup.isFileFailing).toBe(true);
  }
  expect(String(copy.log.with("cannot apply").at(-1)!.fields.error)).toContain('write "roles: []"');
  expect(auth.revision).toBe(revision);
  await copy.edit("roles: []\nusers: []");
  expect([keysOf(server), auth.permissions("app"), copy.setup.isFileFailing]).toEqual([[], [], false]);
  await server.call(Auth.method.userList, {}, await logIn(server, "root", "secret"));
});

test("the last administrator who can log in keeps the role root, until there is another", async () => {
  const admin = { ...ROOT, name: "admin" };
  const root = { name: "root", roles: ["root"] };
  const [server, copy] = await startWith(fileOf({}, {}, [root, admin]));
  const { auth } = server.member.keyspace;
  await server.call(Auth.method.authEnable, {});
  await copy.edit(fileOf({}, {}, []));
  await copy.restart();
  expect([auth.holdersOf("root"), copy.setup.isFileFailing]).toEqual([["admin", "root"], true]);
  await copy.edit(fileOf({}, {}, [ROOT]));
  expect([auth.holdersOf("root"), copy.setup.isFileFailing]).toEqual([["root"], false]);
});

const ANN = { name: "ann", "password-file": "password", roles: [] };
const WITH_PASSWORD = fileOf({}, {}, [ROOT, ANN]);
const WITHOUT_PASSWORD = fileOf({}, { ann: [] });

async function canLogIn(server: TestMember, name: string): Promise<boolean> {
  return await server.errorOf(Auth.method.authenticate, { name, password: "secret" }) === "no error";
}

test("a password that leaves the file is revoked with its tokens, and comes back with its line", async () => {
  const [server, copy] = await startWith(WITH_PASSWORD);
  const ann = await logIn(server, "ann", "secret");
  await copy.edit(WITHOUT_PASSWORD, 5000);
  expect(await canLogIn(server, "ann")).toBe(true);
  await copy.restart();
  expect([await canLogIn(server, "ann"), copy.codes]).toEqual([false, []]);
  expect(await server.errorOf(Auth.method.userGet, { name: "ann" }, ann)).toContain("invalid auth token");
  expect(await server.errorOf(Auth.method.authenticate, { name: "ann", password: "" })).toContain("failed");
  await copy.edit(WITH_PASSWORD);
  expect(await canLogIn(server, "ann")).toBe(true);
});

test("root's password, and one that was never declared, stay", async () => {
  const [server, copy] = await startWith(WITHOUT_PASSWORD);
  const root = await logIn(server, "root", "secret");
  await server.call(Auth.method.userChangePassword, { name: "ann", password: "secret" }, root);
  await copy.edit(fileOf({}, { root: ["root"], ann: [] }, []));
  expect([await canLogIn(server, "root"), await canLogIn(server, "ann")]).toEqual([true, true]);
});

test("a removed user who is declared again without a password loses it", async () => {
  const [server, copy] = await startWith(WITH_PASSWORD);
  await copy.edit(fileOf({}, {}));
  await copy.restart();
  expect([await canLogIn(server, "ann"), copy.setup.isFileFailing]).toEqual([true, false]);
  await copy.edit(WITHOUT_PASSWORD);
  expect(await canLogIn(server, "ann")).toBe(false);
});

test("a member with an older copy does not set a revoked password again", async () => {
  const [server, copy] = await startWith(WITH_PASSWORD);
  const older = await Copy.start(server, "older", WITH_PASSWORD);
  await copy.edit(WITHOUT_PASSWORD);
  await older.restart();
  expect([await canLogIn(server, "ann"), older.codes]).toEqual([false, ["GRANTS_MISSING"]]);
});

test("the last administrator who can log in keeps a dropped password, until there is another", async () => {
  const [server, copy] = await startWith(fileOf({}, { root: ["root"] }, [{ ...ROOT, name: "admin" }]));
  await server.call(Auth.method.authEnable, {});
  await copy.edit(fileOf({}, { admin: ["root"] }, []));
  await copy.restart();
  expect([await canLogIn(server, "admin"), copy.setup.isFileFailing]).toEqual([true, true]);
  await copy.edit(fileOf({}, { admin: ["root"] }));
  expect([await canLogIn(server, "admin"), copy.setup.isFileFailing]).toEqual([false, false]);
});

test.each([
  ["admin", "service", "", true],
  ["admin", "oidc-group:ops", "", true],
  ["admin", "oidc-group:ops", "groups", false],
  ["admin", "oidc:joe", "", false],
  ["oidc:ann", "service", "", false],
])("with OIDC, whether %s beside %s (claim %j) is the last way in: %p", async (name, other, groupsClaim, isLast) => {
  const provider = { usernamePrefix: "oidc:", groupsClaim, groupsPrefix: "oidc-group:" };
  const others = { root: ["root"], [other]: ["root"] };
  const settings = { authOidcIssuer: "https://issuer", provider };
  const [server, copy] = await startWith(fileOf({}, others, [{ ...ROOT, name }]), settings);
  await server.call(Auth.method.authEnable, {});
  await copy.edit(fileOf({}, { ...others, [name]: ["root"] }, []));
  expect([await canLogIn(server, name), copy.setup.isFileFailing]).toEqual([isLast, isLast]);
});

test("with a secret, root's certificate is a way in", async () => {
  const [server, copy] = await startWith(fileOf({}, {}, [{ ...ROOT, name: "admin" }]), { secretFile: "secret" });
  await copy.edit(fileOf({}, {}, []));
  expect(server.member.keyspace.auth.holdersOf("root")).toEqual(["root"]);
});

test("an edit never refuses what both versions allow, nor allows what neither does", async () => {
  const [, copy] = await startWith(fileOf({ old: ["a"], team: ["t"] }, { ann: ["old"], eve: ["team"] }));
  await copy.edit(fileOf({ new: ["a"], team: ["u"] }, { ann: ["new"], joe: ["team"] }));
  expect(copy.log.with("provisioned").at(-1)!.fields.changes).toEqual([
    'revoked access to "t" from role team',
    "revoked role team from user eve",
    "added role new",
    'granted role new access to "a"',
    'granted role team access to "u"',
    "granted user ann role new",
    "added user joe",
    "granted user joe role team",
    'revoked access to "a" from role old',
    "revoked role old from user ann",
  ]);
});

test("a revocation does not wait for the passwords that a restarted member checks", async () => {
  const [server, copy] = await startWith(annWith("a", "b"));
  const never = new Promise<never>(() => {});
  using _verify = spyOn(plainPasswords, "verify").mockReturnValue(never);
  using _hash = spyOn(plainPasswords, "hash").mockReturnValue(never);
  copy.write(annWith("a"));
  await copy.restart();
  expect(keysOf(server)).toEqual(["a"]);
});

test("after a power failure at any step of an edit, the earlier file undoes it", async () => {
  for (let stepCount = 1; stepCount <= 4; stepCount++) {
    const [server, copy] = await startWith(annWith("a", "b"));
    const { auth } = server.member.keyspace;
    const revision = auth.revision + stepCount;
    await copy.edit(annWith("c", "d"), 9000);
    const isReached = () => auth.revision >= revision;
    for (let turnCount = 0; turnCount < 10_000 && !isReached(); turnCount++) {
      if (!await server.clock.turn()) await server.clock.pass(10);
    }
    expect(auth.revision).toBe(revision);
    copy.stop();
    copy.server = await TestMember.start({ disk: server.disk.crash({ seed: stepCount }) });
    copy.write(annWith("a", "b"));
    await copy.restart();
    expect([keysOf(copy.server), copy.codes]).toEqual([["a", "b"], []]);
  }
});
