import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { deepStrictEqual, match, ok, strictEqual } from "node:assert";
import { join } from "node:path";
import { connect } from "../../../src/client/grpc/mod.ts";
import type { Client } from "../../../src/client/mod.ts";
import { KV } from "../../../src/client/messages/mod.ts";
import { delay, until } from "../../harness/until.ts";
import { execute, executeOrThrow } from "../../processes/execute.ts";
import { Process } from "../../processes/process.ts";
import type { Case, Context } from "../context.ts";
import type { Server, ServerKind } from "../process.ts";
import { programPath } from "../tools.ts";

/** These limits are far below the defaults, so that the commands have to discover them. */
const OPERATIONS_MAX = 10;
const REQUEST_SIZE_MAX = 65_536;
const MANY = 1000;

type Story = (trial: Trial) => Promise<void>;

/** The order matters: later stories use the keys and files of earlier ones, and the last enables authentication. */
const STORIES = [fromHistory, nearRequestLimit, killedAndContinued, throughFile, fromBackupAndSnapshot, asUser];

export const rollback: Case = {
  name: "rollback",
  about: "rollback, export and import: history, snapshot, backup, conflicts, kill -9, undo, quotas; the basics on etcd",
  async run(context) {
    await Promise.all([
      tryAll(context, "subject", [atQuota, ...STORIES]),
      tryAll(context, "etcd", [fromHistory, nearRequestLimit]),
    ]);
  },
};

async function tryAll(context: Context, kind: ServerKind, stories: readonly Story[]): Promise<void> {
  const limits = ["--max-txn-ops", `${OPERATIONS_MAX}`, "--max-request-bytes", `${REQUEST_SIZE_MAX}`];
  const server = await context.start(kind, [...limits, "--bcrypt-cost", "4"]);
  using etcd = connect(server.endpoint);
  const trial = new Trial(context, server, etcd);
  for (const story of stories) {
    await story(trial).catch((error: Error) => {
      throw new Error(`${kind}, ${story.name}: ${error.stack}`);
    });
  }
}

class Trial {
  readonly context: Context;
  readonly server: Server;
  readonly etcd: Client;
  readonly directory: string;

  constructor(context: Context, server: Server, etcd: Client) {
    this.context = context;
    this.server = server;
    this.etcd = etcd;
    this.directory = join(context.directory, `${server.kind} files`);
    mkdirSync(this.directory);
  }

  words(args: readonly string[]): string[] {
    return [
      "env",
      `TMPDIR=${this.directory}`,
      ...this.context.subject,
      ...args,
      "--endpoints",
      this.server.endpoint,
    ];
  }

  /** Returns both outputs. */
  async keelson(code: number, ...args: string[]): Promise<string> {
    const [program, ...words] = this.words(args);
    return checked(code, await execute(program, words));
  }

  /** Runs the command that was printed below `label` in a shell. */
  async runPrinted(code: number, output: string, label: string, more = ""): Promise<string> {
    const [, line] = new RegExp(`^${label}.*\\n  keelson (.*)$`, "m").exec(output)!;
    return checked(
      code,
      await execute("sh", ["-c", `TMPDIR="${this.directory}" ${this.context.settings.subject} ${line} ${more}`]),
    );
  }

  async etcdctl(...args: string[]): Promise<string> {
    return (await executeOrThrow(programPath("etcdctl"), ["--endpoints", this.server.endpoint, ...args])).stdout;
  }

  /** Keys and values as etcdctl reads them. */
  state(prefix: string): Promise<string> {
    return this.etcdctl("get", "--prefix", prefix, "--hex");
  }
}

function checked(expected: number, { code, stdout, stderr }: Awaited<ReturnType<typeof execute>>): string {
  strictEqual(code, expected, `exit code ${code}:\n${stdout.slice(-2000)}${stderr}`);
  return stdout + stderr;
}

async function fromHistory(trial: Trial): Promise<void> {
  const { etcd } = trial;
  const prefix = Uint8Array.of(0x68, 0x27, 0xff, 0x5c, 0);
  const key = (last: number) => Uint8Array.of(...prefix, last);
  const select = ["rollback", "--prefix", "h'\\xff\\\\\\x00"];
  for (const last of [1, 2, 3]) await etcd.put(key(last), "old");
  const old = await trial.state("h");
  // A member records its revision once a second.
  await delay(2500);
  const time = ["--to-time", new Date().toISOString()];
  await delay(50);
  const first = await etcd.put(key(2), "new");
  await etcd.delete(key(3));
  const last = await etcd.put(key(4), "new");
  const changed = await trial.state("h");

  const isEtcd = trial.server.kind === "etcd";
  if (isEtcd) match(await trial.keelson(1, ...select, ...time), /etcd records no times\n.*--to-revision/);
  const target = isEtcd ? ["--to-revision", `${first - 1}`] : time;
  match(
    await trial.keelson(0, ...select, ...target, "--dry-run"),
    /1 to create, 1 to update, 1 to delete, 1 unchanged/,
  );
  match(await trial.keelson(1, ...select, ...target), /not a terminal.*\n.*--yes/);
  match(await trial.keelson(128, ...select, "--to-revision", "1000000"), /is in the future/);
  strictEqual(await trial.state("h"), changed);
  const output = await trial.keelson(0, ...select, ...target, "--yes");
  strictEqual(await trial.state("h"), old);

  const events: string[] = [];
  for await (const event of etcd.watch(prefix, { fromRevision: last + 1 })) {
    ok(event.type !== "reset");
    if (events.push(`${event.type} ${(event.type === "put" ? event.entry : event).keyBytes.at(-1)}`) === 3) break;
  }
  deepStrictEqual(events.sort(), ["delete 4", "put 2", "put 3"]);
  await trial.runPrinted(0, output, "To undo", "--yes");
  strictEqual(await trial.state("h"), changed);
}

/** The largest value that a Put takes, less the bytes by which request IDs may differ, fits into no transaction. */
async function nearRequestLimit(trial: Trial): Promise<void> {
  const { etcd } = trial;
  let size = REQUEST_SIZE_MAX;
  while (!await etcd.put("n/largest", new Uint8Array(size)).catch(() => 0)) size--;
  let revision = await etcd.put("n/largest", new Uint8Array(size - 2).fill(1));
  for (let i = 0; i < 4; i++) revision = await etcd.put(`n/${i}`, new Uint8Array(size >> 1).fill(i));
  const old = await trial.state("n/");
  await etcd.deleteAll("n/");
  match(await trial.keelson(0, "rollback", "--prefix", "n/", "--to-revision", `${revision}`, "--yes"), /5 created/);
  strictEqual(await trial.state("n/"), old);
}

async function killedAndContinued(trial: Trial): Promise<void> {
  const { etcd } = trial;
  const name = (index: number) => `k/${String(index).padStart(5, "0")}`;
  const encoder = new TextEncoder();
  await Promise.all(Array.from({ length: MANY / OPERATIONS_MAX }, (_, batch) => {
    const keys = Array.from({ length: OPERATIONS_MAX }, (_, i) => encoder.encode(name(batch * OPERATIONS_MAX + i)));
    return etcd.call(KV.txn, { success: keys.map((key) => ({ request_put: { key, value: key } })) });
  }));
  const revision = await etcd.put("k/z", "old");
  const old = await trial.state("k/");
  await etcd.deleteAll("k/");
  const base = await etcd.put("k/z", "o");

  const abort = new AbortController();
  const [program, ...words] = trial.words(["rollback", "--prefix", "k/", "--to-revision", `${revision}`, "--yes"]);
  const running = execute(program, words, { signal: abort.signal });
  const watch = etcd.watch("k/", { fromRevision: base + 1 })[Symbol.asyncIterator]();
  await Promise.race([watch.next(), running]);
  abort.abort();
  const { stdout } = await running;
  await watch.return?.();

  // Another client writes before the continuation, and one more outside the plan during it.
  await etcd.put("k/z", "another client's");
  const continued = trial.runPrinted(1, stdout, "To continue");
  await etcd.put("k/zz", "unrelated");
  const output = await continued;
  match(output, /Conflict: k\/z was written by an --undo or another client at revision \d+, and is left alone/);
  match(output, /\d+ already in place/);
  strictEqual((await etcd.get("k/z"))!.text(), "another client's");
  strictEqual((await etcd.list("k/")).length, MANY + 2);
  match(await trial.runPrinted(0, output, "To overwrite", "--yes"), /0 created, 1 updated, 0 deleted/);
  await etcd.delete("k/zz");
  strictEqual(await trial.state("k/"), old);
}

async function throughFile(trial: Trial): Promise<void> {
  const { etcd } = trial;
  const [path, damaged] = ["n.export", "damaged.export"].map((name) => join(trial.directory, name));
  match(await trial.keelson(0, "export", "--prefix", "n/", path), /5 keys/);
  await etcd.put("copy/other", "kept");
  const bytes = readFileSync(path);
  for (const variant of [bytes.subarray(0, -8), bytes.with(-20, bytes.at(-20)! ^ 1)]) {
    writeFileSync(damaged, variant);
    match(await trial.keelson(1, "import", damaged, "--prefix", "c/", "--yes"), /damaged/);
  }
  strictEqual(await trial.state("c/"), "");
  const tooLarge = await trial.keelson(1, "import", path, "--prefix", "copy/".repeat(9), "--yes");
  match(tooLarge, /largest.* exceed the request limit/);
  // etcd cannot judge the plan, so the command stops at that key.
  if (trial.server.kind === "etcd") {
    match(tooLarge, /Not checked: .*the request size/);
    await trial.runPrinted(0, tooLarge, "To undo", "--yes");
  }
  strictEqual(await trial.state("copy/copy/"), "");
  await etcd.put("c/other", "kept");
  match(await trial.keelson(0, "import", path, "--prefix", "c/", "--yes"), /5 created, 0 updated, 0 deleted/);
  match(
    await trial.keelson(0, "import", path, "--prefix", "c/", "--prune", "--yes"),
    /0 created, 0 updated, 1 deleted/,
  );
  const entries = async (prefix: string) =>
    (await etcd.list(prefix)).map(({ key, bytes }) => [key.slice(2), [...bytes]]);
  deepStrictEqual(await entries("c/"), await entries("n/"));
}

async function fromBackupAndSnapshot(trial: Trial): Promise<void> {
  const { etcd, server } = trial;
  const store = join(trial.context.directory, `${server.kind}-store`);
  const snapshot = join(trial.directory, "snapshot.db");
  mkdirSync(store);
  const from = ["--from", `file://${store}`];
  const backUp = ["backup", "run", "--to", from[1], "--data-dir", server.dataDirectory, "--backup-interval", "200ms"];
  const archiver = trial.context.adopt(new Process(`${store}.log`).launch(trial.words(backUp)));
  const untilStored = (revision: number) =>
    until(async () => {
      const [program, ...words] = trial.words(["backup", "list", ...from]);
      const spans = [...(await execute(program, words)).stdout.matchAll(/revision \d+ to (\d+)/g)];
      return Number(spans.at(-1)?.[1]) >= revision || await delay(300).then(() => false);
    });
  await untilStored(await etcd.put("b/1", "in the base"));
  const revision = await etcd.put("b/2", "in the WAL");
  const old = await trial.state("b/");
  await trial.etcdctl("snapshot", "save", snapshot);
  await untilStored(revision);
  const time = new Date().toISOString();
  await delay(50);
  await etcd.deleteAll("b/");
  const newest = await etcd.put("b/3", "new");
  await untilStored(newest);
  await archiver.stop("SIGKILL");
  await trial.etcdctl("compact", `${newest}`);

  const select = ["rollback", "--prefix", "b/", "--yes"];
  match(await trial.keelson(1, ...select, "--to-revision", `${revision}`), /has been compacted\n.*--from/);
  const output = await trial.keelson(0, ...select, ...from, "--to-time", time);
  strictEqual(await trial.state("b/"), old);
  match(await trial.runPrinted(0, output, "To continue"), /3 already in place/);
  await etcd.deleteAll("b/");
  await trial.keelson(0, ...select, "--from", snapshot);
  strictEqual(await trial.state("b/"), old);
  match(await trial.keelson(0, "rollback", "--prefix", "k/", "--from", snapshot), new RegExp(`${MANY + 1} unchanged`));
  match(await trial.keelson(1, "export", "--prefix", "b/", snapshot), /exists and is not an export file/);
}

/** The namespace is full, and the keys to delete sort after those to create. */
async function atQuota(trial: Trial): Promise<void> {
  const { etcd } = trial;
  const putAll = async (name: string) =>
    Math.max(...await Promise.all([..."0123456789ab"].map((end) => etcd.put(name + end, ""))));
  const revision = await putAll("q/a");
  const old = await trial.state("q/");
  await etcd.deleteAll("q/");
  await putAll("q/z");
  await trial.keelson(0, "namespace", "create", "q", "--prefix", "q/", "--keys", "12", "--requests-per-second", "5");
  await trial.keelson(0, "rollback", "--prefix", "q/", "--to-revision", `${revision}`, "--yes");
  const path = join(trial.directory, "q.export");
  await trial.keelson(0, "export", "--prefix", "q/", path);
  match(
    await trial.keelson(1, "import", path, "--prefix", "q/more/", "--yes"),
    /nothing was changed.*\n.*limited to 12 keys, and the changes add 12/,
  );
  match(await trial.keelson(0, "rollback", "--all", "--to-revision", `${revision}`), /1 key of Keelson's own/);
  await trial.keelson(0, "namespace", "delete", "q");
  strictEqual(await trial.state("q/"), old);
}

async function asUser(trial: Trial): Promise<void> {
  const revision = await trial.etcd.put("u/1", "old");
  await trial.etcd.put("u/1", "new");
  for (
    const line of [
      ...["user add root:root", "user grant-role root root", "user add alice:secret", "role add r"],
      ...["role grant-permission r --prefix readwrite u/", "role grant-permission r --prefix read n/"],
      ...["user grant-role alice r", "auth enable"],
    ]
  ) await trial.etcdctl(...line.split(" "));
  const user = ["--yes", "--user", "alice:secret"];
  match(await trial.keelson(1, "rollback", "--prefix", "k/", "--to-revision", `${revision}`, ...user), /cannot read/);
  match(
    await trial.keelson(1, "import", join(trial.directory, "n.export"), "--prefix", "n/x/", ...user),
    /cannot write/,
  );
  const output = await trial.keelson(0, "rollback", "--prefix", "u/", "--to-revision", `${revision}`, ...user);
  ok(output.includes("1 updated") && output.includes("--user alice\n") && !output.includes("secret"), output);
}
