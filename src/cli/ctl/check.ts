/**
 * `check` measures a cluster's performance and memory usage, with etcdctl's workloads, thresholds and output.
 *
 * `check` deletes its keys when interrupted.
 */

import { randomBytes } from "node:crypto";
import { utf8 } from "../../base/bytes.ts";
import { prefixRange } from "../../client/mod.ts";
import { KV, Maintenance } from "../../client/messages/mod.ts";
import {
  badFeature,
  CommandError,
  type Console,
  ExitCode,
  type FlagValues,
  Interruption,
  type Invocation,
} from "../../terminal/command_line/mod.ts";
import { LiveLine, quotedText } from "../../terminal/output/mod.ts";
import { type LoadPlan, type Measured, openConnections, runLoad } from "./load.ts";
import { openSession, readMetric, type Session } from "../../connection/mod.ts";

interface Workload {
  readonly clientCount: number;
  /** Writes a second that the cluster should manage. */
  readonly rate: number;
  readonly keyCount: number;
}

const WORKLOADS: Readonly<Record<string, Workload>> = {
  s: { clientCount: 50, rate: 150, keyCount: 10_000 },
  m: { clientCount: 200, rate: 1000, keyCount: 100_000 },
  l: { clientCount: 500, rate: 8000, keyCount: 1_000_000 },
  xl: { clientCount: 1000, rate: 15_000, keyCount: 3_000_000 },
};
const NAMES: Readonly<Record<string, string>> = { small: "s", medium: "m", large: "l", xLarge: "xl" };

const PERFORMANCE_SECONDS = 60;
/** The thresholds that a cluster must meet to pass `check perf`. */
const SLOWEST_MS_MAX = 500;
const DEVIATION_MS_MAX = 100;
const RATE_SHARE_MIN = 0.9;
const MEGABYTE = 1024 * 1024;

export async function checkPerformance(invocation: Invocation): Promise<number> {
  const { flags, console } = invocation;
  const workload = workloadOf(flags);
  const session = await openSession(invocation);
  await refuseOldKeys(session, flags, "'");
  const plan = { clientCount: workload.clientCount, rate: workload.rate, durationMs: PERFORMANCE_SECONDS * 1000 };
  const measured = await write(session, flags, console, plan, 256, 1024, ({ seconds, perSecond }) => {
    return `${Math.floor(seconds)}s of ${PERFORMANCE_SECONDS}s, ${Math.round(perSecond)} writes/s`;
  });
  if (typeof measured === "number") return measured;
  await cleanUp(session, flags, console);
  const { lines, isPassed } = verdict(measured, workload.rate);
  console.out(`${lines.join("\n")}\n`);
  return isPassed ? ExitCode.SUCCESS : ExitCode.ERROR;
}

/** Returns the report of `check perf` for a run whose target was `rate` writes per second. */
export function verdict({ latencies, errors, perSecond }: Measured, rate: number): {
  readonly lines: readonly string[];
  readonly isPassed: boolean;
} {
  const lines = errorLines(errors);
  let isPassed = errors.size === 0;
  const judge = (isGood: boolean, good: string, bad: string) => {
    lines.push(isGood ? `PASS: ${good}` : bad);
    isPassed &&= isGood;
  };
  const seconds = (ms: number) => `${(ms / 1000).toFixed(6)}s`;
  const throughput = `${Math.trunc(perSecond) + 1} writes/s`;
  const { slowestMs, deviationMs } = latencies;
  judge(
    perSecond / rate > RATE_SHARE_MIN,
    `Throughput is ${throughput}`,
    `FAIL: Throughput too low: ${throughput}`,
  );
  judge(
    slowestMs <= SLOWEST_MS_MAX,
    `Slowest request took ${seconds(slowestMs)}`,
    `Slowest request took too long: ${seconds(slowestMs)}`,
  );
  judge(
    deviationMs <= DEVIATION_MS_MAX,
    `Stddev is ${seconds(deviationMs)}`,
    `Stddev too high: ${seconds(deviationMs)}`,
  );
  return { lines: [...lines, isPassed ? "PASS" : "FAIL"], isPassed };
}

export async function checkDataScale(invocation: Invocation): Promise<number> {
  const { flags, console } = invocation;
  const { clientCount, keyCount } = workloadOf(flags);
  const session = await openSession(invocation);
  const memory = async (when: string) => {
    const size = await readMetric(session.settings, "process_resident_memory_bytes");
    if (typeof size === "number") return size;
    console.out(`${size.problem}\nFAIL: Could not read process_resident_memory_bytes ${when} the put operations.\n`);
    return undefined;
  };
  await refuseOldKeys(session, flags, "");
  const before = await memory("before");
  if (before === undefined) return ExitCode.ERROR;
  console.out(
    `Start data scale check for work load [${keyCount} key-value pairs, 1024 bytes per key-value, ` +
      `${clientCount} concurrent clients].\n`,
  );
  const plan = { clientCount, requestCount: keyCount };
  const measured = await write(session, flags, console, plan, 512, 512, ({ latencies, perSecond }) => {
    return `${latencies.count} of ${keyCount} keys, ${Math.round(perSecond)} writes/s`;
  });
  if (typeof measured === "number") return measured;
  const after = await memory("after");
  await cleanUp(session, flags, console);
  if (after === undefined) return ExitCode.ERROR;
  if (measured.errors.size > 0) {
    console.out(`${errorLines(measured.errors).join("\n")}\n`);
    return ExitCode.ERROR;
  }
  console.out(`PASS: Approximate system memory used : ${((after - before) / MEGABYTE).toFixed(2)} MB.\n`);
  return ExitCode.SUCCESS;
}

function errorLines(errors: Measured["errors"]): string[] {
  if (errors.size === 0) return [];
  return ["FAIL: too many errors", ...Array.from(errors, ([text, count]) => `FAIL: ERROR(${text}) -> ${count}`)];
}

/** Returns the workload that --load names. Throws a CommandError for an unknown name. */
function workloadOf(flags: FlagValues): Workload {
  const name = flags.string("load");
  const known = NAMES[name] ?? name;
  if (!Object.hasOwn(WORKLOADS, known)) throw badFeature(`unknown load option ${name}`);
  return WORKLOADS[known];
}

/**
 * Fails if keys with the prefix exist, because the cleanup would delete them. `quote` is needed because only one of
 * etcdctl's two checks quotes the command in this error.
 */
async function refuseOldKeys(session: Session, flags: FlagValues, quote: "'" | ""): Promise<void> {
  const prefix = flags.string("prefix");
  const { kvs } = await session.call(KV.range, { ...prefixRange(utf8(prefix)), limit: 1n, keys_only: true });
  if (kvs.length === 0) return;
  throw new CommandError(
    ExitCode.INVALID_INPUT,
    `prefix ${quotedText(prefix)} has keys. Delete with ${quote}etcdctl del --prefix ${prefix}${quote} first`,
  );
}

/** Runs the write load and returns its measurements. If interrupted, deletes the keys and returns an exit code. */
async function write(
  session: Session,
  flags: FlagValues,
  console: Console,
  plan: Omit<LoadPlan, "signal">,
  keySize: number,
  valueSize: number,
  progress: (measured: Measured) => string,
): Promise<Measured | number> {
  const interruption = new Interruption(console);
  const connections = await openConnections(session, plan.clientCount);
  const line = new LiveLine(console);
  const value = new Uint8Array(valueSize);
  const prefix = flags.string("prefix");
  try {
    const measured = await runLoad(
      { ...plan, signal: interruption.signal },
      (client) => {
        const key = utf8(prefix + randomBytes(8).toString("hex").padEnd(keySize, "0"));
        return connections[client % connections.length].call(KV.put, { key, value });
      },
      (measured) => line.show(() => progress(measured)),
    );
    if (interruption.exitCode === undefined) return measured;
    await cleanUp(session, flags, console);
    return interruption.exitCode;
  } finally {
    line.clear();
    interruption.release();
    for (const connection of connections) connection.close();
  }
}

/** Deletes the test keys, and then compacts and defragments if the flags ask for it. */
async function cleanUp(session: Session, flags: FlagValues, console: Console): Promise<void> {
  const { header } = await session.call(KV.deleteRange, prefixRange(utf8(flags.string("prefix"))), {});
  if (flags.boolean("auto-compact")) {
    const revision = header!.revision;
    console.out(`Compacting with revision ${revision}\n`);
    await session.call(KV.compact, { revision, physical: true }, {});
    console.out(`Compacted with revision ${revision}\n`);
  }
  if (!flags.boolean("auto-defrag")) return;
  for (const endpoint of session.settings.endpoints) {
    const at = session.at(endpoint);
    console.out(`Defragmenting ${quotedText(endpoint)}\n`);
    await at.call(Maintenance.defragment, {}, {});
    at.caller.close();
    console.out(`Defragmented ${quotedText(endpoint)}\n`);
  }
}
