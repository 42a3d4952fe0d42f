/** `keelson bench` measures a cluster's throughput and latency percentiles. */

import { randomBytes } from "node:crypto";
import { utf8 } from "../../base/bytes.ts";
import { type Caller, prefixRange } from "../../client/mod.ts";
import { KV } from "../../client/messages/mod.ts";
import {
  badArguments,
  type Console,
  ExitCode,
  Interruption,
  type Invocation,
} from "../../terminal/command_line/mod.ts";
import { LiveLine } from "../../terminal/output/mod.ts";
import { type Measured, openConnections, runLoad } from "./load.ts";
import { openSession } from "../../connection/mod.ts";

/** The maximum number of concurrent clients that `bench` simulates. */
const BENCH_CLIENTS_MAX = 10_000;

const PREFIX = "keelson-bench/";
const KEY_COUNT = 10_000;
const PERCENTILES = [50, 90, 99, 99.9];
const HEADER = ["", "per second", ...PERCENTILES.map((percent) => `${percent} %`), "slowest", "errors"];

/** The request that each client repeats, by the name of the benchmark. */
const KINDS: Readonly<Record<string, (caller: Caller, key: Uint8Array, value: Uint8Array) => Promise<unknown>>> = {
  put: (caller, key, value) => caller.call(KV.put, { key, value }),
  get: (caller, key) => caller.call(KV.range, { key }),
  txn: (caller, key, value) =>
    caller.call(KV.txn, {
      compare: [{ key, result: 1, target: 0, version: -1n }],
      success: [{ request_put: { key, value } }],
    }),
};
export const BENCH_KINDS: readonly string[] = Object.keys(KINDS);

export async function bench(invocation: Invocation): Promise<number> {
  const { flags, arguments: args, console } = invocation;
  const kinds = args.length === 0 ? ["put", "get"] : args;
  const unknown = kinds.find((kind) => !Object.hasOwn(KINDS, kind));
  if (unknown !== undefined) throw badArguments(`there is no bench ${unknown}: choose ${BENCH_KINDS.join(", ")}`);
  const clientCount = Number(flags.integer("clients"));
  const durationMs = flags.duration("duration");
  if (clientCount < 1 || clientCount > BENCH_CLIENTS_MAX) {
    throw badArguments(`--clients must be from 1 to ${BENCH_CLIENTS_MAX}`);
  }
  if (durationMs <= 0) throw badArguments("--duration must be longer than 0s");
  const value = randomBytes(Number(flags.integer("value-size")));
  const session = await openSession(invocation);
  const connections = await openConnections(session, clientCount);
  const interruption = new Interruption(console);
  const line = new LiveLine(console);
  const rows: string[][] = [HEADER];
  let hasErrors = false;
  try {
    for (const kind of kinds) {
      let count = 0;
      const measured = await runLoad(
        { clientCount, durationMs, signal: interruption.signal },
        (client) => {
          const key = utf8(`${PREFIX}${String(count++ % KEY_COUNT).padStart(8, "0")}`);
          return KINDS[kind](connections[client % connections.length], key, value);
        },
        (measured) => line.show(() => `${kind}  ${liveText(measured)}`),
      );
      line.clear();
      rows.push(rowOf(kind, measured));
      tellErrors(kind, measured, console);
      hasErrors ||= measured.errors.size > 0;
      if (interruption.exitCode !== undefined) break;
    }
    console.out(tableOf(rows));
  } finally {
    line.clear();
    interruption.release();
    for (const connection of connections) connection.close();
    await session.call(KV.deleteRange, prefixRange(utf8(PREFIX)), {});
  }
  return interruption.exitCode ?? (hasErrors ? ExitCode.ERROR : ExitCode.SUCCESS);
}

function liveText({ latencies, perSecond, seconds }: Measured): string {
  return `${seconds.toFixed(0)} s  ${Math.round(perSecond)}/s  ` +
    `50 % within ${shownMs(latencies.percentileMs(50))}, 99 % within ${shownMs(latencies.percentileMs(99))}`;
}

function rowOf(kind: string, { latencies, perSecond, errors }: Measured): string[] {
  const errorCount = [...errors.values()].reduce((sum, count) => sum + count, 0);
  return [
    kind,
    String(Math.round(perSecond)),
    ...PERCENTILES.map((percent) => shownMs(latencies.percentileMs(percent))),
    shownMs(latencies.slowestMs),
    String(errorCount),
  ];
}

function shownMs(ms: number): string {
  return `${ms < 10 ? ms.toFixed(2) : ms.toFixed(0)} ms`;
}

function tellErrors(kind: string, { errors }: Measured, console: Console): void {
  for (const [text, count] of errors) console.error(`${kind}: ${count} x ${text}\n`);
}

function tableOf(rows: readonly (readonly string[])[]): string {
  const widths = HEADER.map((_, column) => Math.max(...rows.map((row) => row[column].length)));
  return rows.map((row) => `${row.map((cell, column) => cell.padStart(widths[column])).join("  ")}\n`).join("");
}
