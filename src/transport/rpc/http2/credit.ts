import type { Clock } from "../../../io/clock.ts";
import { ConnectionError } from "./connection_error.ts";
import { ErrorCode } from "../common/mod.ts";

/** A token bucket. The clock is asked only when the credit runs out, so spending it costs a subtraction. */
export class CreditBucket {
  readonly #max: number;
  readonly #perSecond: number;
  readonly #clock: Clock;
  readonly #complaint: string;
  #credit: number;
  #refilledMs: number;

  /** `complaint`: what the client is told when it has spent everything. */
  constructor(max: number, perSecond: number, clock: Clock, complaint: string) {
    this.#max = this.#credit = max;
    this.#perSecond = perSecond;
    this.#clock = clock;
    this.#complaint = complaint;
    this.#refilledMs = clock.monotonicMs();
  }

  /** Ends the connection where there is not enough left. */
  spend(cost: number): void {
    if (this.#credit < cost) {
      const nowMs = this.#clock.monotonicMs();
      this.regain((nowMs - this.#refilledMs) / 1000 * this.#perSecond);
      this.#refilledMs = nowMs;
      if (this.#credit < cost) throw new ConnectionError(ErrorCode.ENHANCE_YOUR_CALM, this.#complaint);
    }
    this.#credit -= cost;
  }

  regain(credit: number): void {
    this.#credit = Math.min(this.#max, this.#credit + credit);
  }
}
