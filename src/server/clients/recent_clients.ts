/**
 * Remembers the TLS clients of one thread by their CA, also after they have disconnected, so that a rotation of the
 * secret does not overlook a cron job. Memory is limited by a number of clients, and not by their age.
 */

import { remoteHost } from "../../base/addresses.ts";
import { attempt } from "../../base/errors/attempt.ts";
import type { ConnectionObserver } from "../../http/mod.ts";
import type { Clock } from "../../io/clock.ts";
import type { BudgetShare } from "../../transport/admission/mod.ts";
import { heldCasOf, isDerivedCaName, readCertificate, summarizeCertificate } from "../../transport/tls/mod.ts";

/** How many disconnected clients are kept. Browsers have a limit of their own, so that they displace no certificate. */
export const CLOSED_CLIENTS_MAX = { certified: 1000, other: 100 };

/** See keelson.v1.RecentClient. It is plain data, because front threads send it to the core thread. */
export interface RecentClient extends Identity {
  readonly openCount: number;
  readonly openedAgeMs: number;
  readonly idleMs: number;
}

export interface ClientRecord {
  readonly clients: readonly RecentClient[];
  /** How long ago the thread last saw a client with a certificate that it has forgotten, if there is one. */
  readonly forgottenAgeMs: number | undefined;
  readonly uptimeMs: number;
}

/** It lacks the serial number, because a holder of the secret makes a new certificate for every command. */
interface Identity {
  readonly name: string;
  readonly address: string;
  readonly ca: string;
  readonly heldCas: readonly string[];
  readonly memberCa: string;
}

interface Entry {
  readonly identity: Identity;
  /** The latest connection while it is open, and then its user. */
  latest: BudgetShare | { readonly user: string | undefined };
  /** The certificate of the latest connection. */
  certificate?: Uint8Array | undefined;
  openCount: number;
  openedMs: number;
  closedMs: number;
}

export class RecentClients {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #startMs: number;
  readonly #open = new Map<string, Entry>();
  /** In each map, the client that disconnected first comes first. */
  readonly #closed = { certified: new Map<string, Entry>(), other: new Map<string, Entry>() };
  #forgottenMs: number | undefined;

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
    this.#startMs = clock.monotonicMs();
  }

  readonly observe: ConnectionObserver = (share, { remoteAddress, security }) => {
    if (security === undefined) return undefined;
    const [certificate] = security.certificates;
    const identity = { ...identityOf(remoteHost(remoteAddress), certificate), memberCa: security.ownIssuer ?? "" };
    const key = JSON.stringify(identity);
    const entry: Entry = this.#open.get(key) ?? { identity, latest: share, openCount: 0, openedMs: 0, closedMs: 0 };
    this.#closed[kindOf(identity)].delete(key);
    this.#open.set(key, entry);
    entry.latest = share;
    entry.certificate = certificate;
    entry.openCount++;
    entry.openedMs = this.#clock.monotonicMs();
    return () => {
      if (entry.latest === share) entry.latest = { user: share.user };
      if (--entry.openCount === 0) this.#close(key, entry);
    };
  };

  /** Omits the clients that have left and cannot return, because their certificate `isRevoked`. */
  list(isRevoked: (certificate: Uint8Array) => boolean): ClientRecord {
    const nowMs = this.#clock.monotonicMs();
    const entries = [this.#open, this.#closed.certified, this.#closed.other].flatMap((map) => [...map.values()])
      .filter(({ openCount, certificate }) => openCount > 0 || certificate === undefined || !isRevoked(certificate));
    return {
      clients: entries.map(({ identity, latest, openCount, openedMs, closedMs }) => ({
        ...identity,
        name: identity.name || (latest.user ?? ""),
        openCount,
        openedAgeMs: nowMs - openedMs,
        idleMs: openCount > 0 ? 0 : nowMs - closedMs,
      })),
      forgottenAgeMs: this.#forgottenMs === undefined ? undefined : nowMs - this.#forgottenMs,
      uptimeMs: nowMs - this.#startMs,
    };
  }

  #close(key: string, entry: Entry): void {
    const kind = kindOf(entry.identity);
    const closed = this.#closed[kind];
    entry.closedMs = this.#clock.monotonicMs();
    this.#open.delete(key);
    closed.set(key, entry);
    if (closed.size <= CLOSED_CLIENTS_MAX[kind]) return;
    const [[oldestKey, oldest]] = closed;
    closed.delete(oldestKey);
    if (kind === "certified") this.#forgottenMs = oldest.closedMs;
  }
}

function kindOf({ ca }: Identity): keyof typeof CLOSED_CLIENTS_MAX {
  return ca === "" ? "other" : "certified";
}

function identityOf(address: string, certificate: Uint8Array | undefined): Omit<Identity, "memberCa"> {
  const { name = "", ca = "" } = (certificate && attempt(() => summarizeCertificate(certificate))) ?? {};
  if (!isDerivedCaName(ca)) return { name, address, ca: "", heldCas: [] };
  return { name, address, ca, heldCas: attempt(() => heldCasOf(readCertificate(certificate!))) ?? [] };
}
