/** Reads measurements from a server process and from the output of the load generators. */
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { delay } from "../harness/until.ts";
import type { Member } from "../interop/cluster/member.ts";
import type { Server } from "../interop/process.ts";
import { programPath } from "../interop/tools.ts";
import { execute, executeOrThrow } from "../processes/execute.ts";

/** Measurements by their names within a row, such as "throughput" or "p99". The row's definition has their units. */
export type Figures = Record<string, number>;

const TICKS_PER_SECOND = Number(execFileSync("getconf", ["CLK_TCK"], { encoding: "utf8" }));

/** The CPU time that all threads of a process have used so far, in microseconds. */
export function cpuMicroseconds(pid: number): number {
  const text = readFileSync(`/proc/${pid}/stat`, "utf8");
  // The name, in parentheses, may itself hold spaces; utime and stime are the 14th and 15th fields of the line.
  const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
  return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND * 1e6;
}

/** The CPU time of the first thread. If a program does its work there, this time limits its throughput. */
export function mainThreadMicroseconds(pid: number): number {
  return Number(readFileSync(`/proc/${pid}/task/${pid}/schedstat`, "utf8").split(" ", 1)[0]) / 1000;
}

/** The CPU time of the running threads whose names begin with `prefix`. It is far more exact than clock ticks. */
export function threadMicroseconds(pid: number, prefix = ""): number {
  const of = (thread: string) => {
    const read = (file: string) => readFileSync(`/proc/${pid}/task/${thread}/${file}`, "utf8");
    try {
      return read("comm").startsWith(prefix) ? Number(read("schedstat").split(" ", 1)[0]) / 1000 : 0;
    } catch {
      return 0;
    }
  };
  return readdirSync(`/proc/${pid}/task`).reduce((sum, thread) => sum + of(thread), 0);
}

/** How fast a counter grows during some work. */
export async function perSecond(read: () => number | Promise<number>, work: () => Promise<void>): Promise<number> {
  const before = await read();
  const startMs = performance.now();
  await work();
  return (await read() - before) / ((performance.now() - startMs) / 1000);
}

export interface Memory {
  readonly rssMegabytes: number;
  /** The resident memory without mapped files, which the kernel can reclaim. */
  readonly anonymousMegabytes: number;
  /** The most that was ever resident. */
  readonly peakMegabytes: number;
}

export function memory(pid: number): Memory {
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  const field = (name: string) => Number(new RegExp(`^${name}:\\s+(\\d+) kB`, "m").exec(status)?.[1] ?? NaN) / 1024;
  return { rssMegabytes: field("VmRSS"), anonymousMegabytes: field("RssAnon"), peakMegabytes: field("VmHWM") };
}

/** This is long enough for the garbage collection and the flushes that follow a load. */
const SETTLE_MS = 3_000;

/** What is resident when a load is over. */
export async function settledMemory(server: Server): Promise<Figures> {
  await delay(SETTLE_MS);
  const { rssMegabytes, anonymousMegabytes } = memory(server.pid);
  return { rss: rssMegabytes, anonymous: anonymousMegabytes };
}

/**
 * Runs a load, and measures the CPU time of all servers per request. `main` is the CPU time of Keelson's main threads.
 */
export async function withCpu(
  servers: Server | readonly (Server | Member)[],
  count: number,
  load: () => Promise<Figures>,
): Promise<Figures> {
  const all = [servers].flat();
  const sum = (measure: (pid: number) => number) => all.reduce((sum, { pid }) => sum + measure(pid), 0);
  const cpuBefore = sum(cpuMicroseconds);
  const mainBefore = sum(mainThreadMicroseconds);
  const figures = await load();
  const cpu = (sum(cpuMicroseconds) - cpuBefore) / count;
  if (all[0]!.kind === "etcd") return { ...figures, cpu };
  return { ...figures, cpu, main: (sum(mainThreadMicroseconds) - mainBefore) / count };
}

/** What a load is sent to. */
export interface Target {
  /** One host:port, or several separated by commas. */
  readonly endpoint: string;
}

export const LOAD_TIMEOUT_MS: number = 20 * 60_000;

/** etcd's own benchmark tool: requests per second, and latencies in milliseconds. */
export async function benchmark(target: Target, args: string[]): Promise<Figures> {
  const { stdout } = await executeOrThrow(
    programPath("benchmark"),
    ["--endpoints", target.endpoint, "--precise", ...args],
    { timeoutMs: LOAD_TIMEOUT_MS, environment: { ETCD_CLIENT_DEBUG: "error" } },
  );
  const number = (pattern: RegExp) => {
    // The command `watch` reports the creation of its watchers before their events.
    const found = [...stdout.matchAll(new RegExp(pattern, "g"))].at(-1);
    if (found === undefined) {
      throw new Error(`benchmark ${args.join(" ")} printed no ${pattern}\n${stdout.slice(-2000)}`);
    }
    return Number(found[1]);
  };
  const errors = /Error distribution:\n([^]*)/.exec(stdout)?.[1];
  if (errors !== undefined) throw new Error(`benchmark ${args.join(" ")}: ${errors.trim()}`);
  return {
    throughput: number(/Requests\/sec:\s+([\d.]+)/),
    p50: number(/50% in ([\d.e-]+) secs/) * 1000,
    p99: number(/99% in ([\d.e-]+) secs/) * 1000,
  };
}

/** What the load program of test/interop prints. */
export interface LoadResult {
  readonly count: number;
  readonly errors: number;
  readonly seconds: number;
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
  readonly extra?: number;
  readonly readyUnixMs?: number;
  readonly firstError?: string;
}

/** `onBegin` is called when the program says that its preparations are over. */
export async function load(target: Target, command: string, args: string[], onBegin?: () => void): Promise<LoadResult> {
  const { code, stdout, stderr } = await execute(
    programPath("load"),
    [command, "--endpoint", target.endpoint, ...args],
    {
      timeoutMs: LOAD_TIMEOUT_MS,
      onLine: (line) => {
        if (line === "watching") onBegin?.();
        return Promise.resolve(undefined);
      },
    },
  );
  const last = stdout.trimEnd().split("\n").at(-1)!;
  if (code !== 0 || !last.startsWith("{")) {
    throw new Error(`load ${command} ${args.join(" ")} failed: ${stderr}${stdout}`);
  }
  const result = JSON.parse(last) as LoadResult;
  if (result.errors > 0) {
    throw new Error(
      `load ${command} ${args.join(" ")}: ${result.errors} calls failed, with ${result.firstError ?? "no text"}`,
    );
  }
  return result;
}

export function median(values: number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted.length >> 1;
  return sorted.length % 2 === 1 ? sorted[middle]! : (sorted[middle - 1]! + sorted[middle]!) / 2;
}

/** Prints results as soon as they are known, since a run may be interrupted. */
export function printProgress(row: string, figures: Figures): void {
  const texts = Object.entries(figures).map(([name, value]) => `${name} ${Number(Number(value).toPrecision(4))}`);
  console.error(`  ${row}: ${texts.join(", ")}`);
}
