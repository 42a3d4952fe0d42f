/** The offline tools and the backup stream their data: their memory does not grow with the values. */
import { spawn } from "node:child_process";
import { randomFillSync } from "node:crypto";
import { mkdirSync, readFileSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { until } from "../../harness/until.ts";
import { bytes, Client } from "../../processes/client.ts";
import { type Case, check, type Context } from "../context.ts";
import type { Server } from "../server.ts";

const MIB = 1 << 20;
const DATA_SIZE = Number(process.env.KEELSON_MEGABYTES ?? 1024) * MIB;
const VALUE_SIZE = 4096;
const PUTS_PER_TXN = 128;
const TXN_COUNT = 2 * Math.ceil(DATA_SIZE / VALUE_SIZE / PUTS_PER_TXN / 2);
/** Anonymous memory of any one command, with the keys of 1 GiB of values. */
const MEMORY_SIZE_MAX = 512 * MIB;
const SAMPLE_MS = 10;
const BACKUP_MS_MAX = 600_000;

export const toolsMemory: Case = {
  name: "tools_memory",
  about:
    "snapshot, hashkv, defrag, migrate, recover, backup, export and rollback work on 1 GiB of values in 512 MiB of memory",
  release: "writes 1 GiB a dozen times",
  timeoutMs: 3_600_000,
  async run(context) {
    const path = (name: string): string => join(context.directory, name);
    const peaks = new Map<string, number>();
    const run = async (name: string, ...args: string[]): Promise<string> => {
      const command = new Measured(context, args);
      const output = await command.succeeds();
      peaks.set(name, Math.max(command.peakSize, peaks.get(name) ?? 0));
      if (process.env.KEELSON_VERBOSE === "1") console.log(`${name}: ${Math.round(command.peakSize / MIB)} MiB`);
      return output;
    };
    const server = context.server({
      dataDirectory: path("member/data"),
      flags: ["--quota-backend-bytes=-1", "--value-cache-bytes=64MiB"],
    });
    await server.start();
    const endpoint = ["--endpoints", server.endpoint, "--command-timeout=10m"];
    const url = `file://${path("backup")}`;
    const backup = ["--from", url, "--work-dir", context.directory];

    // The base holds a little more than half of the values, so that the WAL after it does not bring about another.
    mkdirSync(path("backup"));
    const baseRevision = await fill(server, 0, TXN_COUNT * 0.55);
    const archiver = new Measured(context, [
      ...["backup", "run", "--to", url, "--data-dir", server.dataDirectory, "--backup-interval=1s", ...endpoint],
    ]);
    await untilBackedUp(context, url, baseRevision);
    await untilBackedUp(context, url, await fill(server, baseRevision - 1, TXN_COUNT));
    await archiver.stop();
    peaks.set("backup run", archiver.peakSize);

    const client = await Client.open(server.port);
    const { hash, header } = await client.call(Maintenance.method.hashKV, {});
    client.close();
    const requireHash = async (file: string): Promise<void> => {
      const found = JSON.parse(await run("hashkv", "hashkv", file, "-w", "json")).hash;
      check(found === hash, `${file} has the hash ${found}, and the member ${hash}`);
    };
    const snapshot = path("snapshot.db");
    await run("snapshot save", "snapshot", "save", snapshot, ...endpoint);
    const toNewest = ["--prefix", "/", "--to-revision", `${header!.revision}`, "--dry-run"];
    await run("rollback --from", "rollback", ...toNewest, ...backup, ...endpoint);
    // With a second member that never starts, the quorum is lost.
    await new Measured(context, [
      "member",
      "add",
      "m2",
      `--peer-urls=http://127.0.0.1:${context.takePort()}`,
      ...endpoint,
    ]).succeeds();
    await server.stop("SIGKILL");
    await run("recover", "recover", "--data-dir", server.dataDirectory, "--yes");
    rmSync(dirname(server.dataDirectory), { recursive: true });

    await run("snapshot status", "snapshot", "status", snapshot);
    await run("export --from", "export", path("keys.export"), "--prefix", "/", "--from", snapshot);
    rmSync(path("keys.export"));
    const directory = ["--data-dir", path("restored")];
    await run("snapshot restore", "snapshot", "restore", snapshot, ...directory);
    rmSync(path("restored"), { recursive: true });
    // By default a restore compacts at a higher revision, which changes the hash.
    await run("snapshot restore", "snapshot", "restore", snapshot, ...directory, "--bump-revision=0");
    rmSync(snapshot);
    await run("defrag", "defrag", ...directory);
    await run("migrate", "migrate", ...directory, "--target-version", "3.6");
    await requireHash(path("restored/member/snap/db"));
    rmSync(path("restored"), { recursive: true });
    await run("backup verify", "backup", "verify", ...backup);
    await run("backup restore", "backup", "restore", ...backup, "--output", snapshot, "--bump-revision=0");
    await requireHash(snapshot);

    const shown = [...peaks].map(([name, size]) => `${name} ${Math.round(size / MIB)}`).join(", ");
    check(Math.max(...peaks.values()) <= MEMORY_SIZE_MAX, `too much memory, in MiB: ${shown}`);
    return `peak anonymous memory in MiB: ${shown}`;
  },
};

/** Writes the transactions [from, to), and returns the revision. */
async function fill(server: Server, from: number, to: number): Promise<number> {
  const client = await Client.open(server.port);
  let revision = 0n;
  for (let txn = from; txn < to; txn++) {
    const success = Array.from({ length: PUTS_PER_TXN }, (_, i) => {
      const value = {
        key: bytes(`/pods/${txn}/${i}`),
        value: randomFillSync(new Uint8Array(VALUE_SIZE), 0, VALUE_SIZE / 4),
      };
      return { request: { case: "requestPut", value } } as const;
    });
    ({ revision } = (await client.call(KV.method.txn, { success })).header!);
  }
  client.close();
  return Number(revision);
}

async function untilBackedUp(context: Context, url: string, revision: number): Promise<void> {
  const list = () => new Measured(context, ["backup", "list", "--from", url]).succeeds();
  const waiting = { timeoutMs: BACKUP_MS_MAX, pollMs: 2000, retriesErrors: true };
  await until(async () => (await list()).includes(` to ${revision} `), `revision ${revision} in the backup`, waiting);
}

/** A command whose anonymous memory is sampled while it runs. */
class Measured {
  peakSize = 0;
  readonly #child: ReturnType<typeof spawn>;
  readonly #shown: string;
  readonly #end: Promise<number | null>;
  #output = "";
  #errors = "";

  constructor(context: Context, args: readonly string[]) {
    const [program, ...words] = context.settings.subject;
    const child = this.#child = spawn(program!, [...words, ...args], { stdio: ["ignore", "pipe", "pipe"] });
    this.#shown = args.join(" ");
    child.stdout.on("data", (data) => this.#output += data);
    child.stderr.on("data", (data) => this.#errors += data);
    const samples = setInterval(() => this.peakSize = Math.max(this.peakSize, anonymousSize(child.pid!)), SAMPLE_MS);
    this.#end = new Promise<number | null>((resolve) => child.on("close", resolve)).finally(() =>
      clearInterval(samples)
    );
    context.onEnd(() => void child.kill("SIGKILL"));
  }

  /** Resolves to its standard output. */
  async succeeds(): Promise<string> {
    const code = await this.#end;
    check(code === 0, `${this.#shown} ended with ${code}: ${this.#errors.slice(-600)}`);
    return this.#output;
  }

  async stop(): Promise<void> {
    this.#child.kill("SIGTERM");
    await this.#end;
  }
}

/** 0 for a process that has ended. */
function anonymousSize(pid: number): number {
  try {
    return Number(/^RssAnon:\s+(\d+) kB/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1] ?? 0) * 1024;
  } catch {
    return 0;
  }
}
