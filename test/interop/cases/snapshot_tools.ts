import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { fromBinary } from "@bufbuild/protobuf";
import { clockRevision } from "../../../src/base/history/raised_revisions.ts";
import { KeyValueSchema } from "../../../src/gen/mvccpb/kv_pb.ts";
import { until } from "../../harness/until.ts";
import { execute, executeOrThrow, type Execution } from "../../processes/execute.ts";
import { Cluster, named } from "../cluster/cluster.ts";
import { type Case, type Context, expectEqual } from "../context.ts";
import type { Server, ServerKind } from "../process.ts";
import { programPath } from "../tools.ts";

const OPERATIONS = 1000;

/**
 * This case uses random data. test/cli/utl/recorded.test.ts compares the output formats and the refusals on a fixed
 * file.
 */
export const snapshotTools: Case = {
  name: "snapshot_tools",
  about: "snapshots saved, checked and restored, hashkv, defrag and migrate: etcd's tools and ours on the same files",
  async run(context) {
    const files = await saveSnapshots(context);
    for (const file of files) await compareReports(context, file);
    // One file per server and per tool is enough, because the files have just been shown to be equivalent.
    const bump = ["--bump-revision", "1000", "--mark-compacted"];
    const bumped = context.settings.seed % 2;
    for (const [i, file] of [files[0], files[3]].entries()) {
      await compareRestores(context, file, i === bumped ? bump : []);
    }
    await compareClusters(context, files[0]!);
    const directories = readdirSync(context.directory).filter((name) => name.endsWith(".etcd"));
    for (const name of directories) await compareMaintenance(context, join(context.directory, name));
    return `seed ${context.settings.seed}: ${files.length} snapshots, ${directories.length} directories`;
  },
};

// --- the two programs ---

/** Runs one of Keelson's tools, which are subcommands with the names of etcd's. */
function ours(context: Context, args: string[], directory?: string): Promise<Execution> {
  return context.attempt(args, { directory });
}

function theirs(args: string[], directory?: string): Promise<Execution> {
  return execute(programPath(args[1] === "save" ? "etcdctl" : "etcdutl"), args, { directory });
}

/** Returns what scripts see: the exit code, standard output and the error. The log and the usage text may differ. */
function visible({ code, stdout, stderr }: Execution): string {
  const error = stderr.split("\n").find((line) => line.startsWith("Error: ")) ?? "";
  return `${stdout}${error}\nexit code ${code}`;
}

async function compare(context: Context, args: string[], directories: { theirs: string; ours: string }): Promise<void> {
  const [etcd, subject] = await Promise.all([
    theirs(args, directories.theirs),
    ours(context, args, directories.ours),
  ]);
  expectEqual(`${args.join(" ")}:`, visible(etcd), visible(subject));
}

async function oursOrThrow(context: Context, args: string[]): Promise<void> {
  const result = await ours(context, args);
  if (result.code !== 0) throw new Error(`keelson ${args.join(" ")} exited with ${result.code}\n${result.stderr}`);
}

/** A new directory with a copy of `path` in it. */
function copyOf(context: Context, path: string, name: string): string {
  const directory = join(context.directory, name);
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  cpSync(path, join(directory, basename(path)), { recursive: true });
  return directory;
}

// --- snapshots of both servers, by both clients ---

async function saveSnapshots(context: Context): Promise<string[]> {
  const files: string[] = [];
  for (const server of await context.startBoth()) {
    await populate(server, context.settings.seed);
    const byEtcd = join(context.directory, `${server.kind}-by-etcdctl.db`);
    const byUs = join(context.directory, `${server.kind}-by-keelson.db`);
    const etcd = await theirs(["snapshot", "save", byEtcd, "--endpoints", server.endpoint]);
    const subject = await ours(context, ["snapshot", "save", byUs, "--endpoints", server.endpoint]);
    expectEqual("snapshot save:", visible(etcd), visible(subject).replace("-by-keelson", "-by-etcdctl"));
    for (const path of [byEtcd, byUs]) {
      expectEqual("file mode", "600", (await executeOrThrow("stat", ["-c", "%a", path])).stdout.trim());
    }
    files.push(byEtcd, byUs);
    const answers = [
      await execute(programPath("etcdctl"), ["defrag", "--endpoints", server.endpoint]),
      await ours(context, ["defrag", "--endpoints", server.endpoint]),
    ];
    const [first, second] = answers.map((answer) => visible(answer).replace(/took \S+/, "took"));
    expectEqual("defrag --endpoints:", first!, second!);
    await server.stop();
  }
  return files;
}

async function populate(server: Server, seed: number): Promise<void> {
  await executeOrThrow(programPath("state"), [
    ...["populate", "--endpoint", server.endpoint, "--seed", String(seed), "--ops", String(OPERATIONS)],
  ]);
}

// --- what the tools say of a file ---

async function compareReports(context: Context, file: string): Promise<void> {
  const name = basename(file);
  const report = async (...args: string[]) => {
    // Each tool gets its own copy, because etcdutl's hashkv finishes compactions in the file that it is given.
    const directories = { theirs: copyOf(context, file, "report-etcd"), ours: copyOf(context, file, "report-subject") };
    await compare(context, [...args, name], directories);
    if (readFileSync(join(directories.ours, name)).equals(readFileSync(file))) return;
    throw new Error(`${args.join(" ")} has changed ${name}`);
  };
  await report("snapshot", "status", "-w", "json");
  const status = await executeOrThrow(programPath("etcdutl"), ["snapshot", "status", "-w", "json", file]);
  const { revision } = JSON.parse(status.stdout) as { revision: number };
  for (const at of [0, revision - 100, revision - 1]) await report("hashkv", `--rev=${at}`);
}

// --- what they restore ---

async function compareRestores(context: Context, file: string, more: readonly string[]): Promise<void> {
  const directories = {
    theirs: join(context.directory, "restored-etcd"),
    ours: join(context.directory, "restored-subject"),
  };
  for (const directory of Object.values(directories)) rmSync(directory, { recursive: true, force: true });
  const args = ["snapshot", "restore", file, "--name", "interop", "--initial-cluster", "interop=http://127.0.0.1:1"];
  args.push("--initial-advertise-peer-urls", "http://127.0.0.1:1");
  args.push("--bump-revision=0", "--initial-cluster-token=etcd-cluster", ...more);
  await executeOrThrow(programPath("etcdutl"), [...args, "--data-dir", directories.theirs]);
  await oursOrThrow(context, [...args, "--data-dir", directories.ours]);
  const what = `${basename(file)} ${more.join(" ")}`;
  expectEqual(
    `${what}: the databases differ`,
    await contents(directories.theirs, await compactRevisionOf(file)),
    await contents(directories.ours),
  );
  expectEqual(`${what}: the logs differ`, await dumpLog(directories.theirs), await dumpLog(directories.ours));
  // Each server starts on the directory that each tool has restored.
  let expected: string | undefined;
  for (const directory of Object.values(directories)) {
    for (const kind of ["etcd", "subject"] as const) {
      const found = await recordOf(
        context,
        kind,
        copyOf(context, directory, "booted"),
        basename(directory),
        more.length > 0,
      );
      expected ??= found;
      expectEqual(`${what}: ${kind} on ${basename(directory)} finds something else`, expected, found);
    }
  }
}

/**
 * Returns all rows, the revision and the number of keys. The size is omitted, because Keelson's file has no free pages.
 * Keelson's tools execute a scheduled compaction, which etcdutl leaves to the server, so etcdutl's files are compacted
 * here at the `compactRevision` of their source.
 */
async function contents(directory: string, compactRevision = ""): Promise<string> {
  const database = join(directory, "member", "snap", "db");
  await executeOrThrow(programPath("bbolt"), ["check", database]);
  const { stdout } = await executeOrThrow(programPath("etcdutl"), ["snapshot", "status", "-w", "json", database]);
  const { revision, totalKey, version } = JSON.parse(stdout) as Record<string, unknown>;
  const dump = (await executeOrThrow(programPath("dbdump"), [database])).stdout.split("\n");
  const rows = compacted(dump, compactRevision).filter((line) => !line.startsWith(hex("finishedCompactRev")));
  return [JSON.stringify({ revision, totalKey, version }), ...rows].join("\n");
}

function hex(text: string): string {
  return Buffer.from(text).toString("hex");
}

/** The lines of dbdump without the rows that `compactRevision` removes. */
function compacted(dump: string[], compactRevision: string): string[] {
  const start = dump.indexOf("key") + 1;
  const old = dump.slice(start, dump.indexOf("lease")).filter((line) => line.slice(0, 16) <= compactRevision);
  const keyOf = (line: string) => fromBinary(KeyValueSchema, Buffer.from(line.split(" ")[1]!, "hex")).key.join();
  const newest = new Set(new Map(old.map((line) => [keyOf(line), line])).values());
  const isOldTombstone = (line: string) => line.indexOf(" ") === 36 && !line.startsWith(compactRevision);
  return dump.toSpliced(start, old.length, ...old.filter((line) => newest.has(line) && !isOldTombstone(line)));
}

/** Returns the scheduled compact revision in hexadecimal, as in the keys of rows. It is empty if none is scheduled. */
async function compactRevisionOf(database: string): Promise<string> {
  const { stdout } = await executeOrThrow(programPath("dbdump"), [database]);
  return new RegExp(`^${hex("scheduledCompactRev")} (.{16})`, "m").exec(stdout)?.[1] ?? "";
}

async function dumpLog(directory: string): Promise<string> {
  return (await executeOrThrow(programPath("waldump"), [directory])).stdout;
}

/** Starts a server on `parent/name`, and returns the state that a client sees. */
async function recordOf(
  context: Context,
  kind: ServerKind,
  parent: string,
  name: string,
  isBumped = false,
): Promise<string> {
  const server = await context.startServer(kind, { dataDirectory: join(parent, name) });
  const found = isBumped ? await keysOf(server) : await record(server);
  await server.stop();
  return found;
}

async function record(server: Server): Promise<string> {
  const { stdout } = await executeOrThrow(programPath("state"), ["record", "--endpoint", server.endpoint]);
  // Authentication is not served everywhere.
  return stdout.split("\n").filter((line) => !line.startsWith("auth")).join("\n");
}

/** After a revision bump only the keys are compared, because there are no events up to the new revision to wait for. */
async function keysOf({ endpoint }: Server): Promise<string> {
  const { stdout } = await executeOrThrow(programPath("etcdctl"), [
    ...["--endpoints", endpoint, "get", "", "--prefix", "-w", "fields"],
  ]);
  const hash = await executeOrThrow(programPath("etcdctl"), [
    ...["--endpoints", endpoint, "endpoint", "hashkv", "-w", "json"],
  ]);
  const [{ HashKV }] = JSON.parse(hash.stdout) as [{ HashKV: Record<string, number> }];
  return `${stdout.replace(/"RaftTerm" : \d+\n/, "")}${HashKV["hash"]} ${HashKV["hash_revision"]} ${
    HashKV["compact_revision"]
  }\n`;
}

/** Three etcd members start on directories that Keelson has restored, and must agree. */
async function compareClusters(context: Context, file: string): Promise<void> {
  const cluster = new Cluster(context, named("a", "b", "c"), { defaults: { kind: "etcd" }, token: "restored" });
  const flags = ["--initial-cluster", cluster.initialCluster, "--initial-cluster-token", "restored"];
  flags.push(`--continue-at=${clockRevision(Date.now())}`);
  for (const { name, peerUrl, dataDirectory } of cluster.members) {
    const identity = ["--name", name, "--initial-advertise-peer-urls", peerUrl, ...flags];
    await oursOrThrow(context, ["snapshot", "restore", file, "--data-dir", dataDirectory, ...identity]);
  }
  await cluster.start();
  const etcdctl = (...args: string[]) =>
    executeOrThrow(programPath("etcdctl"), ["--endpoints", cluster.endpoints.join(","), ...args]);
  await etcdctl("put", "after", "restore");
  let hashes: number[] = [];
  const agree = async () => {
    const { stdout } = await etcdctl("endpoint", "hashkv", "-w", "json");
    hashes = (JSON.parse(stdout) as { HashKV: { hash: number } }[]).map(({ HashKV }) => HashKV.hash);
    return new Set(hashes).size === 1;
  };
  await until(agree, () => `equal hashes on three restored members: ${hashes}`, { timeoutMs: 20_000, pollMs: 100 });
  await cluster.stop();
}

// --- what they change in the directory of a stopped member ---

async function compareMaintenance(context: Context, dataDirectory: string): Promise<void> {
  const name = basename(dataDirectory);
  const directories = {
    theirs: copyOf(context, dataDirectory, "maintenance-etcd"),
    ours: copyOf(context, dataDirectory, "maintenance-subject"),
  };
  const compactRevision = await compactRevisionOf(join(dataDirectory, "member", "snap", "db"));
  const commands = [
    ["defrag", "--data-dir", name],
    ["migrate", "--data-dir", name, "--target-version", "3.6"],
    ["migrate", "--data-dir", name, "--target-version", "3.6"],
    ["migrate", "--data-dir", name, "--target-version", "3.5"],
    ["migrate", "--data-dir", name, "--target-version", "3.8"],
    ["migrate", "--data-dir", name, "--target-version", "4.0"],
    ["migrate", "--data-dir", name, "--target-version", "3.8", "--force"],
    ["migrate", "--data-dir", name, "--target-version", "3.7", "--force"],
    ["defrag", "--data-dir", "no-such-directory"],
  ];
  for (const args of commands) {
    await compare(context, args, directories);
    expectEqual(
      `${name} after ${args.join(" ")}: the databases differ`,
      await contents(join(directories.theirs, name), compactRevision),
      await contents(join(directories.ours, name)),
    );
  }
  const found = await recordOf(context, "etcd", directories.ours, name);
  expectEqual("etcd on it finds something else", await recordOf(context, "etcd", directories.theirs, name), found);
}
