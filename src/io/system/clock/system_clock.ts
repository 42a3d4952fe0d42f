/** The `Clock` on the runtime's timers. */

import { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } from "node:timers";
import { TIMER_MS_MAX, timerDelay } from "../../../base/time/timers.ts";
import type { Clock, Timer } from "../../clock.ts";

class SystemTimer implements Timer {
  readonly #dueMs: number;
  readonly #callback: () => void;
  #timeout: ReturnType<typeof setTimeout> | undefined;

  constructor(delayMs: number, callback: () => void) {
    this.#dueMs = performance.now() + delayMs;
    this.#callback = callback;
    this.#wait(delayMs);
  }

  #wait(delayMs: number): void {
    this.#timeout = setTimeout(() => {
      // Timers round to milliseconds and may fire a little early, which `Clock.after` must never do.
      const restMs = this.#dueMs - performance.now();
      if (restMs > 0) this.#wait(restMs);
      else this.#callback();
    }, timerDelay(delayMs));
  }

  cancel(): void {
    clearTimeout(this.#timeout);
  }
}

/**
 * Most of an idle member's CPU time goes into waking up with cold caches. So periodic timers run at multiples of this
 * time, the default heartbeat interval, and share their wake-ups.
 */
const GRID_MS = 100;
/** An interval of at least this length is aligned to the grid even if it is not a multiple of GRID_MS. */
const SLACK_INTERVAL_MS_MIN = 10 * GRID_MS;

function onGrid(timeMs: number): number {
  return Math.ceil(timeMs / GRID_MS) * GRID_MS;
}

class GridInterval implements Timer {
  readonly #intervalMs: number;
  readonly #callback: () => void;
  #dueMs = onGrid(performance.now());
  #timeout: ReturnType<typeof setTimeout> | undefined;

  constructor(intervalMs: number, callback: () => void) {
    this.#intervalMs = intervalMs;
    this.#callback = callback;
    this.#wait();
  }

  #wait(): void {
    const nowMs = performance.now();
    // A late interval runs once, not once per tick missed, and not twice in quick succession.
    if (nowMs - onGrid(this.#dueMs) > GRID_MS / 2) this.#dueMs = onGrid(nowMs - GRID_MS / 2);
    this.#dueMs += this.#intervalMs;
    this.#waitFor(onGrid(this.#dueMs) - nowMs);
  }

  #waitFor(delayMs: number): void {
    const next = delayMs > TIMER_MS_MAX ? () => this.#waitFor(delayMs - TIMER_MS_MAX) : this.#run;
    this.#timeout = setTimeout(next, timerDelay(delayMs));
  }

  readonly #run = (): void => {
    this.#wait();
    this.#callback();
  };

  cancel(): void {
    clearTimeout(this.#timeout);
  }
}

export const systemClock: Clock = {
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
  after: (delayMs, callback) => new SystemTimer(delayMs, callback),
  every(intervalMs, callback) {
    if (intervalMs % GRID_MS === 0 || intervalMs >= SLACK_INTERVAL_MS_MIN) {
      return new GridInterval(intervalMs, callback);
    }
    const interval = setInterval(callback, timerDelay(intervalMs));
    return { cancel: () => clearInterval(interval) };
  },
  defer(callback) {
    setImmediate(callback);
  },
};
