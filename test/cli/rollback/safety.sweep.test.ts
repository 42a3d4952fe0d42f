/** A rollback or import finishes, or changes nothing. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { utf8 } from "../../../src/base/bytes.ts";
import { connect } from "../../../src/client/grpc/mod.ts";
import { KV, Lease, Maintenance } from "../../../src/client/messages/mod.ts";
import type { Client } from "../../../src/client/mod.ts";
import { startServer, type TestServer } from "../../http/support.ts";
import { runTool } from "../tool.ts";

let server: TestServer;
let etcd: Client;
let directory: string;
beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "keelson-plans-"));
  server = await startServer();
  etcd = connect(server.url);
});
afterAll(async () => {
  etcd.close();
  await server.stop();
  rmSync(directory, { recursive: true });
});

function run(line: string) {
  const environment = { ETCDCTL_ENDPOINTS: `127.0.0.1:${server.port}`, TMPDIR: directory };
  return runTool(line.split(" "), { program: "keelson", environment });
}

const printed = (text: string, label: string): string =>
  new RegExp(`^${label}.*\\n  keelson (.*)$`, "m").exec(text)![1];
const state = async (prefix: string) =>
  (await etcd.list(prefix)).map((entry) => `${entry.key}=${entry.text()}`).join(" ");
const revision = async () => Number((await etcd.call(KV.range, { key: utf8("any") })).header!.revision);
const compact = async () => await run(`compaction ${await etcd.put("marker", "")} --physical`);

/** Returns the revision after them. */
async function putAll(...keys: string[]): Promise<number> {
  for (const key of keys) await etcd.put(key, "old");
  return await revision();
}

async function expectRefusal(line: string, text: string | RegExp): Promise<void> {
  const before = [await revision(), readdirSync(directory)];
  const { code, error } = await run(line);
  expect(error).toMatch(text);
  expect([code > 0, await revision(), readdirSync(directory)]).toEqual([true, ...before]);
}

/** Expects a refusal, of which a dry run warns. With --force, the changes are written and undone. */
async function expectDoubt(line: string, text: RegExp): Promise<void> {
  await expectRefusal(`${line} --yes`, new RegExp(`${text.source}[^]*add --force`));
  expect(await run(`${line} --dry-run`)).toMatchObject({ code: 0, error: expect.stringMatching(text) });
  const { code, out, error } = await run(`${line} --yes --force -w json`);
  expect([code, JSON.parse(out)]).toMatchObject([0, { doubts: [], warnings: [] }]);
  expect((await run(`${printed(error, "To undo")} --yes`)).code).toBe(0);
}

/** A rollback that has created `red/old`, and was refused before it created the keys of `white`. */
async function stoppedHalfway(name: string): Promise<string> {
  const good = await putAll(`/${name}/red/old`, `/${name}/white/1`, `/${name}/white/2`);
  await etcd.deleteAll(`/${name}/`);
  await etcd.put(`/${name}/new`, "");
  await run(`namespace create ${name} --prefix /${name}/ --each`);
  await run(`namespace update ${name} --child white --keys 1`);
  const { code, out, error } = await run(
    `rollback --prefix /${name}/ --to-revision ${good} --yes --force --skip-checks`,
  );
  expect([code, await state(`/${name}/`)]).toEqual([1, `/${name}/new= /${name}/red/old=old`]);
  expect(error).toContain("is limited to 1 key");
  await run(`namespace delete ${name}`);
  return out;
}

test("after a compaction, a stopped rollback is continued or undone from its file", async () => {
  const [first, second] = [await stoppedHalfway("a"), await stoppedHalfway("b")];
  await compact();
  expect((await run(printed(first, "To continue"))).code).toBe(0);
  expect(await state("/a/")).toBe("/a/red/old=old /a/white/1=old /a/white/2=old");
  const undone = await run(`${printed(second, "To undo")} --yes`);
  expect([undone.code, await state("/b/")]).toEqual([0, "/b/new="]);
  await run(`${printed(undone.out, "To undo")} --yes`);
  expect(await state("/b/")).toBe("/b/new= /b/red/old=old");
});

test("an undo reports the keys that a later command has written for its plan", async () => {
  const out = await stoppedHalfway("c");
  expect((await run(`${printed(out, "To continue")} --overwrite`)).code).toBe(0);
  const undone = await run(`${printed(out, "To undo")} --yes`);
  expect([undone.code, await state("/c/")]).toEqual([1, "/c/white/1=old /c/white/2=old"]);
  expect(undone.out.match(/(?<=^Conflict: )\S+/gm)).toEqual(["/c/new", "/c/white/1", "/c/white/2"]);
  expect(undone.out).not.toContain("ALL its keys");
  await run(`${printed(undone.error, "To overwrite")} --yes`);
  expect(await state("/c/")).toBe("/c/new=");
});

test("a held lock stays, unless --held-keys says otherwise; the printed undo removes what was attached", async () => {
  const empty = await revision();
  const good = await putAll("/held/config");
  await etcd.call(Lease.grant, { ID: 2n, TTL: 3600n });
  await etcd.call(KV.put, { key: utf8("/held/lock"), lease: 2n });
  const locked = await revision();
  const line = `rollback --prefix /held/ --yes --to-revision`;
  expect((await run(`${line} ${good}`)).out).toMatch(/lock \(skipped: it is on a live lease\)[^]*--held-keys remove/);
  expect(await state("/held/")).toBe("/held/config=old /held/lock=");
  expect((await run(`${line} ${empty} --dry-run`)).out).toContain("ALL its keys without a lease will be deleted");
  await run(`${line} ${good} --held-keys remove`);
  expect(await state("/held/")).toBe("/held/config=old");
  const { out } = await run(`${line} ${locked} --live-leases attach`);
  expect(await state("/held/")).toBe("/held/config=old /held/lock=");
  await run(`${printed(out, "To undo")} --yes`);
  expect(await state("/held/")).toBe("/held/config=old");
});

test.each(["history", "compacted", "base-revision"])("continuing does not revive a deleted key (%s)", async (kind) => {
  const prefix = `/${kind}/`;
  const good = await putAll(`${prefix}1`, `${prefix}2`);
  await etcd.deleteAll(prefix);
  const line = `rollback --prefix ${prefix} --to-revision ${good} --yes`;
  const base = await revision();
  const { out } = await run(line);
  await etcd.delete(`${prefix}1`);
  if (kind === "compacted") await compact();
  const continued = await run(
    kind === "base-revision" ? `${line} --base-revision ${base}` : printed(out, "To continue"),
  );
  expect([continued.code, await state(prefix)]).toEqual([1, `${prefix}2=old`]);
  expect(continued.out).toContain(`Conflict: ${prefix}1 ${kind === "compacted" ? "may have been" : "was"} deleted`);
  expect((await run(`${printed(continued.error, "To overwrite")} --yes`)).code).toBe(0);
  expect(await state(prefix)).toBe(`${prefix}1=old ${prefix}2=old`);
});

test("continuing after an undo names it as a possible cause of the conflicts", async () => {
  const good = await putAll("/undone/1");
  await etcd.put("/undone/1", "new");
  const { out } = await run(`rollback --prefix /undone/ --to-revision ${good} --yes`);
  await run(`${printed(out, "To undo")} --yes`);
  const continued = await run(`${printed(out, "To continue")} --force --skip-checks`);
  expect(printed(continued.error, "To overwrite")).toEndWith("--overwrite --skip-checks");
  expect(continued.out).toContain("Conflict: /undone/1 was written by an --undo or another client at revision");
  expect(continued.error).toContain("an --undo or other clients changed 1 key");
});

test("a plan file is private, and a damaged or foreign one is refused", async () => {
  const path = join(directory, "named.plan");
  const copy = join(directory, "copy.plan");
  const good = await putAll("/file/1");
  await etcd.deleteAll("/file/");
  const line = `rollback --prefix /file/ --to-revision ${good} --yes --plan-file ${path}`;
  await run(line);
  expect(statSync(path).mode & 0o777).toBe(0o600);
  await expectRefusal(line, "cannot create the plan file");
  const bytes = readFileSync(path);
  for (const variant of [bytes.subarray(0, -1), bytes.with(-12, bytes.at(-12)! ^ 1), utf8("keelson export 1\n")]) {
    writeFileSync(copy, variant);
    await expectRefusal(`rollback --undo ${copy} --yes`, /damaged|not a plan file/);
  }
  await expectRefusal(`rollback --undo ${path} --prefix /file/`, "mutually exclusive");
  await expectRefusal("rollback --continue=", "is empty");
});

test("a quota is checked before the first write, by the dry run too, also for a new child", async () => {
  const good = await putAll("/q/red/1", "/q/red/2");
  await etcd.deleteAll("/q/");
  await compactAfterExport(good);
  await run("namespace create q --prefix /q/ --each --keys 1");
  for (const flag of ["--dry-run", "--yes"]) {
    await expectRefusal(
      `import ${directory}/q.export ${flag}`,
      /"q" \(prefix "\/q\/red\/"\) is limited to 1 key, and the changes add 2/,
    );
  }
  await run("namespace update q --keys 2 --read-only --requests-per-second 1 --history-bytes 1");
  expect((await run(`import ${directory}/q.export --yes`)).code).toBe(0);

  async function compactAfterExport(good: number) {
    await run(`export --prefix /q/ --to-revision ${good} ${directory}/q.export`);
    await compact();
  }
});

test("root rolls back under NOSPACE; CORRUPT is reported before the first write", async () => {
  const good = await putAll("/alarm/1");
  await etcd.deleteAll("/alarm/");
  const line = `rollback --prefix /alarm/ --to-revision ${good} --yes`;
  await etcd.call(Maintenance.alarm, { action: 1, memberID: 7n, alarm: 2 });
  await expectRefusal(line, /corrupt/i);
  await run("alarm disarm");
  await etcd.call(Maintenance.alarm, { action: 1, memberID: 7n, alarm: 1 });
  expect([(await run(line)).code, await state("/alarm/")]).toEqual([0, "/alarm/1=old"]);
  expect((await run("alarm disarm")).out).toContain("NOSPACE");
});

test("a prefix that is probably a mistake is refused, unless forced", async () => {
  const good = await putAll("/team1/a", "/team10/a", "/teams/red/a", "/teams/blue/a");
  await run(`export --prefix /team1/ ${directory}/team1.export`);
  await run(`export --prefix /none/ ${directory}/none.export`);
  await run("namespace create teams --prefix /teams/ --each");
  for (const key of ["/team10/a", "/teams/red/a"]) await etcd.put(key, "new");
  for (
    const [line, text] of [
      [`rollback --prefix /team1 --to-revision ${good}`, "also matches /team10/a"],
      [`rollback --prefix /teams/ --to-revision ${good}`, "covers 2 tenants: /teams/blue/, /teams/red/"],
      [`rollback --prefix / --to-revision ${good}`, "probably a mistake"],
      [`import ${directory}/team1.export --prefix /team1 --prune`, 'ends in "/"'],
      [`import ${directory}/team1.export --prefix //`, "unset shell variable"],
      [`import ${directory}/none.export --prefix /team1/ --prune`, "no key with this prefix"],
    ]
  ) await expectRefusal(`${line} --yes`, text);
  const warning = async (prefix: string) =>
    (await run(`export --prefix ${prefix} --force ${directory}/doubtful.export`)).error;
  expect(await warning("/team1")).toContain("also matches /team10/a");
  expect(await warning("/teams/")).toContain("covers 2 tenants");
  expect(await warning("/teams/red/")).toBe("");
  const forced = await run(`rollback --prefix /teams/ --to-revision ${good} --yes --force`);
  // With a plan file, --force would accept another cluster.
  expect([forced.code, forced.out]).toEqual([0, expect.not.stringContaining("--force")]);
  expect((await run(`${printed(forced.out, "To undo")} --yes`)).code).toBe(0);
  expect(await state("/teams/red/")).toBe("/teams/red/a=new");
});

test("a prefix with an empty segment or stray white space is refused, but not one with a URL", async () => {
  const good = await putAll("/odd/a", "/odd//a", "/odd/http://host/a");
  const file = `${directory}/odd.export`;
  await run(`export --prefix /odd/ ${file}`);
  await etcd.deleteAll("/odd/");
  await expectDoubt(`rollback --prefix /odd// --to-revision ${good}`, /has an empty segment/);
  for (const prefix of ["\\x20/odd2/", "/odd2\\x20/", "/odd2\r/", "/\todd2/"]) {
    await expectDoubt(`import ${file} --prefix ${prefix}`, /has white space/);
  }
  expect((await run(`rollback --prefix /odd/http://host/ --to-revision ${good} --yes`)).code).toBe(0);
  expect((await run(`import ${file} --prefix /odd\\x20two/ --yes`)).code).toBe(0);
});

test("an import that prunes /t/$UNSET is refused, also without namespaces", async () => {
  await putAll("/t/red/color", "/t/red/users/1", "/t/red/users/2", "/t/blue/color", "/template/color", "/x/y/color");
  const exported = async (prefix: string) => {
    const path = `${directory}/${prefix.replaceAll("/", "_")}.export`;
    await run(`export --prefix ${prefix} ${path}`);
    return `import ${path} --prune --prefix`;
  };
  const [red, template, deep] = [await exported("/t/red/"), await exported("/template/"), await exported("/x/y/")];
  for (const line of [red, template, deep]) await expectDoubt(`${line} /t/`, /last segment/);
  // An earlier slip without --prune has left a key that the files have too.
  await etcd.put("/t/color", "old");
  for (const line of [red, template, deep]) await expectDoubt(`${line} /t/`, /last segment/);
  const file = `${directory}/tenant.yaml`;
  const write = (keys: string) => writeFileSync(file, `prefix: /t/\nkeys: ${keys}`);
  write("{ /t/color: new }");
  await expectDoubt(`import ${file} --prune`, /last segment.* 2 whole folders: \/t\/blue\/, \/t\/red\//);
  // Most keys are deleted here too, but only one whole folder.
  write("{ /t/red/color: old }");
  expect(await run(`import ${file} --prune --dry-run`)).toMatchObject({ code: 0, error: "" });
  // Resetting one tenant deletes most of its keys on purpose.
  expect([(await run(`${template} /t/red/ --yes`)).code, await state("/t/red/")]).toEqual([0, "/t/red/color=old"]);
  expect([(await run(`${red} /t/ --yes --force`)).code, await state("/t/blue/")]).toEqual([0, ""]);
});

test.each([["u:red:", "u:"], ["app.red.", "app."], ["/pattern/", "/single/"]])(
  "an export of %s prunes %s, whose keys it lacks, only with --force",
  async (from, parent) => {
    await putAll(`${from}a`, `${parent}blue${parent.at(-1)}a`);
    const path = `${directory}/parent${from.length}.export`;
    const line = `import ${path} --prune --prefix`;
    await run(`export --prefix ${from} ${path}`);
    await expectDoubt(`${line} ${parent}`, /last segment.* none of its keys/);
    for (const name of ["blue", "new"]) {
      expect((await run(`${line} ${parent}${name}${parent.at(-1)} --yes`)).code).toBe(0);
    }
  },
);

test("a command that is run again names the plan of its interrupted run", async () => {
  await putAll("/again/red/1", "/again/white/1", "/again/white/2");
  await run(`export --prefix /again/ ${directory}/again.export`);
  await etcd.deleteAll("/again/");
  await etcd.put("/again/new", "");
  await run("namespace create again --prefix /again/ --each");
  await run("namespace update again --child white --keys 1");
  const line = `import ${directory}/again.export --prune --yes`;
  const named = `${line} --plan-file ${directory}/again.plan`;
  const stopped = await run(`${named} --force --skip-checks`);
  expect([stopped.code, await state("/again/")]).toEqual([1, "/again/new= /again/red/1=old"]);
  await run("namespace delete again");

  await expectRefusal(named, /earlier run \(Import of[^]*keelson rollback --continue \S+again.plan\n/);
  const second = await run(line);
  await run(`${printed(second.out, "To undo")} --yes`);
  expect(await state("/again/")).toBe("/again/new= /again/red/1=old");
  await run(`${printed(second.error, "Warning: An interrupted run")} --yes`);
  expect(await state("/again/")).toBe("/again/new=");
  expect(await run(line)).toMatchObject({ code: 0, error: "" });
});

test("a copy is not attached to the original's lease", async () => {
  await etcd.call(Lease.grant, { ID: 1n, TTL: 3600n });
  await etcd.call(KV.put, { key: utf8("/original/leader"), lease: 1n });
  await run(`export --prefix /original/ ${directory}/original.export`);
  const line = `import ${directory}/original.export --prefix /copy/ --yes`;
  expect([(await run(line)).out, await state("/copy/")]).toEqual([expect.stringContaining("--live-leases"), ""]);
  await run(`${line} --live-leases detach`);
  expect([await state("/copy/"), (await etcd.call(Lease.timeToLive, { ID: 1n, keys: true })).keys.length])
    .toEqual(["/copy/leader=", 1]);
});

test("a user's permissions and limits are checked before the first write", async () => {
  const good = await putAll("/u/a/1", "/u/b/1", "/u/c/1");
  await etcd.put("/u/a/0", "deleted");
  await etcd.delete("/u/c/1");
  for (
    const line of [
      ...["user add root:r", "user grant-role root root", "user add ann:a", "role add ann", "user grant-role ann ann"],
      ...["role grant-permission ann --prefix read /u/", "role grant-permission ann --prefix readwrite /u/a/"],
      "auth enable",
    ]
  ) await run(line);
  const rollBack = () => run(`rollback --prefix /u/ --to-revision ${good} --yes --user ann:a`);
  const asRoot = (line: string) => run(`${line} --user root:r`);
  expect((await rollBack()).error).toMatch(/nothing was changed.*\nPermission denied/);
  await asRoot("role grant-permission ann --prefix readwrite /u/c/");
  await asRoot("namespace create u --prefix /u/ --history-bytes 5");
  expect((await rollBack()).error).toMatch(/nothing was changed.*\n.*limited to 5 bytes of history/);
  await asRoot("namespace update u --history-bytes 0");
  expect((await rollBack()).out).toContain("1 created, 0 updated, 1 deleted");
  // Reading the cluster's identity needs no watcher, and waits for the rate limit.
  await asRoot("namespace update u --watchers 1 --requests-per-second 1");
  const tenant = connect(server.url, { user: "ann", password: "a" });
  try {
    await tenant.watch("/u/a/1").begun;
    const path = join(directory, "u.yaml");
    expect(await run(`export --prefix /u/ ${path} --user ann:a`)).toMatchObject({ code: 0, error: "" });
    expect(readFileSync(path, "utf8")).toMatch(/Cluster: \w+-\w{12}\n/);
  } finally {
    tenant.close();
  }
});
