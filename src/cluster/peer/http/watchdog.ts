import type { Clock, Timer } from "../../../io/clock.ts";

/** The watchdog looks four times within the limit, so it reports a silence at most a quarter late. */
const PARTS = 4;

/** Reports when nothing has happened for too long. `progress` is one assignment, cheap enough for hot paths. */
export class Watchdog {
  readonly #clock: Clock;
  readonly #onSilence: () => void;
  #timer: Timer | undefined;
  #partMs = 0;
  #silentParts = 0;
  #hasMoved = false;

  constructor(clock: Clock, onSilence: () => void) {
    this.#clock = clock;
    this.#onSilence = onSilence;
  }

  /**
   * Starts the time again. `onSilence` is called once if no `progress` comes for `ms` milliseconds, unless `stop` is
   * called.
   */
  start(ms: number): void {
    this.stop();
    if (ms === Infinity) return;
    this.#partMs = ms / PARTS;
    this.#silentParts = 0;
    this.#hasMoved = false;
    this.#wait();
  }

  progress(): void {
    this.#hasMoved = true;
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #wait(): void {
    this.#timer = this.#clock.after(this.#partMs, () => {
      this.#silentParts = this.#hasMoved ? 0 : this.#silentParts + 1;
      this.#hasMoved = false;
      if (this.#silentParts < PARTS) return this.#wait();
      this.#timer = undefined;
      this.#onSilence();
    });
  }
}
