/** Remembers the client connections that this member has refused recently. */

import { remoteHost } from "../../base/addresses.ts";
import type { Clock } from "../../io/clock.ts";
import type { CertificateSummary } from "../../transport/tls/mod.ts";

export const REFUSALS_MAX = 100;
export const REFUSAL_MEMORY_MS = 3_600_000;

/** Equal refusals are one entry, so that a client that retries does not displace the others. */
export interface Refusal {
  readonly address: string;
  readonly reason: string;
  readonly certificate: CertificateSummary | undefined;
  readonly count: number;
  /** The time of the latest one, on the wall clock and on the monotonic clock. */
  readonly wallMs: number;
  readonly monotonicMs: number;
}

type TimeSource = Pick<Clock, "wallMs" | "monotonicMs">;

export class RecentRefusals {
  readonly #clock: TimeSource;
  /** The oldest comes first. */
  readonly #refusals = new Map<string, Refusal>();

  constructor(clock: TimeSource) {
    this.#clock = clock;
  }

  note(remoteAddress: string, reason: string, certificate?: CertificateSummary): void {
    const address = remoteHost(remoteAddress);
    // A reason may contain the present time, so a certificate's refusals are one entry whatever their reasons.
    const key = JSON.stringify([address, certificate ?? reason]);
    const earlier = this.#refusals.get(key);
    const count = earlier !== undefined && this.#isRecent(earlier) ? earlier.count + 1 : 1;
    const [wallMs, monotonicMs] = [this.#clock.wallMs(), this.#clock.monotonicMs()];
    this.#refusals.delete(key);
    this.#refusals.set(key, { address, reason, certificate, count, wallMs, monotonicMs });
    if (this.#refusals.size > REFUSALS_MAX) this.#refusals.delete(this.#refusals.keys().next().value!);
  }

  /** Returns those of the address or certificate name `filter`, or all if it is empty. The newest comes first. */
  list(filter: string): Refusal[] {
    return [...this.#refusals.values()].reverse().filter((one) =>
      this.#isRecent(one) && (filter === "" || filter === one.address || filter === one.certificate?.name)
    );
  }

  #isRecent({ monotonicMs }: Refusal): boolean {
    return this.#clock.monotonicMs() - monotonicMs <= REFUSAL_MEMORY_MS;
  }
}
