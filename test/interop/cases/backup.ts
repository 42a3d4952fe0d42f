import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { delay, until } from "../../harness/until.ts";
import { execute, executeOrThrow } from "../../processes/execute.ts";
import { Process } from "../../processes/process.ts";
import { type Case, type Context, expectEqual } from "../context.ts";
import type { Server } from "../process.ts";
import { goProgram, type Program, programPath } from "../tools.ts";

const VERSIONS: readonly Program[] = ["etcd-3.5", "etcd-3.6", "server"];
const OPERATIONS = 250;

export const backup: Case = {
  name: "backup",
  about: "etcd 3.5, 3.6 and 3.7 backed up under load; each opens what is restored, with equal hashes",
  needs: [goProgram("etcd-3.5"), goProgram("etcd-3.6")],
  async run(context) {
    const found: string[] = [];
    for (const version of VERSIONS) found.push(await backUp(context, version));
    await keepOwnBackup(context);
    return found.join("; ");
  },
};

async function backUp(context: Context, version: Program): Promise<string> {
  const directory = join(context.directory, version);
  const store = join(directory, "store");
  mkdirSync(store, { recursive: true });
  const ports = { clientPort: context.takePort(), peerPort: context.takePort() };
  // With these flags, the member releases WAL segments while the archiver reads them.
  const flags = ["--snapshot-count", "300", "--max-wals", "1", "--bcrypt-cost", "4"];
  const start = (dataDirectory: string) =>
    context.startServer("etcd", { command: programPath(version), directory, dataDirectory, ...ports, flags });
  const source = await start(join(directory, "source"));
  const archiver = new Archiver(context, source, store);
  archiver.start();
  const load = populate(source, context.settings.seed, []);
  await delay(1000);
  await archiver.stop("SIGKILL");
  archiver.start();
  await load;
  await populate(source, context.settings.seed + 1, ["--auth"]);
  await archiver.untilStored(await revisionOf(source));
  // A clean stop also stores the entries that follow the last revision.
  await archiver.stop("SIGTERM");
  const expected = await record(source);
  await source.stop();

  await context.keelson(["backup", "verify", "--from", `file://${store}`]);
  const restored = join(directory, "restored");
  const peer = `http://127.0.0.1:${ports.peerPort}`;
  const member = ["--name", "interop", "--initial-cluster", `interop=${peer}`, "--initial-advertise-peer-urls", peer];
  const { stdout } = await context.keelson([
    ...["backup", "restore", "--from", `file://${store}`, "--bump-revision", "0", "--data-dir", restored],
    ...["--initial-cluster-token", "etcd-cluster"],
    ...member,
  ]);
  const other = await start(restored);
  expectEqual(`${version} finds something else in what was restored`, expected, await record(other));
  await other.stop();
  return `${version.replace("server", "etcd-3.7")} ${/and (\d+) entries/.exec(stdout)![1]} entries`;
}

/**
 * With `--backup-to`, the member serves whatever happens to its archiver. Once it has stopped, the backup has every
 * write.
 */
async function keepOwnBackup(context: Context): Promise<void> {
  const store = join(context.directory, "own");
  mkdirSync(store);
  const server = await context.start("subject", ["--backup-to", `file://${store}`, "--backup-interval", "500ms"]);
  await populate(server, context.settings.seed, []);
  for (let kill = 0; kill < 2; kill++) {
    process.kill(await archiverOf(server), "SIGKILL");
    await populate(server, context.settings.seed + 1 + kill, []);
    const page = await (await fetch(`${server.url}/metrics`)).text();
    if (!/^keelson_backup_lag_seconds \d/m.test(page)) throw new Error("no metric says how far the backup is behind");
    const ready = await fetch(`${server.url}/readyz`);
    if (!ready.ok) throw new Error(`the member is not ready without its archiver: ${await ready.text()}`);
  }
  const stored = async () => {
    const { stdout } = await context.keelson(["backup", "restore", "--from", `file://${store}`, "--dry-run"]);
    return Number(/revision (\d+) of/.exec(stdout)![1]);
  };
  const beforeLast = await revisionOf(server, []);
  await until(async () => await stored() >= beforeLast, "the new archiver works", { pollMs: 500, retriesErrors: true });
  await populate(server, context.settings.seed + 3, []);
  const revision = await revisionOf(server, []);
  await server.stop();
  expectEqual("the backup of a member that has stopped", `${revision}`, `${await stored()}`);
}

/** The process ID of the member's archiver, once it has one. */
function archiverOf({ pid }: Server): Promise<number> {
  const find = async () =>
    Number((await execute("pgrep", ["-P", String(pid), "-f", "for-parent"])).stdout) || undefined;
  return until(find, "an archiver", { pollMs: 200 });
}

/** `keelson backup run` beside a server. */
class Archiver extends Process {
  readonly #subject: readonly string[];
  readonly #args: readonly string[];
  readonly #url: string;

  constructor(context: Context, server: Server, store: string) {
    super(join(store, "..", "archiver.log"));
    this.#subject = context.subject;
    this.#url = `file://${store}`;
    this.#args = [
      ...["backup", "run", "--to", this.#url, "--data-dir", server.dataDirectory, "--endpoints", server.endpoint],
      ...["--user", "root:root", "--backup-interval", "500ms", "--backup-base-interval", "4s"],
    ];
    context.adopt(this);
  }

  start(): void {
    this.launch([...this.#subject, ...this.#args]);
  }

  /** Waits until a restore could reach this revision. */
  async untilStored(revision: number): Promise<void> {
    const [program, ...words] = this.#subject;
    let printed = "";
    const isStored = async () => {
      // It fails as long as the store is empty.
      const { stdout, stderr } = await execute(program!, [...words, "backup", "list", "--from", this.#url]);
      printed = stdout + stderr;
      if (/new timeline|missing/.test(stdout)) throw new Error(`there is a gap in the backup:\n${stdout}`);
      return Number([...stdout.matchAll(/revision \d+ to (\d+)/g)].at(-1)?.[1]) >= revision;
    };
    await until(isStored, () => `revision ${revision} in the backup\n${printed}`, { pollMs: 200 });
  }
}

async function populate(server: Server, seed: number, more: readonly string[]): Promise<void> {
  const args = ["populate", "--endpoint", server.endpoint, "--seed", String(seed), "--ops", String(OPERATIONS)];
  await executeOrThrow(programPath("state"), [...args, ...more]);
}

/** Returns all state that clients can see, including the hash of the history. */
async function record(server: Server): Promise<string> {
  return (await executeOrThrow(programPath("state"), ["record", "--endpoint", server.endpoint])).stdout;
}

async function revisionOf(server: Server, login: readonly string[] = ["--user", "root:root"]): Promise<number> {
  const args = ["endpoint", "status", "--endpoints", server.endpoint, ...login, "-w", "json"];
  const { stdout } = await executeOrThrow(programPath("etcdctl"), args);
  return (JSON.parse(stdout) as { Status: { header: { revision: number } } }[])[0]!.Status.header.revision;
}
