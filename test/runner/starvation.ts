/** Notices that a machine gives its processes no CPU, and decides which failures that makes inconclusive. Linux only. */
import { readFileSync } from "node:fs";

export const SAMPLE_MS = 200;
/** A process is starved if it waits for a core for half of an election timeout. */
const WINDOW_MS = 1000;
const STARVED_MS = 500;
/** How long the election that follows a stall may take. */
export const AFTERMATH_MS = 5000;
/** The errors that a member causes if it stands still. */
export const STALL_TEXT = /deadline exceeded|timed out|timeout|leader changed|no leader/i;

/** A release needs a run in which every case has reached a verdict. */
export function isInconclusiveForbidden(): boolean {
  return process.env["KEELSON_CONCLUSIVE"] === "1";
}

/** When something began and ended, on the wall clock, which the runner and the case share. */
export interface Period {
  readonly beganMs: number;
  readonly endedMs: number;
}

/**
 * An operation took too long, and nothing else is known to be wrong. No other failure can be inconclusive, so never throw it
 * from a check of data, order or permissions. A wait for a value is such a check: the value may be lost.
 */
export class TooSlow extends Error {
  readonly period: Period;

  /** The operation has just ended, and took `elapsedMs`. */
  constructor(message: string, elapsedMs: number) {
    super(message);
    const endedMs = Date.now();
    this.period = { beganMs: endedMs - elapsedMs, endedMs };
  }
}

/** The error itself or its direct cause, if that is a `TooSlow`. */
export function slownessOf(error: unknown): TooSlow | undefined {
  return [error, (error as Error | undefined)?.cause].find((each) => each instanceof TooSlow);
}

/** A stall lasts from the sample before it to the sample that has shown it. */
export interface Stall extends Period {
  readonly evidence: string;
}

/** Finds a stall that may have delayed an operation in this period. */
export function stallDuring({ beganMs, endedMs }: Period, stalls: readonly Stall[]): Stall | undefined {
  return stalls.findLast((stall) => stall.endedMs >= beganMs - AFTERMATH_MS && stall.beganMs <= endedMs);
}

/** Measures how long the main threads of processes wait for a core, and whether the whole machine stands still. */
export class Starvation {
  #samples: { readonly atMs: number; readonly waitedMs: ReadonlyMap<number, number> }[] = [];

  /** Call it every SAMPLE_MS. Returns the evidence if a process is starved now. */
  sample(pids: readonly number[]): string | undefined {
    const atMs = performance.now();
    const waitedMs = new Map(pids.map((pid) => [pid, waitedMsOf(pid)]));
    const samples = this.#samples;
    this.#samples = [...samples.filter((earlier) => atMs - earlier.atMs < WINDOW_MS - SAMPLE_MS), { atMs, waitedMs }];
    const lateMs = atMs - (samples.at(-1)?.atMs ?? atMs) - SAMPLE_MS;
    if (lateMs > STARVED_MS) return `a timer of the runner was ${Math.round(lateMs)} ms late`;
    for (const earlier of samples) {
      for (const [pid, totalMs] of waitedMs) {
        const ms = totalMs - (earlier.waitedMs.get(pid) ?? totalMs);
        if (ms > STARVED_MS) return `process ${pid} (${read(`${pid}/comm`)}) waited ${Math.round(ms)} ms for a core`;
      }
    }
    return undefined;
  }
}

/** Samples these processes until the returned function is called, which returns the stalls. */
export function recordStalls(pids: () => readonly number[]): () => Stall[] {
  const starvation = new Starvation();
  const stalls: Stall[] = [];
  let beganMs = Date.now();
  const sample = () => {
    const evidence = starvation.sample(pids());
    const endedMs = Date.now();
    if (evidence !== undefined) stalls.push({ beganMs, endedMs, evidence });
    beganMs = endedMs;
  };
  sample();
  const timer = setInterval(sample, SAMPLE_MS);
  return () => {
    clearInterval(timer);
    sample();
    return stalls;
  };
}

/** The process, and all that its main thread has started, directly or not. */
export function processTree(pid: number): number[] {
  const children = read(`${pid}/task/${pid}/children`).match(/\d+/g) ?? [];
  return [pid, ...children.flatMap((child) => processTree(Number(child)))];
}

/** The time on a run queue, as Linux's scheduler statistics have it. NaN if the process has ended. */
function waitedMsOf(pid: number): number {
  return Number(read(`${pid}/schedstat`).split(" ")[1]) / 1e6;
}

/** Empty if the process has ended. */
function read(path: string): string {
  try {
    return readFileSync(`/proc/${path}`, "utf8").trim();
  } catch {
    return "";
  }
}
