import type { Console } from "../command_line/mod.ts";

/** Milliseconds between two drawings of a progress bar; what happens in between is not shown. */
const PROGRESS_INTERVAL_MS = 100;

/** Goes to the start of the line and clears it. */
const CLEAR = "\r\x1b[K";
/** These turn line wrapping off and on. A wrapped line could not be redrawn, so a narrow terminal cuts it off. */
const NO_WRAP = "\x1b[?7l";
const WRAP = "\x1b[?7h";

/** A status line that is redrawn while work is in progress. It prints nothing unless standard error is a terminal. */
export class LiveLine {
  readonly #console: Console;
  #shownMs = -Infinity;

  constructor(console: Console) {
    this.#console = console;
  }

  /** Redraws the line, at most once per PROGRESS_INTERVAL_MS. */
  show(text: () => string): void {
    const nowMs = performance.now();
    if (!this.#console.isTerminal || nowMs - this.#shownMs < PROGRESS_INTERVAL_MS) return;
    this.#shownMs = nowMs;
    this.#console.error(`${CLEAR}${NO_WRAP}${text()}${WRAP}`);
  }

  /** Erases the line. Call it before writing anything else. */
  clear(): void {
    if (this.#shownMs > 0) this.#console.error(CLEAR);
    this.#shownMs = -Infinity;
  }
}
