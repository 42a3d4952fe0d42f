/** Other programs keep the disk busy; meanwhile clients write, a snapshot is taken, and a member is made of it. */
import { open } from "node:fs/promises";
import { join } from "node:path";
import { connect } from "../../../src/client/grpc/mod.ts";
import type { Client } from "../../../src/client/mod.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import { type Case, check, type Context } from "../context.ts";
import { Tool } from "../tool.ts";

const COMMAND_MS_MAX = 600_000;
const WRITERS = 8;
const HOGS = 4;
const BLOCK_SIZE = 4 << 20;
/** Of the file that each program writes over and over. */
const BLOCKS = 8;
const PUTS_BEFORE = 50;

export const busyDisk: Case = {
  name: "busy_disk",
  about:
    "a saturated disk, and a snapshot under load: writes are slow but none fails, the restored state is of one moment",
  nightly: "limits on latency or memory need a quiet machine",
  async run(context) {
    const server = context.server();
    await server.start();
    const client = connect(`127.0.0.1:${server.port}`);
    const load = new Load(context, client);
    while (load.numbers.some((number) => number < PUTS_BEFORE)) await load.step();
    const before = [...load.numbers];
    const snapshot = join(context.directory, "snapshot.db");
    await runSubject(context, ["snapshot", "save", snapshot, "--endpoints", `127.0.0.1:${server.port}`]);
    const after = await load.stop();
    const slowestMs = load.slowestMs;
    client.close();

    const restored = context.server({ name: "restored" });
    new Tool(context, ["snapshot", "restore", snapshot, "--data-dir", restored.dataDirectory]).succeeds();
    await restored.start();
    const copy = connect(`127.0.0.1:${restored.port}`);
    for (let writer = 0; writer < WRITERS; writer++) {
      const [one, other] = await Promise.all(["one", "other"].map((name) => copy.get(`${name}/${writer}`)));
      const number = Number(one?.text());
      check(one?.text() === other?.text(), "the snapshot has half of a transaction");
      check(
        number >= before[writer]!,
        `writer ${writer}: ${before[writer]} was acknowledged before the snapshot, which has ${number}`,
      );
      check(number <= after[writer]!, `writer ${writer}: the snapshot has ${number}, which nobody wrote`);
    }
    copy.close();
    return `${after.reduce((sum, number) => sum + number)} transactions, the slowest took ${slowestMs} ms`;
  },
};

/** Each writer counts up in two keys at once, and throws if a write fails. */
class Load {
  /** What was acknowledged to each writer. */
  readonly numbers: number[] = Array.from({ length: WRITERS }, () => 0);
  slowestMs = 0;
  #isStopped = false;
  readonly #work: Promise<unknown>;

  constructor(context: Context, client: Client) {
    this.#work = Promise.all([
      ...this.numbers.keys().map((writer) => this.#write(client, writer)),
      ...Array.from({ length: HOGS }, (_, hog) => this.#occupyDisk(join(context.directory, `hog-${hog}`))),
    ]);
  }

  /** Some time; throws what a writer has thrown. */
  step(): Promise<unknown> {
    return Promise.race([this.#work, new Promise((resolve) => setTimeout(resolve, 20))]);
  }

  async stop(): Promise<readonly number[]> {
    this.#isStopped = true;
    await this.#work;
    return this.numbers;
  }

  async #write(client: Client, writer: number): Promise<void> {
    while (!this.#isStopped) {
      const next = String(this.numbers[writer]! + 1);
      const beganMs = performance.now();
      await client.txn().do((txn) => [txn.put(`one/${writer}`, next), txn.put(`other/${writer}`, next)]).commit();
      this.slowestMs = Math.max(this.slowestMs, Math.round(performance.now() - beganMs));
      this.numbers[writer]!++;
    }
  }

  async #occupyDisk(path: string): Promise<void> {
    const file = await open(path, "w");
    const block = new Uint8Array(BLOCK_SIZE).fill(1);
    for (let i = 0; !this.#isStopped; i++) {
      await file.write(block, 0, block.length, i % BLOCKS * BLOCK_SIZE);
      await file.datasync();
    }
    await file.close();
  }
}

async function runSubject(context: Context, args: readonly string[]): Promise<void> {
  const [program, ...words] = context.settings.subject;
  await executeOrThrow(program!, [...words, ...args], { timeoutMs: COMMAND_MS_MAX });
}
