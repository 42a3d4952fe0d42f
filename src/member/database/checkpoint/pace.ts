/** How fast the database is copied while clients use the same thread and the same disk. */

import { type Clock, sleep } from "../../../io/clock.ts";
import type { WritePace } from "../../../storage/database.ts";
import type { Impairments, Replica } from "../../common/mod.ts";

/**
 * A long copy is throttled so that it and the clients' requests together use this share of the thread's time. An urgent
 * copy gets this share for itself, whatever the requests use.
 */
const LOAD_MAX = 0.5;
/**
 * A copy gets at least this share of the thread's time. That costs a saturated member less than a tenth of its
 * throughput.
 */
const SHARE_MIN = 0.07;
/** A rewrite that an operator waits for gets at least this share. etcd gives it all the time, and serves nothing. */
const REQUESTED_SHARE_MIN = 0.25;
/** The approximate CPU time of a request with a large value, including its watch events. */
const REQUEST_MS = 0.3;
/**
 * A copy is not throttled until it has worked this long. This is also the shortest period over which the request rate
 * is measured, and the longest pause of a copy.
 */
export const THROTTLE_PERIOD_MS = 100;
/** A copy works at least this long between two pauses, so that each pause is long enough for a timer. */
const BURST_MS = 2;
/**
 * A rewrite that a caller or a compaction waits for takes this many steps in each event-loop iteration. A saturated member
 * has only 200 iterations a second, so single steps would copy 45 MB/s, whatever the rewrite's share of the time is.
 */
const AWAITED_STEPS_PER_TURN = 6;
/** A copy writes this many times faster than the WAL grows, so each checkpoint or catch-up round gets shorter. */
const LEAD = 2;
/** Client writes wait for a copy once the WAL has grown this many bytes more than the copy's progress allows. */
export const BACK_PRESSURE_FREE_SIZE = 32 << 20;
/**
 * Client writes stop waiting for a copy that has written nothing for this long, since the WAL may be on another disk
 * that still works.
 */
export const BACK_PRESSURE_STALL_MS = 1000;

/** Limits the CPU time of a rewrite or a snapshot by the rate of requests. An idle member is not throttled. */
export class Throttle {
  readonly #clock: Clock;
  readonly #replica: Replica;
  #workMs = -THROTTLE_PERIOD_MS;
  /** When the last pause was due to end. */
  #resumedMs: number;
  #sampleMs: number;
  #requestCount: number;
  #share = 1;

  constructor(clock: Clock, replica: Replica) {
    this.#clock = clock;
    this.#replica = replica;
    this.#resumedMs = this.#sampleMs = clock.monotonicMs();
    this.#requestCount = this.#countRequests();
  }

  /** Runs `work`, and counts the time until it returns. */
  measure<Result>(work: () => Result): Result {
    const startMs = this.#clock.monotonicMs();
    const result = work();
    this.#workMs += this.#clock.monotonicMs() - startMs;
    return result;
  }

  /** Returns the pause to take, or undefined if the work may continue at once. */
  pause(shareMin: number = SHARE_MIN): Promise<void> | undefined {
    if (this.#workMs < BURST_MS) return undefined;
    this.#sample();
    const nowMs = this.#clock.monotonicMs();
    // The time that the work has waited between its steps counts as a pause. On a busy thread that is most of it.
    const owedMs = this.#workMs / Math.max(this.#share, shareMin) - Math.max(this.#workMs, nowMs - this.#resumedMs);
    // A step that the garbage collector or the operating system interrupted must not cause a pause of seconds.
    const pauseMs = Math.max(0, Math.min(owedMs, THROTTLE_PERIOD_MS));
    this.#workMs = 0;
    this.#resumedMs = nowMs + pauseMs;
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

/**
 * A copy is "blocking" if no other checkpoint can run until it ends, "urgent" if a compaction waits for it, and
 * "requested" if a call of Defragment does.
 */
export type Priority = "blocking" | "urgent" | "requested" | "background";

/** The share of the thread's time that a copy gets at least. */
const SHARES_MIN: Readonly<Record<Priority, number>> = {
  blocking: 1,
  urgent: LOAD_MAX,
  requested: REQUESTED_SHARE_MIN,
  background: SHARE_MIN,
};

export interface CopyParts {
  readonly clock: Clock;
  readonly replica: Replica;
  readonly impairments: Pick<Impairments, "has">;
  readonly wal: { readonly writtenSize: number };
  /** Wakes the loop, so that it proposes the writes that were held back. */
  readonly wake: () => void;
}

/**
 * Paces one write of the database file against the growth of the WAL. While the copy is ahead, it yields to clients.
 * When it falls behind, their writes wait for it.
 */
export class Copy extends Throttle implements WritePace {
  /** When the copy began or last wrote something. */
  progressMs = 0;
  readonly #parts: CopyParts;
  readonly #base: WritePace;
  readonly #priority: () => Priority;
  #logSize = 0;
  #copiedSize = 0;
  #stepCount = 0;
  #wasHolding = false;
  /** Whether the WAL was lagging when the copy began. */
  #isDiskSlow = false;

  constructor(parts: CopyParts, base: WritePace, priority: () => Priority) {
    super(parts.clock, parts.replica);
    this.#parts = parts;
    this.#base = base;
    this.#priority = priority;
  }

  /** Starts the copy of a state whose entries the WAL has stored. Only later growth of the WAL counts against it. */
  begin(): void {
    this.#logSize = this.#parts.wal.writtenSize;
    this.#isDiskSlow = this.#parts.impairments.has("DISK_LAGGING");
    this.#copiedSize = 0;
    this.progressMs = this.#parts.clock.monotonicMs();
  }

  /**
   * Whether client writes must wait until this copy wakes the loop. Without that backpressure, each checkpoint of a
   * bulk load would be larger than the previous one.
   */
  throttleWrites(nowMs: number): boolean {
    return this.#wasHolding = this.#grownSize > BACK_PRESSURE_FREE_SIZE + this.#copiedSize / LEAD &&
      nowMs - this.progressMs < BACK_PRESSURE_STALL_MS && this.#priority() === "blocking";
  }

  async turn(): Promise<void> {
    const given = this.#priority();
    const isAwaited = given === "urgent" || given === "requested";
    if (isAwaited && ++this.#stepCount % AWAITED_STEPS_PER_TURN !== 0) return;
    const priority = this.#copiedSize < LEAD * this.#grownSize ? "blocking" : given;
    await this.pause(SHARES_MIN[priority]);
    await this.#base.turn();
  }

  check(): void {
    this.#base.check();
  }

  /** An idle member copies at full speed, unless its disk is so slow that the next write would wait long. */
  isGentle(): boolean {
    const hasTimeToSpare = 2 * LEAD * this.#grownSize < this.#copiedSize && this.#priority() !== "urgent";
    return hasTimeToSpare && (this.#grownSize > 0 || this.#isDiskSlow);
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
  /** When any copy last wrote something, on the monotonic clock. */
  writtenMs = -Infinity;
  readonly #parts: CopyParts;
  #running: readonly Copy[] = [];

  constructor(parts: CopyParts) {
    this.#parts = parts;
  }

  /** Runs a copy at the pace that its priority and the clients' writes allow. */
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

  /** Whether client writes must wait before they are proposed, because a running database write throttles them. */
  throttleWrites(nowMs: number): boolean {
    for (const copy of this.#running) if (copy.throttleWrites(nowMs)) return true;
    return false;
  }
}
