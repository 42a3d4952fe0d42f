import type { Clock } from "../../io/clock.ts";
import type { MemberError, Statistics } from "../common/mod.ts";

/** Failed or late lease renewals are reported until there has been none for this long. */
const RECENT_MS = 60_000;
/** Clients renew after this part of the TTL. A renewal that takes longer is late: the next one is already due. */
const LATE_FRACTION = 1 / 3;
/**
 * "Not found" after this many election timeouts counts as a failure: the lease may have expired while its renewal
 * waited.
 */
const NOT_FOUND_ELECTIONS_MAX = 2;

export interface RenewalTrouble {
  readonly failedCount: number;
  readonly lateCount: number;
}

/** Counts the renewals of this member's clients that failed or came late, for the metrics and for `status`. */
export class RenewalRecord {
  readonly #clock: Clock;
  readonly #statistics: Statistics;
  readonly #notFoundWaitMsMax: number;
  #trouble = { failedCount: 0, lateCount: 0 };
  #lastMs = -Infinity;

  constructor(clock: Clock, statistics: Statistics, electionTimeoutMs: number) {
    this.#clock = clock;
    this.#statistics = statistics;
    this.#notFoundWaitMsMax = NOT_FOUND_ELECTIONS_MAX * electionTimeoutMs;
  }

  /** The counts since the trouble began; undefined if there has been none for RECENT_MS. */
  get trouble(): RenewalTrouble | undefined {
    return this.#clock.monotonicMs() - this.#lastMs < RECENT_MS ? this.#trouble : undefined;
  }

  /** Records the result of a renewal that arrived at `sinceMs`. */
  add(sinceMs: number, ttl: number, error: MemberError | undefined): void {
    const nowMs = this.#clock.monotonicMs();
    if (error === undefined && nowMs - sinceMs <= (ttl > 0 ? LATE_FRACTION * ttl * 1000 : this.#notFoundWaitMsMax)) {
      return;
    }
    const isLate = ttl > 0;
    if (this.trouble === undefined) this.#trouble = { failedCount: 0, lateCount: 0 };
    this.#lastMs = nowMs;
    this.#trouble[isLate ? "lateCount" : "failedCount"]++;
    this.#statistics[isLate ? "lateRenewalCount" : "failedRenewalCount"]++;
  }
}
