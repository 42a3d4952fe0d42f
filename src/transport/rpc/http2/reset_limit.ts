import type { Clock } from "../../../io/clock.ts";
import { ConnectionError } from "./connection_error.ts";
import { ErrorCode } from "../common/mod.ts";

/** How many streams a client may abandon at once, and how many more each second. */
export const HTTP2_RESETS_MAX = 10_000;
const HTTP2_RESETS_PER_SECOND = 1000;

/**
 * A token bucket for streams that are reset before their response, by the client or for its error. A reset frees the
 * stream's memory at once, but its write or read may still wait for a quorum, so the budget does not limit these. Other
 * useless frames need no limit: they leave nothing behind, and are read in their client's share of CPU time.
 */
export class ResetLimit {
  readonly #clock: Clock;
  #leftCount = HTTP2_RESETS_MAX;
  #refilledMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#refilledMs = clock.monotonicMs();
  }

  /** Counts one reset. Throws a ConnectionError, which ends the connection, if it exceeds the limit. */
  count(): void {
    if (this.#leftCount < 1) {
      const nowMs = this.#clock.monotonicMs();
      const moreCount = (nowMs - this.#refilledMs) / 1000 * HTTP2_RESETS_PER_SECOND;
      this.#leftCount = Math.min(HTTP2_RESETS_MAX, this.#leftCount + moreCount);
      this.#refilledMs = nowMs;
      if (this.#leftCount < 1) throw new ConnectionError(ErrorCode.ENHANCE_YOUR_CALM, "too many resets");
    }
    this.#leftCount--;
  }
}
