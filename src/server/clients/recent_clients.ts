/**
 * Remembers the TLS clients of one thread, also after they have disconnected, so that neither a rotation of the secret
 * nor a revocation overlooks a cron job. Memory is limited by a number of clients, and not by their age.
 */

import { remoteHost } from "../../base/addresses.ts";
import { attempt } from "../../base/errors/attempt.ts";
import { SECRET_GENERATION } from "../../base/tls/revocations.ts";
import type { ConnectionObserver } from "../../http/mod.ts";
import type { Clock } from "../../io/clock.ts";
import type { BudgetShare } from "../../transport/admission/mod.ts";
import {
  type CertificateSummary,
  heldCasOf,
  isDerivedCaName,
  readCertificate,
  summarizeCertificate,
} from "../../transport/tls/mod.ts";

/** How many disconnected clients are kept. Browsers have a limit of their own, so that they displace no certificate. */
export const CLOSED_CLIENTS_MAX = { certified: 1000, other: 100 };

/** See keelson.v1.RecentClient. It is plain data, because front threads send it to the core thread. */
export interface RecentClient extends Identity {
  readonly user: string;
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

/** What a handshake shows of a client. Its user is known only later. */
interface Identity {
  readonly name: string;
  readonly address: string;
  readonly ca: string;
  readonly heldCas: readonly string[];
  readonly memberCa: string;
  /** Set only for a generation above 0, and not for a holder of the secret, who has a new one for every command. */
  readonly certificate?: CertificateSummary | undefined;
}

/** The open connections of one identity. */
interface Group {
  readonly identity: Identity;
  /** When each connection was opened, the earliest first. */
  readonly openedMs: Map<BudgetShare, number>;
}

interface Entry {
  readonly identity: Identity;
  readonly user: string;
  readonly openCount: number;
  readonly openedMs: number;
}

interface ClosedEntry extends Entry {
  /** The certificate of the connection that closed last. */
  readonly der: Uint8Array | undefined;
  readonly closedMs: number;
}

export class RecentClients {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #startMs: number;
  readonly #open = new Map<string, Group>();
  /** In each map, the client that disconnected first comes first. */
  readonly #closed = { certified: new Map<string, ClosedEntry>(), other: new Map<string, ClosedEntry>() };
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
    const group: Group = this.#open.get(key) ?? { identity, openedMs: new Map() };
    const openedMs = this.#clock.monotonicMs();
    this.#open.set(key, group);
    group.openedMs.set(share, openedMs);
    return () => {
      group.openedMs.delete(share);
      if (group.openedMs.size === 0) this.#open.delete(key);
      const [user, closedMs] = [userOf(group.identity, share), this.#clock.monotonicMs()];
      this.#close(key + user, { identity: group.identity, user, openCount: 0, openedMs, der: certificate, closedMs });
    };
  };

  /** Omits the clients that have left and cannot return, because their certificate `isRevoked`. */
  list(isRevoked: (certificate: Uint8Array) => boolean): ClientRecord {
    const nowMs = this.#clock.monotonicMs();
    const clients = new Map<string, RecentClient>();
    const add = (key: string, { identity, user, openCount, openedMs }: Entry, idleMs: number): void => {
      const openedAgeMs = Math.min(nowMs - openedMs, clients.get(key)?.openedAgeMs ?? Infinity);
      const client = clients.get(key) ?? { ...identity, name: identity.name || user, user, openCount, idleMs };
      clients.set(key, { ...client, openedAgeMs });
    };
    for (const [key, group] of this.#open) for (const entry of entriesOf(group)) add(key + entry.user, entry, 0);
    for (const [key, entry] of [...this.#closed.certified, ...this.#closed.other]) {
      if (entry.der === undefined || !isRevoked(entry.der)) add(key, entry, nowMs - entry.closedMs);
    }
    return {
      clients: [...clients.values()],
      forgottenAgeMs: this.#forgottenMs === undefined ? undefined : nowMs - this.#forgottenMs,
      uptimeMs: nowMs - this.#startMs,
    };
  }

  #close(key: string, entry: ClosedEntry): void {
    const kind = kindOf(entry.identity);
    const closed = this.#closed[kind];
    const openedMs = Math.max(entry.openedMs, closed.get(key)?.openedMs ?? -Infinity);
    closed.delete(key);
    closed.set(key, { ...entry, openedMs });
    if (closed.size <= CLOSED_CLIENTS_MAX[kind]) return;
    const [[oldestKey, oldest]] = closed;
    closed.delete(oldestKey);
    if (kind === "certified") this.#forgottenMs = oldest.closedMs;
  }
}

/** Divides a group by its users. */
function entriesOf({ identity, openedMs }: Group): Entry[] {
  const byUser = Map.groupBy(openedMs.keys(), (share) => userOf(identity, share));
  return Array.from(
    byUser,
    ([user, shares]) => ({ identity, user, openCount: shares.length, openedMs: openedMs.get(shares.at(-1)!)! }),
  );
}

/** A certificate from a secret names its client already. */
function userOf({ ca }: Identity, share: BudgetShare): string {
  return ca === "" ? share.user ?? "" : "";
}

function kindOf({ ca }: Identity): keyof typeof CLOSED_CLIENTS_MAX {
  return ca === "" ? "other" : "certified";
}

function identityOf(address: string, der: Uint8Array | undefined): Omit<Identity, "memberCa"> {
  const summary = der && attempt(() => summarizeCertificate(der));
  const { name = "", ca = "", generation = 0 } = summary ?? {};
  const certificate = generation > 0 && generation !== SECRET_GENERATION ? summary : undefined;
  if (!isDerivedCaName(ca)) return { name, address, ca: "", heldCas: [], certificate };
  return { name, address, ca, heldCas: attempt(() => heldCasOf(readCertificate(der!))) ?? [], certificate };
}
