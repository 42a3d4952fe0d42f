import { deepEqual, match, ok, rejects } from "node:assert/strict";
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { Archive } from "../../../src/backup/mod.ts";
import { parseDuration } from "../../../src/base/text/duration.ts";
import { openObjects, withKeys } from "../../../src/cli/backup/objects.ts";
import { silentLogger } from "../../../src/io/log.ts";
import { systemCompression } from "../../../src/io/stores/mod.ts";
import { systemClock, systemCrypto, systemDisk } from "../../../src/io/system/mod.ts";
import { RevisionTimes } from "../../../src/member/times/revision_times.ts";
import { IncarnationFile } from "../../../src/member/mod.ts";
import {
  EXPORT_NAMES,
  FIXTURE_ADVERTISED_PORT,
  fixtureNames,
  HELD_ENDPOINT,
  heldFlags,
  IDLE_MS,
  jwtFlags,
  type Jwts,
  type Logins,
  LOGINS_FLAGS,
  MANAGED_ENDPOINT,
  MANAGED_LARGE_COUNT,
  managedFlags,
  managedLargeValue,
  PROVISIONED_CLIENT,
  PROVISIONED_FLAGS,
  RETENTION_RAN_MS,
  RETENTIONS,
  revisionOf,
  unpackFixture,
  usersFileOf,
  waitForHold,
} from "../../compatibility/fixtures.ts";
import { until } from "../../harness/until.ts";
import { execute, executeOrThrow } from "../../processes/execute.ts";
import { Process } from "../../processes/process.ts";
import { type Case, type Context, expectEqual } from "../context.ts";
import type { Server, ServerKind } from "../process.ts";
import { programPath } from "../tools.ts";

const PEER_URL = `http://127.0.0.1:${FIXTURE_ADVERTISED_PORT + 1}`;
const IDENTITY = [
  ...["--name", "interop", "--initial-advertise-peer-urls", PEER_URL, "--initial-cluster", `interop=${PEER_URL}`],
];
const GRACE_MS = 72 * 3_600_000;

export const storedData: Case = {
  name: "stored_data",
  isGate: true,
  about: "data directories, snapshots and backup archives of earlier releases open whole, and etcd takes them back",
  async run(context) {
    const data = fixtureNames("data");
    const archives = fixtureNames("archive");
    const logins = fixtureNames("logins");
    const jwts = fixtureNames("jwt");
    const managed = fixtureNames("managed");
    const provisioned = fixtureNames("provisioned");
    for (const name of data) await openData(context, unpackFixture(name, context.directory));
    for (const name of archives) await openArchives(context, unpackFixture(name, context.directory));
    for (const name of logins) await openLogins(context, unpackFixture(name, context.directory));
    for (const name of jwts) await openJwts(context, unpackFixture(name, context.directory));
    for (const name of managed) await openManaged(context, unpackFixture(name, context.directory));
    for (const name of provisioned) await openProvisioned(context, unpackFixture(name, context.directory));
    return [...data, ...archives, ...logins, ...jwts, ...managed, ...provisioned].join(", ");
  },
};

async function openData(context: Context, folder: string): Promise<void> {
  const restored = join(folder, "restored");
  await context.keelson([
    "snapshot",
    "restore",
    join(folder, "snapshot.db"),
    "--data-dir",
    restored,
    "--bump-revision=0",
    "--initial-cluster-token=etcd-cluster",
    "--initial-cluster-token=etcd-cluster",
    ...IDENTITY,
  ]);
  for (const [name, stateName] of [["killed", "killed"], ["stopped", "stopped"], ["restored", "stopped"]]) {
    const directory = join(folder, name);
    const server = await start(context, "subject", directory);
    const state = recorded(folder, stateName);
    const found = await stateOf(server, /^auth /m.test(state) ? [] : ["--without-auth"]);
    expectEqual(`${directory} has changed`, state, found);
    await executeOrThrow(programPath("state"), ["populate", "--endpoint", server.endpoint, "--ops", "20"]);
    const written = await stateOf(server);
    await server.stop();
    const etcd = await start(context, "etcd", directory);
    expectEqual(`etcd finds something else in ${directory}`, await stateOf(etcd), written);
    await etcd.stop("SIGKILL");
  }
}

async function openArchives(context: Context, folder: string): Promise<void> {
  for (const [name, keyFlags] of Object.entries({ plain: [], encrypted: ["--backup-key-file", join(folder, "key")] })) {
    const from = ["--from", `file://${join(folder, name)}`, ...keyFlags];
    await readVerified(join(folder, name), keyFlags[1] ?? "");
    await context.keelson(["backup", "verify", "--max-age=0", ...from]);
    for (const moment of ["earlier", "latest"]) {
      const state = recorded(folder, moment);
      const directory = join(folder, `${name}-${moment}`);
      const target = moment === "latest" ? [] : ["--to-revision", String(revisionOf(state))];
      const output = ["--bump-revision", "0", "--data-dir", directory, ...IDENTITY];
      await context.keelson(["backup", "restore", ...from, ...target, ...output]);
      const server = await start(context, "subject", directory);
      expectEqual(`${directory} has changed`, withoutIds(state), withoutIds(await stateOf(server)));
      await server.stop("SIGKILL");
    }
  }
  if (existsSync(join(folder, "plain", "timelines"))) await followPointers(context, join(folder, "plain"));
  if (existsSync(join(folder, "work"))) await continueGrace(context, folder);
}

/** A base that `backup verify` has only read counts as checked, but not as proven. */
async function readVerified(path: string, keyFile: string): Promise<void> {
  const names = readdirSync(path, { recursive: true, encoding: "utf8" });
  const read = names.filter((name) => name.endsWith("-read.json")).map((name) => parseInt(basename(name), 10));
  if (read.length === 0) return;
  const objects = await withKeys(openObjects(`file://${path}`, {}, () => {}), keyFile);
  const archive = new Archive({ objects, crypto: systemCrypto, compression: systemCompression, log: silentLogger });
  await archive.open();
  const [timeline] = await archive.timelines();
  deepEqual([await timeline.verified({ orRead: true }), await timeline.verified()], [read, []]);
}

/** Only the file `retention` tells the archiver of the longer retention, and of the time that it has already waited. */
async function continueGrace(context: Context, folder: string): Promise<void> {
  const server = await start(context, "subject", join(folder, "source"));
  const store = join(folder, "store");
  mkdirSync(store);
  const archiver = context.launch(`${basename(folder)}-archiver`, [
    ...[...context.subject, "backup", "run", "--to", store, "--work-dir", join(folder, "work")],
    ...["--data-dir", server.dataDirectory, "--endpoints", server.endpoint, "--backup-retention", RETENTIONS[1]],
  ]);
  await archiver.logs("not removing old backups yet");
  match(archiver.log(), new RegExp(`retention of only ${RETENTIONS[1]}\\w*, down from ${RETENTIONS[0]}`));
  const remaining = /remaining\W+(\w+)/.exec(archiver.log())![1];
  ok(parseDuration(remaining)! <= GRACE_MS - RETENTION_RAN_MS, `the wait has begun again: ${remaining} remain`);
  await Promise.all([archiver.stop("SIGKILL"), server.stop("SIGKILL")]);
}

/** Without its last chunk and its heartbeats, only a pointer shows that the archive was longer. */
async function followPointers(context: Context, archive: string): Promise<void> {
  const names = readdirSync(archive, { recursive: true, encoding: "utf8" }).sort();
  const lastChunk = names.findLast((name) => name.endsWith(".log"))!;
  for (const name of [lastChunk, ...names.filter((name) => name.includes("-alive-"))]) rmSync(join(archive, name));
  await rejects(context.keelson(["backup", "verify", "--max-age=0", "--from", `file://${archive}`]), /ends early/);
}

async function openLogins(context: Context, folder: string): Promise<void> {
  const data = join(folder, "data");
  const outdated = join(folder, "outdated.tokens");
  if (existsSync(outdated)) {
    // The database has a later logout than this file knows, so no token of the file can be trusted.
    const copy = join(folder, "outdated");
    await executeOrThrow("cp", ["--archive", data, copy]);
    copyFileSync(outdated, join(copy, "member", "tokens"));
    deepEqual(await acceptedTokens(context, folder, copy, LOGINS_FLAGS), ["logged"] satisfies (keyof Logins)[]);
  }
  deepEqual(await acceptedTokens(context, folder, data, LOGINS_FLAGS), ["saved", "logged"] satisfies (keyof Logins)[]);
}

async function openJwts(context: Context, folder: string): Promise<void> {
  const accepted = await acceptedTokens(context, folder, join(folder, "data"), jwtFlags(folder));
  deepEqual(accepted, ["own"] satisfies (keyof Jwts)[]);
}

/** Returns the names of the fixture's tokens that a member on `data` accepts. It must refuse the others with 401. */
async function acceptedTokens(context: Context, folder: string, data: string, flags: string[]): Promise<string[]> {
  const server = await start(context, "subject", data, flags);
  const accepted: string[] = [];
  const tokens: Record<string, string> = JSON.parse(readFileSync(join(folder, "tokens.json"), "utf8"));
  for (const [name, authorization] of Object.entries(tokens)) {
    const init = { method: "POST", headers: { authorization }, body: "{}" };
    const { status } = await fetch(`${server.url}/v3/auth/user/list`, init);
    if (status === 200) accepted.push(name);
    else deepEqual({ name, status }, { name, status: 401 });
  }
  await server.stop("SIGKILL");
  return accepted;
}

/** etcd's client connects with the certificate of that release, so the secret still gives the same CA. */
async function openManaged(context: Context, folder: string): Promise<void> {
  if (existsSync(join(folder, "idle.txt"))) await readTimes(folder);
  const member = context.launch(basename(folder), [...context.subject, ...managedFlags(folder)]);
  await member.logs("ready to serve client requests");
  const certificate = (name: string) => join(folder, "certs", name);
  const connection = [
    ...["--endpoints", MANAGED_ENDPOINT, "--command-timeout", "60s", "--cacert", certificate("ca.crt")],
    ...["--cert", certificate("root.crt"), "--key", certificate("root.key")],
  ];
  const etcdctl = async (...args: string[]) => await execute(programPath("etcdctl"), [...args, ...connection]);
  const valueOf = async (key: string) => (await etcdctl("get", key, "--print-value-only")).stdout;
  expectEqual("the hash has changed", recorded(folder, "hash"), (await etcdctl("endpoint", "hashkv")).stdout);
  for (const i of [0, MANAGED_LARGE_COUNT - 1]) {
    if (await valueOf(`/large/${i}`) !== `${managedLargeValue(i)}\n`) throw new Error(`/large/${i} has changed`);
  }
  match((await etcdctl("put", "/acme/third", "key")).stderr, /namespace.*acme/, "the namespace's key limit holds");
  for (const name of EXPORT_NAMES.filter((name) => existsSync(join(folder, name)))) {
    await context.keelson(["import", join(folder, name), "--prefix", `/${name}/`, "--yes", ...connection]);
    const values = await valueOf(`/${name}/color`) + await valueOf(`/${name}/size`);
    expectEqual(`${name} has changed`, "blue\nlarge\n", values);
  }
  const plan = join(folder, "rollback.plan");
  if (existsSync(plan)) {
    const values = async () => await valueOf("/plan/color") + await valueOf("/plan/size");
    expectEqual("the rollback's result has changed", "red\nsmall\n", await values());
    await context.keelson(["rollback", "--undo", plan, "--yes", ...connection]);
    expectEqual("the plan has changed", "green\n", await values());
  }
  if (existsSync(join(folder, "cluster.txt"))) await replaceExport(context, folder, connection);
  await member.stop("SIGKILL");
  if (existsSync(join(folder, "held"))) await openHeld(context, folder);
  if (existsSync(join(folder, "succeeded"))) await restoreSuccessor(context, folder);
}

/** The backup has the timelines of a cluster and of its restored successor, but no head. The recorded ancestry decides. */
async function restoreSuccessor(context: Context, folder: string): Promise<void> {
  const directory = join(folder, "successor");
  const from = `file://${join(folder, "succeeded")}`;
  await context.keelson(["backup", "restore", "--from", from, "--data-dir", directory, ...IDENTITY]);
  const server = await start(context, "subject", directory);
  const value = await context.keelson(["get", "volume", "--print-value-only", "--endpoints", server.endpoint]);
  expectEqual("the successor's data is not restored", "new\n", value.stdout);
  await server.stop("SIGKILL");
}

async function openProvisioned(context: Context, folder: string): Promise<void> {
  const keelson = async (...args: string[]) => (await context.keelson(args, { directory: folder })).stdout;
  const call = (...args: string[]) => keelson(...args, ...PROVISIONED_CLIENT).catch(() => "");
  const launch = (name: string) => {
    const command = [...context.subject, ...PROVISIONED_FLAGS, "--data-dir", name];
    return context.adopt(new Process(join(folder, `${name}.log`)).launch(command, { directory: folder }));
  };

  // Only the survivor's record of its backup leads to the last write.
  await keelson("recover", "--data-dir", "survivor", "--yes");
  const recovered = launch("survivor");
  const value = await until(async () => await call("get", "key", "--print-value-only") || undefined, "it serves");
  expectEqual("recover has not used the member's backup", "latest\n", value);
  await recovered.stop("SIGKILL");

  // Only the record of the applied file tells a grant that has left the file from one that was made by hand.
  writeFileSync(join(folder, "users.yaml"), usersFileOf(["kept/"]));
  const member = launch("data");
  const grants = async () => (await call("role", "get", "app")).match(/(?<=\[)\w+\//g)?.join();
  await member.reaches(async () => await grants() === "kept/,manual/", "revokes only what has left the file");
  await member.stop("SIGKILL");

  await keelson("snapshot", "restore", "restored.db", "--data-dir", "from-file");
  const historyOf = async (name: string) => (await IncarnationFile.open(systemDisk, join(folder, name))).record.history;
  const [parent] = (await historyOf("from-file")).ancestors;
  deepEqual(parent.marks, (await historyOf("data")).marks, "the file's ancestors were not read");
}

/** The notes are read, whatever follows them in the file. */
async function readTimes(folder: string): Promise<void> {
  const revision = Number(recorded(folder, "idle"));
  const path = join(folder, "times");
  copyFileSync(join(folder, "data", "member", "times"), path);
  const parts = { clock: systemClock, disk: systemDisk, log: silentLogger, path };
  const member = { revision: () => revision, whenDurable: () => Promise.resolve(), isFollowing: () => true };
  const times = new RevisionTimes({ ...parts, ...member, catchUp: (settle) => settle(true) });
  await times.start(Promise.resolve());
  const ms = times.timeOf(revision);
  await times.stop();
  ok(ms > 0 && ms <= Date.now() - IDLE_MS, "the notes in member/times were not read");
}

/** The export names its cluster, so only that cluster may replace it. */
async function replaceExport(context: Context, folder: string, connection: readonly string[]): Promise<void> {
  const other = await start(context, "subject", join(folder, "other"));
  const command = ["export", "--prefix", "/acme/", join(folder, "acme.export")];
  const refusal = new RegExp(`was made for cluster ${recorded(folder, "cluster")},`);
  await rejects(context.keelson([...command, "--endpoints", other.endpoint]), refusal);
  await other.stop("SIGKILL");
  await context.keelson([...command, ...connection]);
}

/** The backup that caused the hold is gone, so the member can know its facts only from the disk. */
async function openHeld(context: Context, folder: string): Promise<void> {
  const directory = join(folder, "held");
  const member = context.launch(`${basename(folder)}-held`, [...context.subject, ...heldFlags(directory)]);
  deepEqual(await waitForHold(), JSON.parse(readFileSync(join(folder, "hold.json"), "utf8")));
  await context.keelson(["resolve", "--data-dir", directory, "--keep"]);
  const get = () => execute(programPath("etcdctl"), ["get", "volume", "--endpoints", HELD_ENDPOINT]);
  await until(async () => (await get()).stdout === "volume\nold\n", "the held data is served");
  await member.stop("SIGKILL");
}

/** A cluster that is restored from an archive has ids of its own. */
function withoutIds(state: string): string {
  return state.replace(/^(cluster|member) \w+/gm, "$1");
}

function recorded(folder: string, name: string): string {
  return readFileSync(join(folder, `${name}.txt`), "utf8");
}

async function stateOf(server: Server, flags: string[] = []): Promise<string> {
  return (await executeOrThrow(programPath("state"), ["record", "--endpoint", server.endpoint, ...flags])).stdout;
}

function start(context: Context, kind: ServerKind, dataDirectory: string, flags: string[] = []): Promise<Server> {
  return context.startServer(kind, { dataDirectory, flags, advertisedPort: FIXTURE_ADVERTISED_PORT });
}
