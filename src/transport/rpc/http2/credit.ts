import type { Clock } from "../../../io/clock.ts";
import { ConnectionError } from "./connection_error.ts";
import { ErrorCode } from "../common/mod.ts";

/** A token bucket. The clock is read only when the credit runs out, so spending it costs a subtraction. */
export class CreditBucket {
  readonly #max: number;
  readonly #perSecond: number;
  readonly #clock: Clock;
  readonly #complaint: string;
  #credit: number;
  #refilledMs: number;

  /** `complaint` is the GOAWAY text that the client gets when it runs out of credit. */
  constructor(max: number, perSecond: number, clock: Clock, complaint: string) {
    this.#max = this.#credit = max;
    this.#perSecond = perSecond;
    this.#clock = clock;
    this.#complaint = complaint;
    this.#refilledMs = clock.monotonicMs();
  }

  /** Throws a ConnectionError, which ends the connection, if too little credit is left. */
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
