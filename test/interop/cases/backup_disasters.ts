/** What the simulated lives of test/backup cannot show: real signals, connections and processes. */
import { mkdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../harness/until.ts";
import type { Execution } from "../../processes/execute.ts";
import { Cluster } from "../cluster/cluster.ts";
import { gateway } from "../../processes/gateway.ts";
import { type Case, type Context, expectEqual } from "../context.ts";
import type { Server } from "../process.ts";

export const backupStop: Case = {
  name: "backup_stop",
  about: "after SIGTERM to all members at once, under load, the backup has every acknowledged write",
  async run(context) {
    const url = makeStore(context, "store");
    const cluster = await Cluster.start(context, ["subject", "subject", "subject"], { flags: ["--backup-to", url] });
    await until(async () => (await backup(context, "list", url)).stdout.includes("1 base"));
    const load = new Load(cluster.members.map(({ url }) => url));
    await until(() => load.revision > 200);
    await Promise.all(cluster.members.map((member) => member.stop("SIGTERM")));
    await expectStored(context, url, await load.ended);
  },
};

export const backupSidecar: Case = {
  name: "backup_sidecar",
  about: "one `backup run` follows etcd through a restore with the old ID, a forced cluster and SIGTERM",
  run: outliveMember,
};

async function outliveMember(context: Context): Promise<void> {
  const url = makeStore(context, "store");
  const [clientPort, snapshot] = [context.takePort(), join(context.directory, "snapshot.db")];
  let server = await context.start("etcd", [], clientPort);
  const stopArchiver = startArchiver(context, server, url);
  const listed = (text: string) => until(async () => (await backup(context, "list", url)).stdout.includes(text), text);
  await listed("1 base");
  await put(server.url);
  await context.attempt(["snapshot", "save", snapshot, "--endpoints", server.endpoint]);
  for (let i = 0; i < 20; i++) await put(server.url);
  await listed("to 22 ");

  await server.stop("SIGKILL");
  renameSync(server.dataDirectory, `${server.dataDirectory}.old`);
  const peer = `http://127.0.0.1:${context.settings.port + 91}`;
  const identity = ["--name", "interop", "--initial-cluster", `interop=${peer}`, "--initial-advertise-peer-urls", peer];
  const plain = ["--bump-revision=0", "--initial-cluster-token=etcd-cluster"];
  await context.attempt(["snapshot", "restore", snapshot, "--data-dir", server.dataDirectory, ...identity, ...plain]);
  await server.start();
  // A snapshot does not prove its origin, so the operator has to say that this cluster continues the backup.
  await context.keelson(["backup", "adopt", "--data-dir", server.dataDirectory]);
  await listed("restored, re-created or rolled back");
  await expectStored(context, url, await put(server.url));

  await gateway(server.url, "cluster/member/add", { peerURLs: ["http://127.0.0.1:1"], isLearner: true });
  await put(server.url);
  await server.stop();
  server = await context.start("etcd", ["--force-new-cluster"], clientPort);
  await listed("started with --force-new-cluster");

  const load = new Load([server.url, server.url]);
  await until(() => load.revision > 200);
  const [code] = await Promise.all([stopArchiver(), server.stop()]);
  expectEqual("the exit code of the archiver", "0", String(code));
  await expectStored(context, url, await load.ended);
  expectEqual("the exit code of verify", "0", String((await backup(context, "verify", url)).code));
}

/** Writes to each URL until it fails. */
class Load {
  /** The highest revision that was acknowledged. */
  revision = 0;
  readonly ended: Promise<number>;

  constructor(urls: readonly string[]) {
    const write = async (url: string): Promise<void> => {
      for (;;) {
        const revision = await put(url);
        this.revision = Math.max(this.revision, revision);
      }
    };
    this.ended = Promise.allSettled(urls.map(write)).then(() => this.revision);
  }
}

async function put(url: string): Promise<number> {
  return Number((await gateway<{ header: { revision: string } }>(url, "kv/put", { key: "YQ==" })).header.revision);
}

async function expectStored(context: Context, url: string, revision: number): Promise<void> {
  await until(async () => {
    const { stdout } = await backup(context, "restore", url, "--dry-run");
    return Number(/would be revision (\d+)/.exec(stdout)?.[1]) >= revision;
  }, `revision ${revision} in ${url}`);
}

/** Returns a function that sends SIGTERM, and resolves with the exit code. */
function startArchiver(context: Context, server: Server, url: string): () => Promise<number | null> {
  const args = ["--to", url, "--data-dir", server.dataDirectory, "--endpoints", server.endpoint];
  const command = [...context.subject, "backup", "run", ...args, "--backup-interval", "500ms"];
  const archiver = context.launch("archiver", command);
  return async () => (await archiver.stop()).code;
}

function makeStore(context: Context, name: string): string {
  mkdirSync(join(context.directory, name));
  return `file://${join(context.directory, name)}`;
}

function backup(context: Context, command: string, url: string, ...flags: string[]): Promise<Execution> {
  return context.attempt(["backup", command, "--from", url, ...flags]);
}
