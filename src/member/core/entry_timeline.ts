import type { Clock } from "../../io/clock.ts";
import type { TurnClock } from "./turn_clock.ts";

/** Where the time of a request went, in milliseconds. A read has only the last two. */
export type Phases = {
  /** Until this member's log had it: waiting for a turn, for a leader, for the write before. */
  readonly queue: number;
  /** Written to the log, and synced. */
  readonly disk: number;
  /** Until a quorum had it too. A read: until the leader was confirmed, and this member had caught up. */
  readonly raft: number;
  /** Waiting for the entries before it, and applied. A read: executed. */
  readonly apply: number;
};

/** Turns that are remembered: those of the last second, however busy it was. */
const TIMES_MAX = 1024;

/**
 * When the newest entries were written, committed and applied: so that the log can tell why a response took long. One time
 * stands for all entries of a turn, so that a request costs nothing.
 */
export class EntryTimeline {
  readonly #clock: Clock;
  readonly #turn: Pick<TurnClock, "startMs">;
  readonly #begun = new IndexTimes();
  readonly #written = new IndexTimes();
  readonly #committed = new IndexTimes();
  /** The entry whose request is being served; 0: none. */
  servedIndex = 0;
  /** When the state was new enough for the read that is being served; NaN: none is. */
  readStartMs = NaN;

  /** The beginning of the turn is exact enough for what happens in it, and has been read already. */
  constructor(clock: Clock, turn: Pick<TurnClock, "startMs">) {
    this.#clock = clock;
    this.#turn = turn;
  }

  /** The log is being given entries up to `index`. */
  onWriteBegun(index: number): void {
    this.#begun.add(index, this.#turn.startMs);
  }

  onWritten(index: number): void {
    this.#written.add(index, this.#clock.monotonicMs());
  }

  onCommitted(index: number): void {
    this.#committed.add(index, this.#turn.startMs);
  }

  /** Of the request that is being served, and that came at `sinceMs`; undefined for one that neither wrote nor read keys. */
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

/** Times at which a growing index was reached; the oldest are forgotten. */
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
