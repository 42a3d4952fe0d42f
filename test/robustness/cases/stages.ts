/** Three members with mTLS whose log and database threads work, stall, fail, and are killed under a load of large puts. */
import { appendFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { equalBytes } from "../../../src/base/bytes.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { delay, until, within } from "../../harness/until.ts";
import { type Cluster, THREE } from "../../interop/cluster/cluster.ts";
import type { Member } from "../../interop/cluster/member.ts";
import { bytes, Client } from "../../processes/client.ts";
import { buildVariant } from "../../runner/mod.ts";
import { kill, placeThree, withClient, works } from "../cluster/cluster.ts";
import { type Case, check, type Context } from "../context.ts";

const STAGES = ["log", "database"] as const;
const WRITERS_PER_MEMBER = 6;
const WRITER_PAUSE_MS = 40;
/** Longer than the timeouts of the peers' streams. */
const STALL_MS = 12_000;
/** A stalled stream of entries is given up after 5 s, and the entries then take the other stream. */
const PUT_MS_MAX = 8000;
const END_MS_MAX = 20_000;
const KILL_COUNT = 3;

/** A stage looks for files that are named after its process and itself. The sources have no switch for a fault. */
const FAULTS = `
import { existsSync, readFileSync } from "node:fs";
import process from "node:process";
const trigger = process.env.FAULT_FOLDER + "/" + process.pid + "-" + readFileSync("/proc/thread-self/comm", "utf8").trim();
setInterval(() => {
  while (existsSync(trigger + "-stall")) Bun.sleepSync(10);
  if (existsSync(trigger + "-throw")) throw new Error("the seeded fault");
}, 20);
`;

export const stages: Case = {
  name: "stages",
  about:
    "the log and database threads lose nothing at a kill, stop no client if they stall, and end the process if they fail",
  isTimed: true,
  async run(context) {
    const faulty = buildVariant(join(context.directory, "build"), (sources) => {
      appendFileSync(join(sources, "server", "stages", "stage_thread.ts"), FAULTS);
    });
    const command = ["env", `FAULT_FOLDER=${context.directory}`, faulty];
    const plans = Object.fromEntries(THREE.map((_, i) => [i, { command }]));
    const cluster = placeThree(context, {
      plans,
      tls: "mutual",
      flags: ["--front-threads=2", "--snapshot-count=10000"],
    });
    const written = new Written();
    await cluster.start();
    const longestMs = await stall(context, cluster, written);
    for (let i = 0; i < KILL_COUNT; i++) await killUnderLoad(context, cluster, written);
    await written.verify(cluster);
    await end(context, cluster, written);
    return `${written.count} acknowledged values are right on all members; a put took at most ${
      longestMs.toFixed(0)
    } ms`;
  },
};

/** The acknowledged puts. Each key has a value of its own, of 1 to 100 KB. */
class Written {
  readonly #numbers: number[] = [];
  #nextNumber = 0;

  get count(): number {
    return this.#numbers.length;
  }

  /** Writes at all members until `during` has ended. A writer stops at its first error. */
  async load({ members }: Cluster, during: () => Promise<void>): Promise<{ errors: unknown[]; longestMs: number }> {
    const result = { errors: [] as unknown[], longestMs: 0 };
    let isOver = false;
    const write = async (member: Member): Promise<void> => {
      const client = await Client.open(member.port);
      try {
        while (!isOver) {
          const number = this.#nextNumber++;
          const startMs = performance.now();
          await client.call(KV.method.put, { key: bytes(`${number}`), value: valueOf(number) });
          this.#numbers.push(number);
          result.longestMs = Math.max(result.longestMs, performance.now() - startMs);
          await delay(WRITER_PAUSE_MS);
        }
      } finally {
        client.close();
      }
    };
    const writers = members.flatMap((member) =>
      Array.from({ length: WRITERS_PER_MEMBER }, () => write(member).catch((error) => result.errors.push(error)))
    );
    await during().finally(() => isOver = true);
    await Promise.all(writers);
    return result;
  }

  async verify(cluster: Cluster): Promise<void> {
    await cluster.compare();
    for (const member of cluster.members) {
      await withClient(member, async (client) => {
        for (const number of this.#numbers) {
          const { kvs: [found] } = await client.call(KV.method.range, { key: bytes(`${number}`), serializable: true });
          check(found !== undefined && equalBytes(found.value, valueOf(number)), `${member} has a wrong key ${number}`);
        }
      }, 120_000);
    }
  }
}

function valueOf(number: number): Uint8Array {
  return Buffer.alloc(1000 * (1 + number * 37 % 100), `value ${number};`);
}

function triggerOf(context: Context, member: Member, stage: string, fault: "stall" | "throw"): string {
  return join(context.directory, `${member.pid}-${stage}-${fault}`);
}

async function untilStagesWork(member: Member): Promise<void> {
  await until(async () => {
    const metrics = await member.metrics();
    return STAGES.every((stage) => metrics[`keelson_stage_cpu_seconds_total{stage="${stage}"}`] > 0);
  }, `both stages of ${member} work`);
}

/** Stalls each stage of the leader and of a follower in turn. Returns the longest time that a put took. */
async function stall(context: Context, cluster: Cluster, written: Written): Promise<number> {
  const { errors, longestMs } = await written.load(cluster, async () => {
    for (const member of cluster.members) await untilStagesWork(member);
    for (const isLeader of [true, false]) {
      for (const stage of STAGES) {
        const leader = await cluster.leader();
        const trigger = triggerOf(context, cluster.members.find((one) => one === leader === isLeader)!, stage, "stall");
        writeFileSync(trigger, "");
        await delay(stage === "log" ? STALL_MS : STALL_MS / 4);
        rmSync(trigger);
        await delay(STALL_MS / 4);
      }
    }
  });
  check(errors.length === 0, `${errors.length} puts failed while a thread was stalled: ${errors[0]}`);
  check(longestMs < PUT_MS_MAX, `a put took ${longestMs.toFixed(0)} ms while a thread was stalled`);
  return longestMs;
}

async function killUnderLoad({ random }: Context, cluster: Cluster, written: Written): Promise<void> {
  await written.load(cluster, async () => {
    for (const member of cluster.members) await untilStagesWork(member);
    await delay(random.below(1000));
    await kill(cluster, 0, 1, 2);
  });
  await Promise.all(cluster.members.map((member) => cluster.restart(member)));
  await works(cluster);
}

/** A fault of a thread ends its process, and a stop does not wait for a stalled checkpoint. */
async function end(context: Context, cluster: Cluster, written: Written): Promise<void> {
  const [failing, stopping] = cluster.members;
  await written.load(cluster, async () => {
    for (const member of [failing, stopping]) await untilStagesWork(member);
    writeFileSync(triggerOf(context, stopping, "database", "stall"), "");
    await delay(STALL_MS / 4);
    writeFileSync(triggerOf(context, failing, "log", "throw"), "");
    const { code } = await within(END_MS_MAX, failing.end);
    const isTold = /"fatal".*the log thread: the seeded fault/.test(failing.lastLogLine());
    check(code === 1 && isTold, `after a fault of its log thread, the exit code is ${code}: ${failing.lastLogLine()}`);
    await within(END_MS_MAX, stopping.stop("SIGTERM"));
    await kill(cluster, 2);
  });
  await Promise.all(cluster.members.map((member) => cluster.restart(member)));
  await works(cluster);
  await written.verify(cluster);
}
