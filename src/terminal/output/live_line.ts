import type { Console } from "../command_line/mod.ts";

/** Milliseconds between two drawings of a progress bar; what happens in between is not shown. */
const PROGRESS_INTERVAL_MS = 100;

/** Goes to the start of the line and clears it. */
const CLEAR = "\r\x1b[K";
/** A line that wraps could not be drawn over: what is too long for a narrow terminal is left out. */
const NO_WRAP = "\x1b[?7l", WRAP = "\x1b[?7h";

/** A line on the terminal that is redrawn while work is in progress; nothing elsewhere. */
export class LiveLine {
  readonly #console: Console;
  #shownMs = -Infinity;

  constructor(console: Console) {
    this.#console = console;
  }

  /** At most every PROGRESS_INTERVAL_MS. */
  show(text: () => string): void {
    const nowMs = performance.now();
    if (!this.#console.isTerminal || nowMs - this.#shownMs < PROGRESS_INTERVAL_MS) return;
    this.#shownMs = nowMs;
    this.#console.error(`${CLEAR}${NO_WRAP}${text()}${WRAP}`);
  }

  /** Takes the line away, before anything else is written. */
  clear(): void {
    if (this.#shownMs > 0) this.#console.error(CLEAR);
    this.#shownMs = -Infinity;
  }
}
