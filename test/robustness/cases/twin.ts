/**
 * etcd and Keelson get the same flags, memory limit and workload, one after the other. Both must serve every step, with the
 * same results. Keelson gets only the disk that the manual asks for, and must leave a directory on which etcd accepts writes.
 */
import { join } from "node:path";
import { DISK_SIZE_FACTOR } from "../../../src/base/thresholds.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { MEMORY_CGROUP, MemoryCgroup } from "../../bench/memory_cgroup.ts";
import { within } from "../../harness/until.ts";
import { goProgram, programPath } from "../../interop/tools.ts";
import { bytes, Client } from "../../processes/client.ts";
import { type Case, check, type Context, megabytes } from "../context.ts";
import type { Server } from "../server.ts";
import { requireNamespaces, SmallDisk } from "../small_disk.ts";
import { choosePlan, type Plan, Workload } from "../twin_workload.ts";

/** The small disk is in memory and is charged to the cgroup, so its size is added. */
const MEMORY_LIMIT = 384 * 2 ** 20;
const STEP_MS_MAX = 300_000;

export const twin: Case = {
  name: "twin",
  about: "whatever etcd serves near its quota, disk and memory limit, Keelson serves",
  release: "takes minutes, and needs a memory cgroup",
  needs: [MEMORY_CGROUP, goProgram("server")],
  async run(context) {
    requireNamespaces();
    const count = context.settings.rounds ?? 3;
    const outcomes: Outcome[] = [];
    const story = (): string => outcomes.map(({ text }) => text).join("; ");
    while (outcomes.filter(({ isCompared }) => isCompared).length < count) {
      check(outcomes.length < 2 * count, `most plans are too large for etcd: ${story()}`);
      outcomes.push(await compare(context, outcomes.length));
    }
    return story();
  },
};

interface Outcome {
  /** False if etcd has failed, usually at the memory limit. Such a plan says nothing about Keelson. */
  readonly isCompared: boolean;
  readonly text: string;
}

async function compare(context: Context, round: number): Promise<Outcome> {
  const { random } = context;
  const plan = choosePlan(random);
  // etcd's file may grow to the quota, and a defragmentation copies it.
  const diskSize = 2 * plan.quotaSize;
  const cgroup = new MemoryCgroup(MEMORY_LIMIT + diskSize, `keelson-twin-${context.settings.port}-${round}`);
  context.onEnd(() => cgroup[Symbol.dispose]());
  const disk = await SmallDisk.mount(context, `disk-${round}`, diskSize);
  const serverOf = (name: string, data: string, command?: string[]): Server =>
    context.server({
      name: `${name}-${round}`,
      command,
      wrapper: [...disk.wrapper, ...cgroup.entering],
      dataDirectory: join(disk.path, data),
      flags: [...flagsOf(plan), `--wal-dir=${join(context.directory, `wal-${data}-${round}`)}`],
    });

  const etcd = serverOf("etcd", "etcd", [programPath("server")]);
  const theirs = new Workload(plan, etcd);
  // Every step twice, in a random order.
  const names = Object.keys(theirs.steps).flatMap((name) => [name, name]).map((name) => ({ name, rank: random.next() }))
    .sort((a, b) => a.rank - b.rank).map(({ name }) => name);
  const what = `${plan.keyCount} values of ${plan.valueSize} bytes in ${megabytes(plan.quotaSize)}`;
  const expected: string[] = [];
  context.onEnd(() => theirs.close());
  await theirs.start();
  let failure: string | undefined;
  for (const name of names) {
    const seen = await within(STEP_MS_MAX, theirs.run(name)).catch((error: Error) => error);
    if (typeof seen !== "string") {
      failure = `etcd fails at "${name}": ${seen.message}`;
      break;
    }
    expected.push(seen);
  }
  theirs.close();
  await etcd.stop("SIGKILL");
  await disk.run(["rm", "-r", etcd.dataDirectory]);
  if (failure !== undefined) return { isCompared: false, text: `${what}: ${failure}` };
  await disk.resize(Math.ceil(DISK_SIZE_FACTOR * plan.peakSize));

  const subject = serverOf("subject", "subject");
  const ours = new Workload(plan, subject);
  context.onEnd(() => ours.close());
  await ours.start();
  for (const [position, seen] of expected.entries()) {
    const step = `${what}, step ${position} (${names[position]})`;
    const actual = await within(STEP_MS_MAX, ours.run(names[position]!)).catch((error: Error) => error.message);
    check(actual === seen, `${step}: etcd: ${seen}; Keelson: ${actual}`);
    const size = (await subject.metrics())["etcd_mvcc_db_total_size_in_bytes"]!;
    check(size < plan.quotaSize, `${step}: the file has ${megabytes(size)}`);
  }
  ours.close();
  await subject.stop("SIGTERM");

  const successor = serverOf("successor", "subject", [programPath("server")]);
  await disk.resize(diskSize);
  await successor.start();
  const client = await Client.open(successor.port);
  await client.call(KV.method.put, { key: bytes("taken over") }).finally(() => client.close());
  await successor.stop("SIGKILL");
  await disk.run(["rm", "-r", successor.dataDirectory]);
  return { isCompared: true, text: `${what}: ${expected.length} steps` };
}

function flagsOf({ quotaSize, requestSizeMax, txnOperationsMax }: Plan): string[] {
  return [
    `--quota-backend-bytes=${quotaSize}`,
    `--max-request-bytes=${requestSizeMax}`,
    `--max-txn-ops=${txnOperationsMax}`,
  ];
}
