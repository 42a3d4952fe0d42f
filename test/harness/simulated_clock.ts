/**
 * A clock that advances only when a test tells it to, with an event loop that runs only while a test waits. Nothing
 * depends on real time. A turn is one iteration of that event loop.
 */
import type { Clock, Timer } from "../../src/io/clock.ts";

interface Due {
  atMs: number;
  readonly everyMs: number;
  readonly callback: () => void;
}

export interface SimulatedClockOptions {
  /** See SimulatedClock.readingMs. Default: 0. */
  readonly readingMs?: number;
}

/** After this many idle turns, `run` assumes that its promise will never settle. */
const IDLE_TURNS_MAX = 1000;

/** The wall clock's initial time, from which members derive their request IDs. */
const START_MS = 1_700_000_000_000;

export class SimulatedClock implements Clock {
  /** Each reading advances the clock by this time, which stands for the work between two readings. */
  readingMs: number;
  /** How far the wall clock is ahead. */
  wallOffsetMs = 0;
  #nowMs = 1000;
  #due: Due[] = [];
  #deferred: (() => void)[] = [];

  constructor(options: SimulatedClockOptions = {}) {
    this.readingMs = options.readingMs ?? 0;
  }

  monotonicMs(): number {
    this.#nowMs += this.readingMs;
    return this.#nowMs;
  }

  wallMs(): number {
    return START_MS + this.#nowMs + this.wallOffsetMs;
  }

  after(delayMs: number, callback: () => void): Timer {
    return this.#schedule(delayMs, 0, callback);
  }

  every(intervalMs: number, callback: () => void): Timer {
    return this.#schedule(intervalMs, intervalMs, callback);
  }

  defer(callback: () => void): void {
    this.#deferred.push(callback);
  }

  /** The time, without the cost of reading it. */
  get nowMs(): number {
    return this.#nowMs;
  }

  get timerCount(): number {
    return this.#due.length;
  }

  /** One turn of the event loop: timers that are due, then what was deferred, each followed by its microtasks. */
  async turn(): Promise<boolean> {
    await microtasks();
    // Most turns are idle, and this keeps them from allocating.
    if (this.#deferred.length === 0 && !this.#due.some((due) => due.atMs <= this.#nowMs)) return false;
    const due = this.#takeDue();
    const deferred = this.#deferred;
    this.#deferred = [];
    for (const callback of [...due, ...deferred]) {
      callback();
      await microtasks();
    }
    return true;
  }

  /**
   * Runs the event loop until `promise` has settled, without firing future timers. Throws if no work is left before
   * that.
   */
  async run<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const mark = (): void => void (isSettled = true);
    promise.then(mark, mark);
    let idleTurns = 0;
    while (!isSettled) {
      idleTurns = await this.turn() ? 0 : idleTurns + 1;
      // Bun runs microtasks, and so this loop, inside a synchronous zlib call that fails. That call must return first.
      if (idleTurns === IDLE_TURNS_MAX) await new Promise((resolve) => setImmediate(resolve));
      if (idleTurns > IDLE_TURNS_MAX && !isSettled) {
        throw new Error("nothing is left to do, and what is waited for has not happened");
      }
    }
    return await promise;
  }

  /** Runs the event loop until no work is due at the current time. */
  async settle(): Promise<void> {
    for (let idleTurns = 0; idleTurns < 10;) idleTurns = await this.turn() ? 0 : idleTurns + 1;
  }

  /** Advances the clock from timer to timer, and completes the work that each one causes. */
  async advance(ms: number): Promise<void> {
    const endMs = this.#nowMs + ms;
    await this.settle();
    for (;;) {
      const next = Math.min(...this.#due.map((due) => due.atMs));
      if (next > endMs) break;
      this.#nowMs = Math.max(this.#nowMs, next);
      await this.settle();
    }
    this.#nowMs = Math.max(this.#nowMs, endMs);
  }

  /** Advances the clock and runs a single turn, so work that needs several turns is still in progress afterwards. */
  pass(ms: number): Promise<boolean> {
    this.#nowMs += ms;
    return this.turn();
  }

  /** Late ticks of an interval are coalesced. */
  #takeDue(): (() => void)[] {
    const taken = this.#due.filter((due) => due.atMs <= this.#nowMs).sort((a, b) => a.atMs - b.atMs);
    for (const due of taken) {
      if (due.everyMs > 0) due.atMs = this.#nowMs + due.everyMs;
      else this.#due.splice(this.#due.indexOf(due), 1);
    }
    return taken.map((due) => () => {
      // An earlier callback of this turn may have canceled the interval.
      if (due.everyMs === 0 || this.#due.includes(due)) due.callback();
    });
  }

  #schedule(delayMs: number, everyMs: number, callback: () => void): Timer {
    const due: Due = { atMs: this.#nowMs + delayMs, everyMs, callback };
    this.#due.push(due);
    return {
      cancel: () => {
        this.#due = this.#due.filter((other) => other !== due);
      },
    };
  }
}

async function microtasks(): Promise<void> {
  for (let i = 0; i < 10; i++) await undefined;
}
