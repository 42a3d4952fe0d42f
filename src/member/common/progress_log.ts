import { formatDuration } from "../../base/text/duration.ts";
import { formatSize } from "../../base/text/size.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/log.ts";

/** Time between two lines. An operation that ends sooner logs none. */
export const PROGRESS_INTERVAL_MS = 5000;

/** Logs how far a long operation on a database has come, its average rate, and the time that remains at that rate. */
export class ProgressLog {
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #message: string;
  readonly #fields: Readonly<Record<string, unknown>>;
  readonly #startMs: number;
  #loggedMs: number;

  constructor(
    { clock, log }: { readonly clock: Clock; readonly log: Logger },
    message: string,
    fields: Readonly<Record<string, unknown>> = {},
  ) {
    this.#clock = clock;
    this.#log = log;
    this.#message = message;
    this.#fields = fields;
    this.#startMs = this.#loggedMs = clock.monotonicMs();
  }

  update(doneSize: number, totalSize: number): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#loggedMs < PROGRESS_INTERVAL_MS || doneSize === 0) return;
    this.#loggedMs = nowMs;
    const sizePerSecond = 1000 * doneSize / (nowMs - this.#startMs);
    this.#log.info(this.#message, {
      ...this.#fields,
      "bytes": doneSize,
      "total-bytes": totalSize,
      "progress": `${formatSize(doneSize)} of ${formatSize(totalSize)}`,
      "rate": `${formatSize(Math.round(sizePerSecond))}/s`,
      "remaining": formatDuration(1000 * Math.ceil(Math.max(0, totalSize - doneSize) / sizePerSecond)),
    }, "notable");
  }
}
