/** How fast the database is copied while clients use the same thread and the same disk. */

import { type Clock, sleep } from "../../../io/clock.ts";
import type { WritePace } from "../../../storage/database.ts";
import type { Replica } from "../../core/mod.ts";

/** A long copy and the requests together get this share of the thread's time. An urgent copy gets as much alone. */
const LOAD_MAX = 0.5;
/** The least share of a copy, which costs a saturated member less than a tenth of its throughput. */
const SHARE_MIN = 0.07;
/** CPU time of a request with a large value, its events included, about. */
const REQUEST_MS = 0.3;
/** Work that is never throttled, the least time over which requests are counted, and the longest pause. */
export const THROTTLE_PERIOD_MS = 100;
/** Work between two pauses, so that a pause is long enough for a timer. */
const BURST_MS = 2;
/** A copy stays this many times ahead of the WAL's growth. So each checkpoint or round of catching up is shorter. */
const LEAD = 2;
/** The WAL may grow by this many bytes more before writes wait for a copy. */
export const BACK_PRESSURE_FREE_SIZE = 32 << 20;
/** A copy that has written nothing for this long delays nothing: the WAL may be on another, working disk. */
export const BACK_PRESSURE_STALL_MS = 1000;

/** Limits the CPU time of a rewrite or a snapshot by the rate of requests. An idle member is not throttled. */
export class Throttle {
  readonly #clock: Clock;
  readonly #replica: Replica;
  #workMs = -THROTTLE_PERIOD_MS;
  #sampleMs: number;
  #requestCount: number;
  #share = 1;

  constructor(clock: Clock, replica: Replica) {
    this.#clock = clock;
    this.#replica = replica;
    this.#sampleMs = clock.monotonicMs();
    this.#requestCount = this.#countRequests();
  }

  /** Runs `work`, and counts the time until it returns. */
  measure<Result>(work: () => Result): Result {
    const startMs = this.#clock.monotonicMs();
    const result = work();
    this.#workMs += this.#clock.monotonicMs() - startMs;
    return result;
  }

  /** Undefined: the work may continue at once. */
  pause(shareMin: number = SHARE_MIN): Promise<void> | undefined {
    if (this.#workMs < BURST_MS) return undefined;
    this.#sample();
    // A step that the garbage collector or the operating system interrupted must not cause a pause of seconds.
    const pauseMs = Math.min(this.#workMs * (1 / Math.max(this.#share, shareMin) - 1), THROTTLE_PERIOD_MS);
    this.#workMs = 0;
    return pauseMs === 0 ? undefined : sleep(this.#clock, pauseMs);
  }

  #sample(): void {
    const elapsedMs = this.#clock.monotonicMs() - this.#sampleMs;
    if (elapsedMs < THROTTLE_PERIOD_MS) return;
    const count = this.#countRequests() - this.#requestCount;
    this.#share = count <= 0 ? 1 : LOAD_MAX - count * REQUEST_MS / elapsedMs;
    this.#sampleMs += elapsedMs;
    this.#requestCount += count;
  }

  #countRequests(): number {
    return this.#replica.appliedIndex + this.#replica.keyspace.store.operations.ranges;
  }
}

/** Blocking: no other checkpoint can be written until it ends. Urgent: a compaction waits for it. */
export type Priority = "blocking" | "urgent" | "background";

export interface CopyParts {
  readonly clock: Clock;
  readonly replica: Replica;
  readonly wal: { readonly writtenSize: number };
  /** Writes that were held may be proposed. */
  readonly wake: () => void;
}

/** One write of the database file, in a race with the WAL: it yields to clients while it leads, and else they to it. */
export class Copy extends Throttle implements WritePace {
  /** When it began, or last wrote something. */
  progressMs = 0;
  readonly #parts: CopyParts;
  readonly #base: WritePace;
  readonly #priority: () => Priority;
  #logSize = 0;
  #copiedSize = 0;
  #wasHolding = false;

  constructor(parts: CopyParts, base: WritePace, priority: () => Priority) {
    super(parts.clock, parts.replica);
    this.#parts = parts;
    this.#base = base;
    this.#priority = priority;
  }

  /** It begins to copy the state at which the WAL had `logSize` bytes. */
  begin(logSize: number): void {
    this.#logSize = logSize;
    this.#copiedSize = 0;
    this.progressMs = this.#parts.clock.monotonicMs();
  }

  /** True: writes wait until this copy wakes the loop. Otherwise each checkpoint of a bulk load would exceed the last. */
  throttleWrites(nowMs: number): boolean {
    return this.#wasHolding = this.#grownSize > BACK_PRESSURE_FREE_SIZE + this.#copiedSize / LEAD &&
      nowMs - this.progressMs < BACK_PRESSURE_STALL_MS && this.#priority() === "blocking";
  }

  async turn(): Promise<void> {
    const priority = this.#copiedSize < LEAD * this.#grownSize ? "blocking" : this.#priority();
    await this.pause(priority === "blocking" ? 1 : priority === "urgent" ? LOAD_MAX : SHARE_MIN);
    await this.#base.turn();
  }

  check(): void {
    this.#base.check();
  }

  isGentle(): boolean {
    return this.#grownSize > 0 && 2 * LEAD * this.#grownSize < this.#copiedSize && this.#priority() !== "urgent";
  }

  onProgress(size: number, totalSize: number): void {
    this.#copiedSize = size;
    this.progressMs = this.#parts.clock.monotonicMs();
    this.#base.onProgress?.(size, totalSize);
    if (this.#wasHolding) this.#parts.wake();
  }

  get #grownSize(): number {
    return this.#parts.wal.writtenSize - this.#logSize;
  }
}

/** The writes of the database file that are running. */
export class Copies {
  /** When one last wrote something, on the monotonic clock. */
  writtenMs = -Infinity;
  readonly #parts: CopyParts;
  #running: readonly Copy[] = [];

  constructor(parts: CopyParts) {
    this.#parts = parts;
  }

  /** Runs one at the pace that its priority and the clients' writes allow. */
  async run<Result>(
    base: WritePace,
    priority: () => Priority,
    write: (copy: Copy) => Promise<Result>,
  ): Promise<Result> {
    const onProgress = (size: number, totalSize: number): void => {
      if (size > 0) this.writtenMs = copy.progressMs;
      base.onProgress?.(size, totalSize);
    };
    const copy: Copy = new Copy(this.#parts, { ...base, onProgress }, priority);
    this.#running = [...this.#running, copy];
    try {
      return await write(copy);
    } finally {
      this.#running = this.#running.filter((other) => other !== copy);
      this.#parts.wake();
    }
  }

  /** Whether the requests of this member's clients wait before they are proposed. */
  throttleWrites(nowMs: number): boolean {
    for (const copy of this.#running) if (copy.throttleWrites(nowMs)) return true;
    return false;
  }
}
