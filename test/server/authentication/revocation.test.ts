import { afterAll, expect, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import { Auth } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { readSmallFile, writeAtomically } from "../../../src/io/atomic_file.ts";
import { TaskGroup } from "../../../src/io/tasks.ts";
import { type Member, USERS_RECORD_ROLE } from "../../../src/member/mod.ts";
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

/** The members of the current test's cluster. */
const members = new Set<Copy>();
let lastId = 0n;
const peerOf = (id: bigint): Copy => [...members].find((copy) => copy.id === id)!;

/** A member with its copy of the file. Several share a server, which stands for the replicated state. */
class Copy {
  readonly id = ++lastId;
  readonly log = new RecordingLog();
  readonly #name: string;
  server: TestMember;
  /** A restore gives the cluster another ID. */
  clusterId: bigint | undefined;
  setup!: AuthenticationSetup;
  #tasks: TaskGroup | undefined;
  #itemIds: (() => Iterable<string> | undefined) | undefined;

  constructor(server: TestMember, name: string) {
    this.server = server;
    this.#name = name;
  }

  static async start(server: TestMember, name: string, text: string, settings: object = {}): Promise<Copy> {
    const copy = new Copy(server, name);
    members.add(copy);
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

  remove(): void {
    this.stop();
    members.delete(this);
  }

  async readLocalLedger(): Promise<Record<string, unknown>> {
    const { clock, disk } = this.server;
    return JSON.parse(utf8Text((await clock.run(readSmallFile(disk, `${this.#name}/member/users-applied`)))!));
  }

  async writeLocalLedger(text: string): Promise<void> {
    const { clock, disk } = this.server;
    const folder = `${this.#name}/member`;
    await clock.run(disk.makeDirectory(folder));
    await clock.run(writeAtomically(disk, `${folder}/users-applied`, `${folder}/t`, utf8(text)));
  }

  /** Starts on the disk of a member of 0.11.0 that has applied `annWith(...keys)`. */
  async upgrade(keys: string[], text = annWith(...keys)): Promise<Copy> {
    const applied = [
      { kind: "role", role: "app" },
      ...keys.map((key) => ({ kind: "permission", role: "app", type: 0, key: utf8(key).toHex(), rangeEnd: "" })),
      ...[["root", "root"], ["ann", "app"]].flatMap(([user, role]) => [
        { kind: "user", user },
        { kind: "membership", user, role },
      ]),
      { kind: "password", user: "root" },
    ];
    this.stop();
    members.add(this);
    await this.writeLocalLedger(JSON.stringify({ clusterId: "1", usersFile: "/users.yaml", applied, unsettled: [] }));
    this.write(text);
    await this.restart();
    return this;
  }

  get #member(): Member {
    const { member } = this.server;
    const { keyspace, facade, impairments, conditions } = member;
    const clusterId = this.clusterId ?? member.clusterId;
    const ledgerExchange = {
      serve: (itemIds: () => Iterable<string> | undefined) => void (this.#itemIds = itemIds),
      isConnected: (id: bigint) => id !== this.id && peerOf(id).#tasks?.isStopped === false,
      ask(id: bigint) {
        const ids = this.isConnected(id) ? peerOf(id).#itemIds?.() : undefined;
        return Promise.resolve(ids && [...ids]);
      },
    };
    return {
      ...{ id: this.id, clusterId, keyspace, facade, impairments, conditions },
      get members() {
        return [...members].map((copy) => ({ id: copy.id, clientUrls: copy.#tasks ? ["https://member"] : [] }));
      },
      ledgerExchange,
      linearizableRead: member.linearizableRead.bind(member),
    } as unknown as Member;
  }

  async restart(settings: object = {}): Promise<void> {
    await this.begin(settings);
    await this.server.clock.advance(SETTLED_MS);
  }

  /** Resolves as soon as the member would serve clients. */
  async begin(settings: object = {}): Promise<void> {
    const { clock, disk } = this.server;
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
    let isServing = false;
    const started = this.setup.start(this.#member).finally(() => isServing = true);
    // The rejection is thrown below, once the clock has stopped.
    started.catch(() => {});
    while (!isServing) await clock.advance(100);
    await started;
  }
}

/** Starts the first member of a new cluster. */
async function startWith(text: string, settings: object = {}): Promise<[TestMember, Copy]> {
  const server = await TestMember.start();
  members.clear();
  return [server, await Copy.start(server, "data", text, settings)];
}

test("a removed permission, role, membership and user lose their access, and restoring the file restores it", async () => {
  const whole = fileOf({ app: ["a", "b"], pay: ["p"] }, { ann: ["app", "pay"], bob: ["app", "root"], eve: ["app"] });
  const [server, copy] = await startWith(whole);
  const { auth } = server.member.keyspace;
  const state = () => [auth.records().authUsers, auth.permissions("app"), auth.permissions("pay")];
  const before = state();
  await copy.edit(fileOf({ app: ["a"] }, { ann: ["app"], bob: ["app"] }));
  expect(["ann", "bob", "eve"].map((user) => keysOf(server, user))).toEqual([["a"], ["a"], []]);
  expect([auth.holdersOf("root"), auth.permissions("pay"), auth.userNames().length]).toEqual([["root"], [], 4]);
  expect([copy.codes, copy.log.with("does not declare")]).toEqual([[], []]);
  await copy.edit(whole);
  expect(state()).toEqual(before);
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
  expect([keysOf(server), second.codes]).toEqual([["a", "c"], ["USERS_FILE_DIFFERS"]]);
  await second.edit(annWith("a", "b", "c"));
  expect(keysOf(server)).toEqual(["a", "c"]);
  await second.edit(annWith("a", "c"));
  expect([keysOf(server), first.codes, second.codes]).toEqual([["a", "c"], [], []]);
});

test("an edit applies while the only member with the current version is down", async () => {
  const [server, first] = await startWith(annWith("a"));
  const second = await Copy.start(server, "second", annWith("a"));
  await second.edit(annWith("a", "b"));
  second.stop();
  await first.edit(annWith("a", "d"));
  expect([keysOf(server), first.codes]).toEqual([["a", "d"], []]);
  await second.restart();
  expect([keysOf(server), second.codes]).toEqual([["a", "d"], ["USERS_FILE_DIFFERS"]]);
});

test("a member that passes through versions that the cluster has left repeats none of them", async () => {
  const [server, first] = await startWith(annWith("a"));
  const second = await Copy.start(server, "second", annWith("a"));
  for (const keys of [["a", "b"], ["c"]]) await first.edit(annWith(...keys));
  first.stop();
  await second.edit(annWith("a", "b"));
  expect(keysOf(server)).toEqual(["c"]);
});

test("a new member with another file changes nothing while a member has the current one, even if that is down", async () => {
  const [server, first] = await startWith(annWith("a", "b"));
  const second = await Copy.start(server, "second", annWith("a", "c"));
  expect([keysOf(server), second.codes]).toEqual([["a", "b"], ["USERS_FILE_DIFFERS"]]);
  first.stop();
  await second.restart();
  expect([keysOf(server), second.codes]).toEqual([["a", "b"], ["USERS_FILE_DIFFERS"]]);
  first.remove();
  await server.clock.advance(SETTLED_MS);
  expect([keysOf(server), second.codes]).toEqual([["a", "c"], []]);
});

test("a copy that has missed an edit gives nothing back, until it is edited", async () => {
  const [server, first] = await startWith(annWith("a", "b"));
  const second = await Copy.start(server, "second", annWith("a", "b"));
  await first.edit(annWith("a"));
  first.remove();
  await server.clock.advance(SETTLED_MS);
  await second.restart();
  expect([keysOf(server), second.codes]).toEqual([["a"], ["USERS_FILE_EARLIER"]]);
  await second.edit(annWith("c"));
  expect([keysOf(server), second.codes]).toEqual([["c"], []]);
});

test("a member that joins with the same file, or with another, writes nothing", async () => {
  const [server] = await startWith(annWith("a"));
  const { auth } = server.member.keyspace;
  const { revision } = auth;
  await Copy.start(server, "second", annWith("a"));
  await Copy.start(server, "third", annWith("b"));
  expect(auth.revision).toBe(revision);
});

/** Returns a member on a new disk, which has yet to start. */
function newMember(server: TestMember, name: string, text: string): Copy {
  const copy = new Copy(server, name);
  members.add(copy);
  copy.write(text);
  return copy;
}

function restoredMember(server: TestMember, name: string, text: string): Copy {
  return Object.assign(newMember(server, name, text), { clusterId: 7n });
}

test("a restored member revokes before it serves, although another has not started", async () => {
  const [server, lost] = await startWith(annWith("a", "b"));
  lost.remove();
  newMember(server, "absent", annWith("a"));
  await newMember(server, "restored", annWith("a")).begin();
  expect(keysOf(server)).toEqual(["a"]);
});

test("a restored member reduces access before it serves", async () => {
  const [server, lost] = await startWith(tenantsWith({ app: { prefix: "a/", access: "readwrite" } }));
  lost.remove();
  await newMember(server, "restored", tenantsWith({ app: { prefix: "a/" } })).begin();
  expect(server.member.keyspace.auth.permissions("app")).toMatchObject([{ type: 0 }]);
});

test("a file that was edited on a new disk of 0.11.0 is followed after a second upgrade", async () => {
  const [server, lost] = await startWith(annWith("a"));
  lost.remove();
  const copy = await new Copy(server, "again").upgrade(["b"]);
  expect(copy.codes).not.toContain("USERS_FILE_DIFFERS");
  expect(keysOf(server)).not.toContain("a");
});

test.each(["", "users: ["])("a restored member with the faulty file %j serves once that is corrected", async (text) => {
  const [server, lost] = await startWith(annWith("a", "b"));
  lost.remove();
  const restored = restoredMember(server, "restored", text);
  const startMs = server.clock.monotonicMs();
  let codes: string[] = [];
  server.clock.after(60_000, () => (codes = restored.codes, restored.write(annWith("a"))));
  await restored.begin();
  expect([codes, restored.codes]).toEqual([["USERS_FILE_AWAITED"], []]);
  expect([keysOf(server), server.clock.monotonicMs() - startMs > 60_000]).toEqual([["a"], true]);
  expect(restored.log.with("serving no clients")).not.toBeEmpty();
});

test("a restored member with a faulty file serves only once another has applied its own, and revoked", async () => {
  const [server, lost] = await startWith(annWith("a", "b"));
  lost.remove();
  const [faulty, corrected] = ["faulty", "corrected"].map((name) => restoredMember(server, name, "users: ["));
  server.clock.after(5000, () => corrected.write(annWith("a")));
  const keysAtStart = await Promise.all([faulty, corrected].map((copy) => copy.begin().then(() => keysOf(server))));
  expect(keysAtStart).toEqual([["a"], ["a"]]);
});

test("a restore across a reverted edit serves nothing until the file is confirmed, also after a restart", async () => {
  const [server, lost] = await startWith(annWith("a"));
  await lost.edit(annWith("b"));
  lost.remove();
  const restored = restoredMember(server, "restored", annWith("a"));
  server.clock.after(40_000, () => restored.stop());
  await expect(restored.begin()).rejects.toThrow();
  server.clock.after(40_000, () => restored.write(fileOf({ app: ["a"], confirmed: [] }, { ann: ["app"] })));
  await restored.begin();
  expect([keysOf(server), restored.codes]).toEqual([["a"], []]);
});

test.each(["", "users: ["])("a member that joins with the faulty file %j serves, and revokes nothing", async (text) => {
  const [server] = await startWith(annWith("a", "b"));
  await newMember(server, "second", text).restart();
  expect(keysOf(server)).toEqual(["a", "b"]);
});

test("neither a restart nor a join waits for the delay of a revocation", async () => {
  const [server, first] = await startWith(annWith("a", "b"));
  const startMs = server.clock.monotonicMs();
  await newMember(server, "second", annWith("c")).begin();
  first.write(annWith("a"));
  await first.begin();
  expect(server.clock.monotonicMs() - startMs).toBeLessThan(2000);
});

test("an earlier version that would give access back changes nothing, until it is made a new one", async () => {
  const [server, first] = await startWith(annWith("a", "b"));
  await first.edit(annWith("a", "c"));
  first.remove();
  const second = await Copy.start(server, "second", annWith("a", "b"));
  const [{ code, effect }] = second.setup.conditions;
  expect([keysOf(server), code, effect]).toEqual([["a", "c"], "USERS_FILE_EARLIER", "lapse"]);
  await second.edit(fileOf({ app: ["a", "b"], confirmed: [] }, { ann: ["app"] }));
  expect([keysOf(server), second.codes]).toEqual([["a", "b"], []]);
});

test("an earlier version applies once it has been edited onto every member", async () => {
  const [server, first] = await startWith(annWith("a"));
  for (const key of ["b", "c"]) await first.edit(annWith(key));
  const second = await Copy.start(server, "second", annWith("b"));
  const third = await Copy.start(server, "third", annWith("b"));
  first.remove();
  await second.edit(annWith("a"));
  expect(keysOf(server)).toEqual(["c"]);
  await third.edit(annWith("a"));
  expect([keysOf(server), second.codes, third.codes]).toEqual([["a"], [], []]);
});

test("an edit whose revocation another member's copy holds up fails status, until all have the same file", async () => {
  const [server, first] = await startWith(annWith("a", "b"));
  const second = await Copy.start(server, "second", annWith("a", "b"));
  await first.edit(annWith("a", "b", "hotfix"));
  expect(second.setup.conditions).toMatchObject([{ code: "USERS_FILE_DIFFERS", severity: "warning" }]);
  await second.edit(annWith("a"));
  await second.restart();
  expect(second.setup.conditions).toMatchObject([{ code: "USERS_FILE_DISPUTED", effect: "lapse" }]);
  await first.edit(annWith("a"), 2 * SETTLED_MS);
  expect([keysOf(server), first.codes, second.codes]).toEqual([["a"], [], []]);
});

test("an edit that removes the newest user applies although it comes with a new machine", async () => {
  const [server, first] = await startWith(annWith("a"));
  await first.edit(fileOf({ app: ["a"] }, { ann: ["app"], bob: ["app"] }));
  first.remove();
  const second = await Copy.start(server, "second", annWith("a"));
  expect([keysOf(server), keysOf(server, "bob"), second.codes]).toEqual([["a"], [], []]);
});

test("an earlier version that comes with a new machine narrows a permission that was widened since", async () => {
  const withAccess = (access: string) =>
    JSON.stringify({ roles: [{ name: "app", permissions: [{ access, key: "a" }] }], users: [ROOT] });
  const [server, first] = await startWith(withAccess("read"));
  await first.edit(withAccess("readwrite"));
  first.remove();
  const second = await Copy.start(server, "second", withAccess("read"));
  expect([server.member.keyspace.auth.permissions("app")!.map(({ type }) => type), second.codes]).toEqual([[0], []]);
});

test("an earlier version revokes nothing while a member that is down may have the current one", async () => {
  const [server, first] = await startWith(annWith("a"));
  await first.edit(annWith("a", "b"));
  first.stop();
  const second = await Copy.start(server, "second", annWith("a", "c"));
  await second.edit(annWith("a"));
  expect([keysOf(server), second.codes]).toEqual([["a", "b"], ["USERS_FILE_DIFFERS"]]);
});

test("a new member's new version applies once the member with the current one starts without a file", async () => {
  const [server, first] = await startWith(annWith("a", "b"));
  const second = await Copy.start(server, "second", annWith("a"));
  expect(keysOf(server)).toEqual(["a", "b"]);
  await first.restart({ authUsersFile: "" });
  await server.clock.advance(SETTLED_MS);
  expect([keysOf(server), second.codes]).toEqual([["a"], []]);
});

test("an earlier version applies at a start, although another member has the current one and is down", async () => {
  const [server, first] = await startWith(annWith("a"));
  await first.edit(annWith("a", "b"));
  (await Copy.start(server, "second", annWith("a", "b"))).stop();
  first.stop();
  first.write(annWith("a"));
  await first.restart();
  expect(keysOf(server)).toEqual(["a"]);
});

test("members that get different edits at once end with one of them, whole", async () => {
  const [server, first] = await startWith(annWith("a"));
  const second = await Copy.start(server, "second", annWith("a"));
  first.write(annWith("a", "b", "c"));
  await second.edit(annWith("a", "d", "e"), 2 * SETTLED_MS);
  const [winner, loser] = first.codes.length === 0 ? [["a", "b", "c"], second] : [["a", "d", "e"], first];
  expect([keysOf(server), loser.codes]).toEqual([winner, ["USERS_FILE_DISPUTED"]]);
});

test("the record depends neither on the file's path nor on the member's disk", async () => {
  writeFileSync(join(directory, "moved"), annWith("a", "c"));
  const [server, copy] = await startWith(annWith("a", "b"));
  await copy.restart({ authUsersFile: "" });
  await copy.writeLocalLedger("{");
  await copy.restart({ authUsersFile: join(directory, "moved") });
  expect([keysOf(server), copy.codes]).toEqual([["a", "c"], []]);
});

test("restarts and comments write nothing, and the record raises no key revision", async () => {
  const [server, copy] = await startWith(annWith("a"));
  const { auth, store } = server.member.keyspace;
  const { revision } = auth;
  await copy.restart();
  await copy.edit(`${annWith("a")} # again`);
  expect([auth.revision, store.revision]).toEqual([revision, 1]);
});

test("a grant is revoked whatever characters its role and key have", async () => {
  const odd = ["line\nbreak", '"\\', "12 é\u{1f600}", "\0"];
  const [server, copy] = await startWith(fileOf({ "a\npp": [...odd, "a"] }, { ann: ["a\npp"] }));
  expect(keysOf(server)).toHaveLength(5);
  await copy.edit(fileOf({ "a\npp": ["a"] }, { ann: ["a\npp"] }));
  expect([keysOf(server), copy.codes]).toEqual([["a"], []]);
});

test("once the record is deleted, what the file has granted counts as granted by hand", async () => {
  const [server, copy] = await startWith(annWith("a", "b"));
  copy.stop();
  await server.call(Auth.method.roleDelete, { role: USERS_RECORD_ROLE }, await logIn(server, "root", "secret"));
  copy.write(annWith("a"));
  await copy.restart();
  expect([keysOf(server), copy.codes]).toEqual([["a", "b"], ["GRANTS_UNDECLARED"]]);
});

test.each(["root", "admin"])("a rescue file for %s revokes nothing, and is not recorded", async (name) => {
  const [server, copy] = await startWith(fileOf({ app: ["a"] }, { ann: ["app"] }));
  writeFileSync(join(directory, "new-password"), "new");
  const users = [{ name, "password-file": "new-password", roles: ["root"] }];
  writeFileSync(join(directory, "rescue"), JSON.stringify({ users }));
  await copy.restart({ authUsersFile: join(directory, "rescue") });
  await server.call(Auth.method.userList, {}, await logIn(server, name, "new"));
  expect([keysOf(server), copy.codes]).toEqual([["a"], ["USERS_FILE_RESCUES"]]);
  copy.write(annWith("b"));
  await copy.restart();
  expect([keysOf(server), server.member.keyspace.auth.hasRole(name, "root")]).toEqual([["b"], true]);
});

const TWO_ADMINISTRATORS = JSON.stringify({ users: [ROOT, { ...ROOT, name: "eve" }] });

test.each<[string, string[], (copy: Copy) => Promise<unknown>]>([
  ["as an edit", ["root"], (copy) => copy.server.clock.advance(SETTLED_MS)],
  ["at a restart", ["root"], (copy) => copy.restart()],
  ["on a new machine", ["root"], (copy) => {
    copy.remove();
    return newMember(copy.server, "new", "").restart({ authUsersFile: join(directory, "data") });
  }],
  ["after a start without a file", ["eve", "root"], async (copy) => {
    await copy.restart({ authUsersFile: "" });
    await copy.restart();
  }],
])("a file with only root that comes %s leaves the administrators %j", async (_, left, arrive) => {
  const [server, copy] = await startWith(TWO_ADMINISTRATORS);
  copy.write(JSON.stringify({ users: [ROOT] }));
  await arrive(copy);
  expect(server.member.keyspace.auth.holdersOf("root")).toEqual(left);
});

/** Returns a cluster without a record, in which ann may read `keys`. */
async function startWithoutRecord(...keys: string[]): Promise<TestMember> {
  const [server, copy] = await startWith(annWith(...keys));
  copy.remove();
  await server.call(Auth.method.roleDelete, { role: USERS_RECORD_ROLE }, await logIn(server, "root", "secret"));
  return server;
}

test("an upgrade takes over the member's ledger, and keeps what was granted or revoked by hand", async () => {
  const server = await startWithoutRecord("a", "left", "by-hand");
  const copy = await new Copy(server, "old").upgrade(["a", "left", "revoked"], annWith("a", "revoked"));
  expect(keysOf(server)).toEqual(["a", "by-hand"]);
  copy.remove();
  await Copy.start(server, "new", annWith("revoked"));
  expect(keysOf(server)).toEqual(["by-hand"]);
});

test.each([[["a", "b"], ["a", "c"]], [["a", "c"], ["a", "b"]]])(
  "upgrading members with the copies %j and %j changes nothing",
  async (first, second) => {
    const server = await startWithoutRecord("a", "c");
    const copies = [await new Copy(server, "one").upgrade(first), await new Copy(server, "two").upgrade(second)];
    for (const copy of copies) await copy.restart();
    expect(keysOf(server)).toEqual(["a", "c"]);
    for (const copy of copies) await copy.edit(annWith("a"));
    expect(keysOf(server)).toEqual(["a"]);
  },
);

test("a member leaves a current ledger for 0.11.0, and takes over what that release applies meanwhile", async () => {
  const [server, copy] = await startWith(annWith("a", "b"));
  await copy.edit(annWith("a", "b", "c"));
  expect(await copy.readLocalLedger()).toMatchObject({
    clusterId: server.member.clusterId.toString(16),
    usersFile: join(directory, "data"),
    applied: expect.arrayContaining([{ kind: "permission", role: "app", type: 0, key: "63", rangeEnd: "" }]),
    unsettled: [],
  });
  // 0.11.0 has granted "d" and revoked "b", which an administrator has granted again.
  copy.stop();
  const grant = { name: "app", perm: permissionOf("r d") };
  await server.call(Auth.method.roleGrantPermission, grant, await logIn(server, "root", "secret"));
  await copy.upgrade(["a", "c", "d"]);
  await copy.edit(annWith("a"));
  expect(keysOf(server)).toEqual(["a", "b"]);
});

const OIDC = {
  authOidcIssuer: "https://issuer",
  provider: { usernamePrefix: "oidc:", groupsClaim: "groups", groupsPrefix: "oidc-group:" },
};

test("an OIDC person who leaves the file is deleted only if the file has created her and given her all roles", async () => {
  const roles = { app: ["a"], other: ["o"] };
  const [server, copy] = await startWith(fileOf(roles, {}), OIDC);
  const root = await logIn(server, "root", "secret");
  await server.call(Auth.method.userAdd, { name: "oidc:added", options: { noPassword: true } }, root);
  const names = ["oidc:ann", "oidc:added", "oidc:blocked", "oidc:promoted", "oidc-group:ops", "service"];
  await copy.edit(fileOf(roles, { ...Object.fromEntries(names.map((name) => [name, ["app"]])), "oidc:barred": [] }));
  await server.call(Auth.method.userRevokeRole, { name: "oidc:blocked", role: "app" }, root);
  await server.call(Auth.method.userGrantRole, { user: "oidc:promoted", role: "other" }, root);
  const { auth } = server.member.keyspace;
  const before = auth.userNames();
  await copy.restart(OIDC);
  await copy.edit(fileOf(roles, {}), 9000);
  expect(auth.userNames()).toEqual(before);
  await server.clock.advance(SETTLED_MS);
  expect([auth.userNames(), auth.holdersOf("app")]).toEqual([before.filter((name) => name !== "oidc:ann"), []]);
});

test("an OIDC person who stays in the file without roles is blocked, and the last administrator stays", async () => {
  const root = { root: ["root"] };
  const [server, copy] = await startWith(
    fileOf({ app: [] }, { ...root, "oidc:ann": ["app", "root"], "oidc:eve": ["app"] }, []),
    OIDC,
  );
  await copy.edit(fileOf({ app: [] }, { ...root, "oidc:eve": [] }, []));
  const { auth } = server.member.keyspace;
  expect([auth.user("oidc:ann")?.roles, auth.user("oidc:eve")?.roles]).toEqual([["root"], []]);
});

const tenantsWith = (ranges: Record<string, object>): string =>
  JSON.stringify({
    roles: Object.entries(ranges).map(([name, range]) => ({ name, permissions: [{ access: "read", ...range }] })),
    users: [ROOT, ...Object.keys(ranges).map((name) => ({ name, roles: [name] }))],
  });
const TENANTS = { red: { prefix: "/t/red/" }, blue: { prefix: "/t/blue/" } };

test("an edit with a doubtful new prefix changes nothing, until key and range-end confirm it", async () => {
  const [server, copy] = await startWith(tenantsWith(TENANTS));
  const { auth } = server.member.keyspace;
  const { revision } = auth;
  await copy.edit(tenantsWith({ red: TENANTS.red, green: { prefix: "/t/" }, pink: { prefix: "/p/" } }));
  expect([auth.revision, copy.setup.isFileFailing]).toEqual([revision, true]);
  expect(copy.setup.conditions).toMatchObject([{
    code: "USERS_FILE_REFUSED",
    text: expect.stringMatching(/revocations are not in effect: role green /),
  }]);
  await copy.edit(tenantsWith({ ...TENANTS, green: { key: "/t/", "range-end": "/t0" } }));
  expect([keysOf(server, "green"), copy.codes, copy.setup.isFileFailing]).toEqual([["/t/"], [], false]);
});

test("a prefix that all tenants get by a slip is refused for the next tenant too", async () => {
  const [server, copy] = await startWith(tenantsWith(TENANTS));
  const slip = { prefix: "/t/" };
  await copy.edit(tenantsWith({ red: slip, blue: slip }));
  await copy.edit(tenantsWith({ red: slip, blue: slip, green: slip }));
  expect(["red", "blue", "green"].map((user) => keysOf(server, user))).toEqual([["/t/red/"], ["/t/blue/"], []]);
  await copy.edit(tenantsWith({ red: { prefix: "/r/" }, blue: { prefix: "/b/" } }));
  expect([keysOf(server, "red"), copy.codes]).toEqual([["/r/"], []]);
});

test("a doubtful prefix whose access is widened keeps its earlier access", async () => {
  const [server, copy] = await startWith(tenantsWith({ all: { key: "/", "range-end": "0" } }));
  await copy.edit(tenantsWith({ all: { prefix: "/", access: "readwrite" } }));
  expect(server.member.keyspace.auth.permissions("all")).toMatchObject([{ type: 0, key: utf8("/") }]);
});

test("renaming a role that has a doubtful prefix locks nobody out", async () => {
  const fileWith = (name: string, range: object) =>
    JSON.stringify({
      roles: [{ name, permissions: [{ access: "read", ...range }] }],
      users: [ROOT, { name: "ann", roles: [name] }],
    });
  const [server, copy] = await startWith(fileWith("app", { key: "/", "range-end": "0" }));
  await copy.edit(fileWith("app", { prefix: "/" }));
  expect(copy.codes).toEqual(["USERS_FILE_DOUBTFUL"]);
  await copy.edit(fileWith("service", { prefix: "/" }));
  await copy.restart();
  expect([keysOf(server), copy.codes]).toEqual([["/"], ["USERS_FILE_REFUSED"]]);
});

test("a doubtful prefix keeps a new cluster from serving, but is accepted if the role has those keys", async () => {
  await expect(startWith(tenantsWith({ all: { prefix: "/" } }))).rejects.toThrow('role all has the prefix "/"');
  const [server, copy] = await startWith(tenantsWith({ all: { key: "\0", "range-end": "\0" } }));
  await copy.edit(tenantsWith({ all: { prefix: "/" } }));
  await copy.restart();
  expect([keysOf(server, "all"), copy.setup.isFileFailing]).toEqual([["/"], false]);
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

test("a member whose file has not changed does not set a rotated password back", async () => {
  const [server] = await startWith(WITH_PASSWORD);
  await Copy.start(server, "new", ROTATED);
  expect(await canLogIn(server, "ann")).toBe(false);
  // Any change of the record makes every member compare its copy again.
  const grant = { name: USERS_RECORD_ROLE, perm: permissionOf("r note") };
  await server.call(Auth.method.roleGrantPermission, grant, await logIn(server, "root", "secret"));
  const { revision } = server.member.keyspace.auth;
  await server.clock.advance(SETTLED_MS);
  expect([await canLogIn(server, "ann"), server.member.keyspace.auth.revision]).toEqual([false, revision]);
});

const ROTATED = fileOf({}, {}, [ROOT, { ...ANN, "password-file": "rotated" }]);
writeFileSync(join(directory, "rotated"), "rotated");

test("neither a restart nor a new member sets a replaced password again, but an edit does", async () => {
  const [server, first] = await startWith(WITH_PASSWORD);
  const stale = await Copy.start(server, "stale", WITH_PASSWORD);
  await first.edit(ROTATED);
  await stale.restart();
  const added = await Copy.start(server, "added", WITH_PASSWORD);
  expect([await canLogIn(server, "ann"), stale.setup.isFileFailing, added.setup.isFileFailing])
    .toEqual([false, true, true]);
  await first.edit(WITH_PASSWORD);
  expect([await canLogIn(server, "ann"), stale.setup.isFileFailing]).toEqual([true, false]);
});

test("a password that was set by hand, and reset by a restart, is accepted once the files have it", async () => {
  const [server, copy] = await startWith(WITH_PASSWORD);
  const root = await logIn(server, "root", "secret");
  await server.call(Auth.method.userChangePassword, { name: "ann", password: "rotated" }, root);
  await copy.restart();
  copy.stop();
  copy.write(ROTATED);
  await copy.restart();
  expect([await canLogIn(server, "ann"), copy.setup.isFileFailing]).toEqual([false, false]);
});

test("a replaced password that is set by hand ends the warning, and a deleted user's hashes are forgotten", async () => {
  const [server, copy] = await startWith(WITH_PASSWORD);
  await copy.edit(ROTATED);
  copy.stop();
  copy.write(WITH_PASSWORD);
  await copy.restart();
  expect(copy.setup.isFileFailing).toBe(true);
  const root = () => logIn(server, "root", "secret");
  await server.call(Auth.method.userChangePassword, { name: "ann", password: "secret" }, await root());
  await server.clock.advance(SETTLED_MS);
  expect(copy.setup.isFileFailing).toBe(false);
  const isRecorded = () =>
    server.member.keyspace.auth.permissions(USERS_RECORD_ROLE)!.some(({ key }) => utf8Text(key).includes(" replaced "));
  expect(isRecorded()).toBe(true);
  await server.call(Auth.method.userDelete, { name: "ann" }, await root());
  await copy.edit(fileOf({}, {}));
  expect(isRecorded()).toBe(false);
});

test("a member with an older copy does not set a revoked password again", async () => {
  const [server, copy] = await startWith(WITH_PASSWORD);
  const older = await Copy.start(server, "older", WITH_PASSWORD);
  await copy.edit(WITHOUT_PASSWORD);
  await older.restart();
  expect([await canLogIn(server, "ann"), older.codes]).toEqual([false, ["USERS_FILE_DIFFERS"]]);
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
  for (let stepCount = 1; stepCount <= 9; stepCount++) {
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
