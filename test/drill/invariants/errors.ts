/**
 * Invariant 2: a whole cluster fails no request and no command. It is whole from a verification until the next fault. The
 * only excuse is a timeout or an election after a member was measured to get no CPU.
 */
import { readFileSync } from "node:fs";
import { FAULT_TEXT } from "../../harness/fault_texts.ts";
import { CRASH, type Story } from "../story.ts";

/** What a member that stands still causes. */
const STALL = /deadline exceeded|timed out|timeout|leader changed|no leader/i;
/** A member is starved if it waits for a core for half of an election timeout. */
const WINDOW_MS = 1000, STARVED_MS = 500;
/** The election that follows may take this long. */
const AFTERMATH_MS = 5000;
export const SAMPLE_MS = 200;

/** A request that has just failed. */
export interface Failure {
  readonly text: string;
  /** Since it began. */
  readonly ageMs: number;
}

export class Errors {
  excusedCount = 0;
  readonly #story: Pick<Story, "violate" | "comment">;
  readonly #starvedAtMs: () => number;
  readonly #nowMs: () => number;
  #wholeSinceMs: number | undefined;
  #earlierWholeMs = 0;

  /** `starvedAtMs` returns when a member was last starved. */
  constructor(story: Pick<Story, "violate" | "comment">, starvedAtMs: () => number, nowMs = () => performance.now()) {
    this.#story = story;
    this.#starvedAtMs = starvedAtMs;
    this.#nowMs = nowMs;
  }

  /** For how long errors were judged. */
  get wholeMs(): number {
    return this.#earlierWholeMs + (this.#wholeSinceMs === undefined ? 0 : this.#nowMs() - this.#wholeSinceMs);
  }

  forbid(): void {
    this.#wholeSinceMs ??= this.#nowMs();
  }

  /** Call it before a fault. */
  allow(): void {
    this.#earlierWholeMs = this.wholeMs;
    this.#wholeSinceMs = undefined;
  }

  judge(what: "a member" | "a request" | "a command" | "the TypeScript client", { text, ageMs }: Failure): void {
    // The exception of a handler reaches only its client, as an ordinary error.
    if (FAULT_TEXT.test(text)) return this.#story.violate(3, CRASH, text);
    const beganMs = this.#nowMs() - ageMs;
    if (this.#wholeSinceMs === undefined || beganMs < this.#wholeSinceMs) return;
    if (!STALL.test(text) || this.#starvedAtMs() < beganMs - AFTERMATH_MS) {
      return this.#story.violate(2, `${what} fails in a whole cluster`, text);
    }
    this.excusedCount++;
    this.#story.comment(`excused, since a member got no CPU: ${text}`);
  }
}

/** Measures how long the members' main threads wait for a core, and whether the whole machine stands still. */
export class Starvation {
  #samples: { readonly atMs: number; readonly waitedMs: ReadonlyMap<number, number> }[] = [];
  #starvedAtMs = -Infinity;

  /** Call it every SAMPLE_MS. Returns when a member was last starved. */
  sample(pids: readonly number[]): number {
    const atMs = performance.now(), waitedMs = new Map(pids.map((pid) => [pid, waitedMsOf(pid)]));
    const isLate = atMs - (this.#samples.at(-1)?.atMs ?? atMs) > SAMPLE_MS + STARVED_MS;
    const hasWaited = this.#samples.some((earlier) =>
      [...waitedMs].some(([pid, ms]) => ms - (earlier.waitedMs.get(pid) ?? ms) > STARVED_MS)
    );
    if (isLate || hasWaited) this.#starvedAtMs = atMs;
    this.#samples = [...this.#samples.filter((earlier) => atMs - earlier.atMs < WINDOW_MS - SAMPLE_MS), {
      atMs,
      waitedMs,
    }];
    return this.#starvedAtMs;
  }
}

/** The time on a run queue, as Linux's scheduler statistics have it. NaN if the process has ended. */
function waitedMsOf(pid: number): number {
  try {
    return Number(readFileSync(`/proc/${pid}/schedstat`, "utf8").split(" ")[1]) / 1e6;
  } catch {
    return NaN;
  }
}
