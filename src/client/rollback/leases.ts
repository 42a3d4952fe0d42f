/**
 * The one rule for bringing back a key that had a lease, for rollback, import and the console alike: unless the key is
 * on that lease now, it is left as it is. Each alternative does harm, so the user has to ask for it:
 *
 * - Without a lease, a lock or a registration would never expire.
 * - On its lease, it may be a claim that the holder has given up, and blocks others for as long as the holder lives.
 * - As a copy under another prefix, it denies the holder's renewals, which need permission for every key of the lease.
 *
 * An expired lease is never granted again: its holder has been told that it is gone.
 */

import { Lease } from "../messages/mod.ts";
import { type Change, isSame } from "./difference.ts";
import { callPatiently, type Cluster } from "./requests.ts";

/** What the user asks for, by the state of the key's lease. "detach" writes the key without a lease. */
export interface LeasePolicy {
  readonly live: "skip" | "attach" | "detach";
  readonly expired: "skip" | "detach";
}

export const SKIP_LEASED: LeasePolicy = { live: "skip", expired: "skip" };

/** Leases whose state is remembered, and lookups in flight. */
const KNOWN_LEASES_MAX = 65_536;
const LOOKUPS_MAX = 32;

export interface Skipped extends Change {
  readonly isLeaseAlive: boolean;
}

export interface Resolved {
  readonly changes: Change[];
  readonly skipped: Skipped[];
  /** Of `changes`, those that lost their lease. */
  readonly detachedCount: number;
}

export class Leases {
  readonly #cluster: Cluster;
  readonly #policy: LeasePolicy;
  readonly #isAlive = new Map<bigint, boolean>();

  constructor(cluster: Cluster, policy: LeasePolicy) {
    this.#cluster = cluster;
    this.#policy = policy;
  }

  /** Applies the rule. A change that is left without effect is dropped. */
  async resolve(all: readonly Change[], signal?: AbortSignal): Promise<Resolved> {
    const expired = await this.#expiredAmong(new Set(all.map(({ after }) => after?.lease ?? 0n)), signal);
    const changes: Change[] = [], skipped: Skipped[] = [];
    let detachedCount = 0;
    for (const change of all) {
      const { before, after } = change;
      const lease = after?.lease ?? 0n, isLeaseAlive = !expired.has(lease);
      const isSafe = lease === 0n || (isLeaseAlive && before?.lease === lease);
      const action = isSafe ? "attach" : this.#policy[isLeaseAlive ? "live" : "expired"];
      if (action === "attach") changes.push(change);
      else if (action === "skip") skipped.push({ ...change, isLeaseAlive });
      else if (!isSame(before, { ...after!, lease: 0n })) {
        changes.push({ ...change, after: { ...after!, lease: 0n } });
        detachedCount++;
      }
    }
    return { changes, skipped, detachedCount };
  }

  async #expiredAmong(ids: ReadonlySet<bigint>, signal: AbortSignal | undefined): Promise<Set<bigint>> {
    const expired = new Set<bigint>();
    const pending = [...ids].filter((id) => id !== 0n);
    const work = async () => {
      for (let id = pending.pop(); id !== undefined; id = pending.pop()) {
        const isAlive = this.#isAlive.get(id) ??
          (await callPatiently(this.#cluster, Lease.timeToLive, { ID: id }, signal)).TTL >= 0n;
        if (this.#isAlive.size === KNOWN_LEASES_MAX) this.#isAlive.clear();
        this.#isAlive.set(id, isAlive);
        if (!isAlive) expired.add(id);
      }
    };
    await Promise.all(Array.from({ length: Math.min(LOOKUPS_MAX, pending.length) }, work));
    return expired;
  }
}
