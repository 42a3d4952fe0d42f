import {
  READ_AT_ONCE_SIZE,
  READ_BUSY_WAIT_MS,
  READ_FLOOD_CALM_MS,
  READ_FLOOD_FRACTION,
  READ_FLOOD_PAUSE_MS,
  READ_SHARE_MS,
  READ_SHARE_MS_MIN,
  READ_TURN_MS,
} from "../base/limits.ts";
import type { Clock } from "./clock.ts";

/** Shorter reads are not counted: those of clients that send one request at a time. */
const COUNTED_MS_MIN = 0.25;

/**
 * Shares the time for reading between the connections of a server. A turn of the event loop has one share for all of them
 * together: with a share for each, four clients that send without end would make every other client wait for all four in
 * each turn. Little input is read at once in any case, so whoever sends little overtakes whoever sends much.
 *
 * Reading a request may take far less time than answering it. So the share becomes smaller while turns are too long, and
 * nothing of it is given out while the application is busy with earlier requests: else every request of another client
 * would wait behind all of theirs.
 *
 * A client that floods would still keep the thread busy all the time, and the collector and the compilers with it. So while
 * others ask, floods are read in short slices with pauses between them. That halves the others' 99th percentile.
 */
export class ReadTurns {
  readonly #clock: Clock;
  readonly #isBusy: () => boolean;
  #waiting: (() => void)[] = [];
  #shareMs = READ_SHARE_MS;
  #spentMs = 0;
  #isScheduled = false;
  /** When this turn began, if the last one had reads to count. */
  #turnStartMs = 0;
  /** When those that wait were last read. */
  #lastReadMs = 0;
  /** Floods that pause, and when little input was last read. */
  readonly #floods: (() => void)[] = [];
  #smallReadMs = -Infinity;
  #isReadingFlood = false;

  constructor(clock: Clock, isBusy: () => boolean) {
    this.#clock = clock;
    this.#isBusy = isBusy;
  }

  /** Milliseconds that one connection may take at once. */
  get shareMs(): number {
    return this.#isReadingFlood ? Math.min(this.#shareMs, READ_SHARE_MS * READ_FLOOD_FRACTION) : this.#shareMs;
  }

  /** Whether a connection may read so many bytes in this turn, or has to wait. */
  hasTimeFor(size: number): boolean {
    if (size <= READ_AT_ONCE_SIZE) {
      this.#smallReadMs = this.#clock.monotonicMs();
      return true;
    }
    return this.#spentMs < this.#shareMs && this.#waiting.length === 0 && !this.#isBusy();
  }

  /** A connection has read since `startMs`. */
  count(startMs: number): void {
    const ms = this.#clock.monotonicMs() - startMs;
    if (ms < COUNTED_MS_MIN) return;
    this.#spentMs += ms;
    this.#schedule(startMs);
  }

  /** Runs `read` in a later turn, after those that wait already. */
  wait(read: () => void): void {
    this.#waiting.push(read);
    this.#schedule(this.#clock.monotonicMs());
  }

  /** As `wait`, for a connection that floods. */
  waitAsFlood(read: () => void): void {
    if (this.#clock.monotonicMs() - this.#smallReadMs > READ_FLOOD_CALM_MS) this.wait(read);
    else if (this.#floods.push(read) === 1) this.#pause();
  }

  #pause(): void {
    this.#clock.after(READ_FLOOD_PAUSE_MS, () => this.wait(this.#readFlood));
  }

  readonly #readFlood = (): void => {
    const read = this.#floods.shift()!;
    if (this.#floods.length > 0) this.#pause();
    this.#isReadingFlood = true;
    read();
    this.#isReadingFlood = false;
  };

  #schedule(nowMs: number): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#turnStartMs = nowMs;
    this.#clock.defer(() => this.#run());
  }

  #run(): void {
    const nowMs = this.#clock.monotonicMs();
    this.#isScheduled = false;
    this.#spentMs = 0;
    const isLong = nowMs - this.#turnStartMs > READ_TURN_MS;
    this.#shareMs = isLong
      ? Math.max(this.#shareMs / 2, READ_SHARE_MS_MIN)
      : Math.min(this.#shareMs * 1.5, READ_SHARE_MS);
    if (this.#waiting.length === 0) return;
    if (this.#isBusy() && nowMs - this.#lastReadMs < READ_BUSY_WAIT_MS) return this.#schedule(nowMs);
    this.#lastReadMs = nowMs;
    const waiting = this.#waiting;
    this.#waiting = [];
    let next = 0;
    while (next < waiting.length && this.#spentMs < this.#shareMs) waiting[next++]();
    this.#waiting = [...waiting.slice(next), ...this.#waiting];
    if (this.#waiting.length > 0) this.#schedule(nowMs);
  }
}
