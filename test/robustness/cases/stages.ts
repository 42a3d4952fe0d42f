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
/** A stalled stream of entries is given up within 3 s, and the entries then take the other stream. */
const PUT_MS_MAX = 6000;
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
    "the log and database threads lose nothing at a kill, stop no other member if they stall, and end the process if they fail",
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

interface LoadResult {
  /** The last error of each member that has failed a put. */
  readonly errors: Map<Member, unknown>;
  longestMs: number;
}

/** The acknowledged puts. Each key has a value of its own, of 1 to 100 KB. */
class Written {
  readonly #numbers: number[] = [];
  #nextNumber = 0;

  get count(): number {
    return this.#numbers.length;
  }

  /** Writes at all members until `during` has ended. A writer stops at its first error. */
  async load({ members }: Cluster, during: () => Promise<void>): Promise<LoadResult> {
    const result: LoadResult = { errors: new Map(), longestMs: 0 };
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
      Array.from({ length: WRITERS_PER_MEMBER }, () => write(member).catch((error) => result.errors.set(member, error)))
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

/**
 * Stalls each stage of the leader and of a follower in turn. Returns the longest time that a put took. A follower whose
 * log thread stalls loses a link and its disk at once. It then sends its clients away, so only its own puts may fail.
 */
async function stall(context: Context, cluster: Cluster, written: Written): Promise<number> {
  let longestMs = 0;
  for (
    const [stage, role] of [["database", "leader"], ["database", "follower"], ["log", "leader"], ["log", "follower"]]
  ) {
    const leader = await cluster.leader();
    const stalled = role === "leader" ? leader : cluster.members.find((member) => member !== leader)!;
    const trigger = triggerOf(context, stalled, stage, "stall");
    const result = await written.load(cluster, async () => {
      await untilStagesWork(stalled);
      writeFileSync(trigger, "");
      await delay(stage === "log" ? STALL_MS : STALL_MS / 4);
      rmSync(trigger);
    });
    if (stage === "log" && role === "follower") result.errors.delete(stalled);
    const during = `while the ${stage} thread of the ${role} was stalled`;
    check(result.errors.size === 0, `puts failed ${during}: ${[...result.errors].join("; ")}`);
    check(result.longestMs < PUT_MS_MAX, `a put took ${result.longestMs.toFixed(0)} ms ${during}`);
    longestMs = Math.max(longestMs, result.longestMs);
    await works(cluster);
  }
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

/** A fault of a thread ends its process, and a stop waits for a stalled thread as it does for a stalled disk. */
async function end(context: Context, cluster: Cluster, written: Written): Promise<void> {
  const [failing, stopping] = cluster.members;
  await written.load(cluster, async () => {
    for (const member of [failing, stopping]) await untilStagesWork(member);
    const stall = triggerOf(context, stopping, "database", "stall");
    writeFileSync(stall, "");
    await delay(STALL_MS / 4);
    writeFileSync(triggerOf(context, failing, "log", "throw"), "");
    const { code } = await within(END_MS_MAX, failing.end);
    const isTold = /"fatal".*the log thread: the seeded fault/.test(failing.lastLogLine());
    check(code === 1 && isTold, `after a fault of its log thread, the exit code is ${code}: ${failing.lastLogLine()}`);
    const stopped = stopping.stop("SIGTERM");
    await delay(STALL_MS / 4);
    rmSync(stall);
    await within(END_MS_MAX, stopped);
    check(/closed etcd server/.test(stopping.log()), `the stop has failed: ${stopping.lastLogLine()}`);
    await kill(cluster, 2);
  });
  await Promise.all(cluster.members.map((member) => cluster.restart(member)));
  await works(cluster);
  await written.verify(cluster);
}
