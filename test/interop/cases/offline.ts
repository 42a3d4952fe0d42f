import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { executeOrThrow } from "../../processes/execute.ts";
import { Cluster } from "../cluster/cluster.ts";
import { type Case, type Context, expectEqual } from "../context.ts";
import { programPath } from "../tools.ts";

const PUTS = 50;

export const offline: Case = {
  name: "offline",
  isGate: true,
  about: "the database of a stopped member, opened with etcd's tools: it holds everything, and a change in it counts",
  async run(context) {
    await lookAndChange(context);
    await forceNewCluster(context);
    return "hashkv, bbolt and migrate find the state as of the stop";
  },
};

async function lookAndChange(context: Context): Promise<void> {
  const server = await context.start("subject");
  const etcdctl = async (...args: string[]) =>
    (await executeOrThrow(programPath("etcdctl"), ["--endpoints", server.endpoint, ...args])).stdout.trim();
  for (let i = 0; i < PUTS; i++) await etcdctl("put", `key${i % 7}`, `value${i}`);
  await etcdctl("compact", String(PUTS / 2));
  const [{ HashKV: online }] = JSON.parse(await etcdctl("endpoint", "hashkv", "-w", "json"));
  await server.stop("SIGTERM");

  const database = databaseOf(server.dataDirectory);
  // hashkv changes the file that it is given.
  const copy = join(context.directory, "copy");
  copyFileSync(database, copy);
  const found = JSON.parse((await executeOrThrow(programPath("etcdutl"), ["hashkv", copy, "-w", "json"])).stdout);
  expectEqual("etcdutl hashkv", `${online.hash} at ${PUTS + 1}`, `${found.hash} at ${found.hashRevision}`);
  const [memberId, ...others] = await keysOf(database, "members");
  expectEqual("members", "", others.join(" "));
  if (!(await valueOf(database, "members", memberId!)).includes('"name":"interop"')) {
    throw new Error("no name is there");
  }
  expectEqual("storage version", "3.7.0", await valueOf(database, "meta", "storageVersion"));
  await executeOrThrow(programPath("etcdutl"), [
    ...["migrate", "--data-dir", server.dataDirectory, "--target-version", "3.6"],
  ]);
  expectEqual("migrated to", "3.6.0", await valueOf(database, "meta", "storageVersion"));

  await executeOrThrow(programPath("spoil"), [database]);
  await server.start();
  const last = PUTS - 1;
  expectEqual(
    "what was changed in the file",
    `value${last}!`,
    await etcdctl("get", `key${last % 7}`, "--print-value-only"),
  );
  await server.stop("SIGTERM");
}

async function forceNewCluster(context: Context): Promise<void> {
  const cluster = await Cluster.start(context, ["subject", "subject"]);
  const [survivor] = cluster.members;
  await cluster.stop();
  cluster.launch(survivor!, "new", ["--force-new-cluster"]);
  // This read waits at the port during the start, so the signal follows the member's very first response.
  await survivor!.ready();
  await survivor!.stop("SIGTERM");
  const database = databaseOf(survivor!.dataDirectory);
  expectEqual("members left", "1", String((await keysOf(database, "members")).length));
  expectEqual("members removed", "1", String((await keysOf(database, "members_removed")).length));
}

function databaseOf(dataDirectory: string): string {
  return join(dataDirectory, "member", "snap", "db");
}

async function keysOf(database: string, bucket: string): Promise<string[]> {
  const { stdout } = await executeOrThrow(programPath("bbolt"), ["keys", database, bucket]);
  return stdout.split("\n").filter((key) => key !== "");
}

async function valueOf(database: string, bucket: string, key: string): Promise<string> {
  return (await executeOrThrow(programPath("bbolt"), ["get", database, bucket, key])).stdout.trim();
}
