/** Warns operators of certificates that expire soon, in the server log and as a metric. */

import { CERTIFICATE_WARNING_DAYS } from "../base/thresholds.ts";
import type { Clock } from "../io/clock.ts";
import type { Logger } from "../io/log.ts";
import type { Expiry } from "../transport/tls/mod.ts";
import { gauge, type Metric } from "./prometheus/mod.ts";

const DAY_MS = 86_400_000;

export interface CertificateWatchParts {
  /** The daily timer is never canceled, so pass a TaskGroup as the clock. */
  readonly clock: Clock;
  readonly log: Logger;
  /** Returns the expiry of every certificate in use. It is called each time, because the files may change. */
  readonly expiries: () => readonly Expiry[];
}

export class CertificateWatch {
  readonly #parts: CertificateWatchParts;

  constructor(parts: CertificateWatchParts) {
    this.#parts = parts;
    this.#warn();
    parts.clock.every(DAY_MS, () => this.#warn());
  }

  /** The metrics of all certificates; empty without TLS. */
  metrics(): Metric[] {
    return [
      gauge(
        "keelson_tls_certificate_remaining_days",
        "Days until the first certificate in this file expires. Negative once it has.",
        this.#remaining().map(({ file, days }) => ({ labels: { file }, value: days })),
      ),
    ];
  }

  #remaining(): { file: string; days: number }[] {
    const nowMs = this.#parts.clock.wallMs();
    // One file may serve several purposes, as kubeadm's CA does for clients and for peers.
    return [...Map.groupBy(this.#parts.expiries(), ({ file }) => file)].map(([file, uses]) => ({
      file,
      days: (Math.min(...uses.map(({ notAfterMs }) => notAfterMs)) - nowMs) / DAY_MS,
    }));
  }

  #warn(): void {
    for (const { file, days } of this.#remaining()) {
      if (days >= CERTIFICATE_WARNING_DAYS) continue;
      const fields = { file, "remaining-days": Math.floor(days) };
      if (days < 0) {
        this.#parts.log.error("a certificate has expired: clients and members refuse it; renew the file", fields);
      } else this.#parts.log.warn("a certificate expires soon; renew the file, no restart is needed", fields);
    }
  }
}
