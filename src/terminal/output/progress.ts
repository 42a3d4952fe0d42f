import { formatSize } from "../../base/text/size.ts";
import type { Console } from "../command_line/mod.ts";
import { LiveLine } from "./live_line.ts";

const BAR_WIDTH = 30;

/** A progress bar with the transfer rate and the remaining time. It is shown only on a terminal. */
export class TransferProgress {
  readonly #line: LiveLine;
  readonly #what: string;
  readonly #beganMs = performance.now();

  constructor(console: Console, what: string) {
    this.#line = new LiveLine(console);
    this.#what = what;
  }

  show(done: number, total: number): void {
    this.#line.show(() => progressText(this.#what, done, total, performance.now() - this.#beganMs));
  }

  /** Erases the bar. Call it before writing anything else. */
  clear(): void {
    this.#line.clear();
  }
}

/** Returns a line such as "saving [=====>    ] 51% 210 MB of 410 MB, 180 MB/s, 1s left". */
export function progressText(what: string, done: number, total: number, elapsedMs: number): string {
  const share = total === 0 ? 1 : Math.min(1, done / total);
  const filled = Math.round(share * BAR_WIDTH);
  const bar = `${"=".repeat(filled)}${filled < BAR_WIDTH ? ">" : ""}`.padEnd(BAR_WIDTH);
  const bytesPerSecond = elapsedMs === 0 ? 0 : done / elapsedMs * 1000;
  const left = bytesPerSecond === 0 ? "" : `, ${Math.ceil((total - done) / bytesPerSecond)}s left`;
  return `${what} [${bar}] ${Math.floor(share * 100)}% ${formatSize(done)} of ${formatSize(total)}, ` +
    `${formatSize(bytesPerSecond)}/s${left}`;
}
