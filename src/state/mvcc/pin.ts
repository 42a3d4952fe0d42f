/** Pins: compaction leaves the rows that a read at a pinned revision can see, until the pin is released. */

import { assert } from "../../base/assert.ts";

/**
 * A compaction waits for clients that are still reading rows that it would remove, and checks them at this interval. It
 * aborts a response that has made no progress since the last check, or has blocked it for PIN_LOOKS_MAX checks.
 */
export const PIN_LOOK_INTERVAL_MS = 15_000;
export const PIN_LOOKS_MAX = 20;

export class Pin {
  readonly revision: number;
  readonly #pins: Pins;
  /** The pin's index in `Pins`, or -1 once it is released or invalidated. */
  position: number;
  /**
   * Whether a waiting compaction may invalidate the pin (see `Pins.breakIdle`). It is set for reads that run at a
   * client's pace, since the client may never finish.
   */
  mayLapse = false;
  /** Whether the pin is that of a client's range, which `Pins.breakRanges` ends. */
  isOfRange = false;
  /** The number of reads under this pin. */
  useCount = 0;
  /** The value of `useCount` when a waiting compaction last checked the pin. */
  seenUseCount = -1;
  /** The number of times that a waiting compaction has checked this pin. */
  lookCount = 0;
  #isValid = true;

  constructor(pins: Pins, revision: number, position: number) {
    this.#pins = pins;
    this.revision = revision;
    this.position = position;
  }

  /** False once a compaction has stopped waiting for the pin. The rows that it protected may be gone. */
  get isValid(): boolean {
    return this.#isValid;
  }

  /** Releases the pin, so that it no longer delays compaction. A second call does nothing. */
  release(): void {
    if (this.position >= 0) this.#pins.remove(this);
  }

  /** Only `Pins` may call this. */
  invalidate(): void {
    this.#isValid = false;
  }
}

/** The pins of a store. The callers that open jobs limit how many there are and how long they last. */
export class Pins {
  readonly #pins: Pin[] = [];

  get count(): number {
    return this.#pins.length;
  }

  add(revision: number): Pin {
    const pin = new Pin(this, revision, this.#pins.length);
    this.#pins.push(pin);
    return pin;
  }

  remove(pin: Pin): void {
    assert(this.#pins[pin.position] === pin, "a pin is where it says");
    const last = this.#pins.pop()!;
    if (last !== pin) {
      this.#pins[pin.position] = last;
      last.position = pin.position;
    }
    pin.position = -1;
  }

  /** Whether a pin protects rows that a compaction at `revision` removes. */
  isBlocked(revision: number): boolean {
    for (const pin of this.#pins) if (pin.revision < revision) return true;
    return false;
  }

  /** Invalidates the pins of clients' ranges that block a compaction at `revision`, and returns their number. */
  breakRanges(revision: number): number {
    const pins = this.#pins.filter((pin) => pin.isOfRange && pin.revision < revision);
    for (const pin of pins) {
      pin.invalidate();
      this.remove(pin);
    }
    return pins.length;
  }

  /**
   * Invalidates pins that block a compaction at `revision`, if they have `mayLapse` set. Such a pin is invalidated when
   * it was not used since the last call, or has blocked the compaction for PIN_LOOKS_MAX calls.
   */
  breakIdle(revision: number): void {
    for (let i = this.#pins.length - 1; i >= 0; i--) {
      const pin = this.#pins[i];
      if (!pin.mayLapse || pin.revision >= revision) continue;
      const isIdle = pin.useCount === pin.seenUseCount;
      pin.seenUseCount = pin.useCount;
      if (!isIdle && ++pin.lookCount < PIN_LOOKS_MAX) continue;
      pin.invalidate();
      this.remove(pin);
    }
  }
}
