import type { Clock, Timer } from "../../io/clock.ts";

/** The watchdog checks four times per timeout, so it fires at most a quarter of the timeout late. */
const PARTS = 4;

/** Reports when nothing has happened for too long. `progress` is one assignment, cheap enough for hot paths. */
export class Watchdog {
  readonly #clock: Clock;
  readonly #onSilence: () => void;
  #timer: Timer | undefined;
  #silentParts = 0;
  #hasMoved = false;

  constructor(clock: Clock, onSilence: () => void) {
    this.#clock = clock;
    this.#onSilence = onSilence;
  }

  /**
   * Restarts the timeout. `onSilence` is called once if no `progress` comes for `ms` milliseconds, unless `stop` is
   * called.
   */
  start(ms: number): void {
    this.stop();
    if (ms === Infinity) return;
    this.#silentParts = 0;
    this.#hasMoved = false;
    this.#timer = this.#clock.every(ms / PARTS, () => this.#look());
  }

  progress(): void {
    this.#hasMoved = true;
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #look(): void {
    this.#silentParts = this.#hasMoved ? 0 : this.#silentParts + 1;
    this.#hasMoved = false;
    if (this.#silentParts < PARTS) return;
    this.stop();
    this.#onSilence();
  }
}
