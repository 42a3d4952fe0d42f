import type { Clock } from "../../io/clock.ts";
import type { TurnClock } from "./turn_clock.ts";

/** The phases of a request's latency, in milliseconds. For a read, `queue` and `disk` are 0. */
export type Phases = {
  /** The wait before the WAL write began: for the member's main loop, for a leader, and for the previous write. */
  readonly queue: number;
  /** The time to write and sync the WAL. */
  readonly disk: number;
  /** The wait for a quorum. For a read, the wait until the leader was confirmed and this member had caught up. */
  readonly raft: number;
  /** The time to apply the entry, including the wait for earlier entries. For a read, its execution time. */
  readonly apply: number;
};

/** The number of main-loop iterations (turns) whose times are kept, enough for the last second of a busy member. */
const TIMES_MAX = 1024;

/**
 * Records when recent entries were written, committed and applied, so that the server log can explain a slow response.
 * All entries of a turn share one timestamp, so there is no cost per request.
 */
export class EntryTimeline {
  readonly #clock: Clock;
  readonly #turn: Pick<TurnClock, "startMs">;
  readonly #begun = new IndexTimes();
  readonly #written = new IndexTimes();
  readonly #committed = new IndexTimes();
  /** The log index of the applied entry whose request is getting its response right now, or 0 if there is none. */
  servedIndex = 0;
  /** When this member had caught up enough to execute the current read; NaN if no read is being served. */
  readStartMs = NaN;

  /** Events within a turn use the turn's start time, which is exact enough and saves reading the clock. */
  constructor(clock: Clock, turn: Pick<TurnClock, "startMs">) {
    this.#clock = clock;
    this.#turn = turn;
  }

  /** Records that the WAL write of the entries up to `index` has begun. */
  onWriteBegun(index: number): void {
    this.#begun.add(index, this.#turn.startMs);
  }

  onWritten(index: number): void {
    this.#written.add(index, this.#clock.monotonicMs());
  }

  onCommitted(index: number): void {
    this.#committed.add(index, this.#turn.startMs);
  }

  /** Returns the phases of the current request, which arrived at `sinceMs`; undefined if it accessed no keys. */
  phases(sinceMs: number): Phases | undefined {
    const { readStartMs } = this;
    if (!Number.isNaN(readStartMs)) {
      return { queue: 0, disk: 0, raft: readStartMs - sinceMs, apply: this.#clock.monotonicMs() - readStartMs };
    }
    if (this.servedIndex === 0) return undefined;
    const begun = this.#begun.timeOf(this.servedIndex);
    const written = this.#written.timeOf(this.servedIndex);
    const committed = this.#committed.timeOf(this.servedIndex);
    if (begun === undefined || committed === undefined) return undefined;
    // A follower may hear that an entry is committed before its own disk has it.
    const durable = Math.min(written ?? committed, committed);
    return {
      queue: Math.max(0, begun - sinceMs),
      disk: Math.max(0, durable - begun),
      raft: committed - durable,
      apply: this.#clock.monotonicMs() - committed,
    };
  }
}

/** A ring buffer of the times at which a growing log index, such as the commit index, reached its recent values. */
class IndexTimes {
  readonly #indexes = new Float64Array(TIMES_MAX);
  readonly #times = new Float64Array(TIMES_MAX);
  #count = 0;

  add(index: number, timeMs: number): void {
    const slot = this.#count++ % TIMES_MAX;
    this.#indexes[slot] = index;
    this.#times[slot] = timeMs;
  }

  /** When `index` was reached first; undefined if that is forgotten, or never happened. */
  timeOf(index: number): number | undefined {
    let found: number | undefined;
    for (let at = this.#count - 1; at >= Math.max(0, this.#count - TIMES_MAX); at--) {
      const slot = at % TIMES_MAX;
      if (this.#indexes[slot] < index) return found;
      found = this.#times[slot];
    }
    return this.#count > TIMES_MAX ? undefined : found;
  }
}
