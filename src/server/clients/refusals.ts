/** Remembers the client connections that this member has refused recently. */

import { remoteHost } from "../../base/addresses.ts";
import { utf8 } from "../../base/bytes.ts";
import { type Condition, condition } from "../../base/conditions/condition.ts";
import { keyText } from "../../base/text/key_text.ts";
import type { Clock } from "../../io/clock.ts";
import type { CertificateSummary, RefusedHandshake } from "../../transport/tls/mod.ts";
import { isCertificateOf } from "./filter.ts";

export const REFUSALS_MAX = 100;
export const REFUSAL_MEMORY_MS = 3_600_000;
/** How long a refusal is a warning, as the conditions' texts say. A gRPC client retries at least every two minutes. */
export const REFUSAL_WARNING_MS = 600_000;
const SHOWN_CLIENTS_MAX = 5;
const SHOWN_NAME_LENGTH_MAX = 64;

/** Equal refusals are one entry, so that a client that retries does not displace the others. */
export interface Refusal {
  readonly address: string;
  readonly reason: string;
  readonly certificate: CertificateSummary | undefined;
  /** Whether it was the client that refused the member's certificate. */
  readonly isDistrusted: boolean;
  readonly count: number;
  /** The time of the latest one, on the wall clock and on the monotonic clock. */
  readonly wallMs: number;
  readonly monotonicMs: number;
}

type Cause = Pick<RefusedHandshake, "certificate" | "isDistrusted">;
type TimeSource = Pick<Clock, "wallMs" | "monotonicMs">;

export class RecentRefusals {
  readonly #clock: TimeSource;
  /** The oldest comes first. */
  readonly #refusals = new Map<string, Refusal>();

  constructor(clock: TimeSource) {
    this.#clock = clock;
  }

  note(remoteAddress: string, reason: string, { certificate, isDistrusted = false }: Cause = {}): void {
    const address = remoteHost(remoteAddress);
    // A reason may contain the present time, so a certificate's refusals are one entry whatever their reasons.
    const key = JSON.stringify([address, certificate ?? reason]);
    const earlier = this.#refusals.get(key);
    const count = earlier !== undefined && this.#isRecent(earlier) ? earlier.count + 1 : 1;
    const [wallMs, monotonicMs] = [this.#clock.wallMs(), this.#clock.monotonicMs()];
    this.#refusals.delete(key);
    this.#refusals.set(key, { address, reason, certificate, isDistrusted, count, wallMs, monotonicMs });
    if (this.#refusals.size > REFUSALS_MAX) this.#refusals.delete(this.#refusals.keys().next().value!);
  }

  /** Returns those of the address, certificate name or serial number `filter`, or all if it is empty; the newest first. */
  list(filter: string): Refusal[] {
    return [...this.#refusals.values()].reverse().filter((one) =>
      this.#isRecent(one) && (filter === "" || filter === one.address || isCertificateOf(filter, one.certificate))
    );
  }

  /** Warns of the clients that are locked out by their own certificate, or by the member's. */
  get conditions(): Condition[] {
    const latest = this.#latest();
    return [
      warningOf("CLIENT_CERTIFICATE_REFUSED", latest.filter((one) => !one.isDistrusted && one.certificate)),
      warningOf("CLIENT_DISTRUSTS_MEMBER", latest.filter((one) => one.isDistrusted)),
    ].flatMap((one) => one ?? []);
  }

  /** The addresses that CLIENT_DISTRUSTS_MEMBER warns of. */
  get distrustingAddresses(): string[] {
    return [...new Set(this.#latest().filter((one) => one.isDistrusted).map(({ address }) => address))];
  }

  #latest(): Refusal[] {
    const nowMs = this.#clock.monotonicMs();
    return this.list("").filter(({ monotonicMs }) => nowMs - monotonicMs <= REFUSAL_WARNING_MS);
  }

  #isRecent({ monotonicMs }: Refusal): boolean {
    return this.#clock.monotonicMs() - monotonicMs <= REFUSAL_MEMORY_MS;
  }
}

function warningOf(
  code: "CLIENT_CERTIFICATE_REFUSED" | "CLIENT_DISTRUSTS_MEMBER",
  refusals: readonly Refusal[],
): Condition | undefined {
  if (refusals.length === 0) return undefined;
  // A refused client chooses its certificate's name, so that is cut and escaped.
  const all = new Set(
    refusals.map(({ address, certificate }) =>
      certificate?.name ? `${keyText(utf8(certificate.name.slice(0, SHOWN_NAME_LENGTH_MAX)))} at ${address}` : address
    ),
  );
  const clients = [...all].sort().slice(0, SHOWN_CLIENTS_MAX);
  return condition(code, { clients, moreCount: all.size - clients.length || undefined });
}
