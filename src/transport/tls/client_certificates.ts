/**
 * Finds the clients whose certificates expire soon. A client may keep one connection for a year, so a certificate counts
 * for as long as a connection with it is open. A job may connect only for a moment, so the last certificate of each
 * name also counts for a while afterwards. That time is short, because a renewed client may connect to another member.
 */

import { type Condition, condition } from "../../base/conditions/condition.ts";
import { CERTIFICATE_WARNING_DAYS, daysUntil } from "../../base/thresholds.ts";
import type { Certificate } from "./certificate.ts";

/** A certificate with a shorter lifetime is probably renewed automatically, as those of cert-manager are (90 days). */
const LIFETIME_MS_MIN = 100 * 86_400_000;
/** How long a certificate counts after its connection has closed. */
const MEMORY_MS = 3_600_000;
/** The maximum number of names that are remembered without a connection, and that are reported. */
const NAMES_MAX = 100;
const SHOWN_NAMES_MAX = 5;
const NAME_LENGTH_MAX = 128;

/** A certificate that a client has presented. It is plain data, because front threads send it to the core thread. */
export interface CertificateUse {
  readonly name: string;
  readonly notAfterMs: number;
}

export class ClientCertificates {
  /** The certificates of the open connections, by remote address. */
  readonly #open = new Map<string, CertificateUse>();
  /** For each name, the expiring certificate of its last closed connection, and when that closed. */
  readonly #closed = new Map<string, CertificateUse & { readonly closedMs: number }>();

  onOpened(
    remoteAddress: string,
    { commonName, uris, dnsNames, serialNumber, notBeforeMs, notAfterMs }: Certificate,
  ): void {
    const name = (commonName || uris[0] || dnsNames[0] || `serial number ${serialNumber}`).slice(0, NAME_LENGTH_MAX);
    this.#forgetRenewed({ name, notAfterMs });
    if (notAfterMs - notBeforeMs > LIFETIME_MS_MIN) this.#open.set(remoteAddress, { name, notAfterMs });
  }

  /** Returns the connection's certificate if it is expiring, and its name has not been remembered yet. */
  onClosed(remoteAddress: string, nowMs: number): CertificateUse | undefined {
    const use = this.#open.get(remoteAddress);
    this.#open.delete(remoteAddress);
    if (use === undefined || !isExpiring(use, nowMs) || this.#closed.size >= NAMES_MAX) return undefined;
    const isNew = !this.#closed.has(use.name);
    this.#closed.set(use.name, { ...use, closedMs: nowMs });
    return isNew ? use : undefined;
  }

  #forgetRenewed({ name, notAfterMs }: CertificateUse): void {
    if (notAfterMs > (this.#closed.get(name)?.notAfterMs ?? Infinity)) this.#closed.delete(name);
  }

  /** Returns the certificates in use that expire soon or have expired, one for each name. */
  expiring(nowMs: number): CertificateUse[] {
    // In a rolling restart, the client with the renewed certificate connects before the old one disconnects.
    for (const use of this.#open.values()) this.#forgetRenewed(use);
    for (const [name, { closedMs }] of this.#closed) {
      if (Math.abs(nowMs - closedMs) > MEMORY_MS) this.#closed.delete(name);
    }
    return soonest([...this.#closed.values(), ...this.#open.values().filter((use) => isExpiring(use, nowMs))]);
  }
}

/** Returns the warning for the results of `expiring`, or undefined if there are none. */
export function clientCertificateCondition(uses: readonly CertificateUse[], nowMs: number): Condition | undefined {
  const all = soonest(uses);
  const users = all.slice(0, SHOWN_NAMES_MAX).map(({ name }) => name);
  return all[0] && condition("CLIENT_CERTIFICATE_EXPIRING", {
    users,
    moreCount: all.length - users.length || undefined,
    dayCount: Math.max(0, daysUntil(all[0].notAfterMs, nowMs)),
  });
}

function isExpiring({ notAfterMs }: CertificateUse, nowMs: number): boolean {
  return daysUntil(notAfterMs, nowMs) < CERTIFICATE_WARNING_DAYS;
}

/** Returns the certificate of each name that expires first, in that order. */
function soonest(uses: readonly CertificateUse[]): CertificateUse[] {
  const byName = Map.groupBy(uses.toSorted((a, b) => a.notAfterMs - b.notAfterMs), ({ name }) => name);
  return [...byName.values()].slice(0, NAMES_MAX).map(([first]) => first);
}
