/** Applies the lease rule (`conditional_write.ts`) to many changes, and looks up which of their leases still exist. */

import { Lease } from "../messages/mod.ts";
import { judgeLease, type LeasePolicy } from "../mod.ts";
import { type Change, isSame } from "./difference.ts";
import { callPatiently, type Cluster } from "./requests.ts";

/** Limits on the number of cached lease states, and of concurrent TimeToLive requests. */
const KNOWN_LEASES_MAX = 65_536;
const LOOKUPS_MAX = 32;

export interface Skipped extends Change {
  /** The field of the lease policy that caused the skip. */
  readonly reason: keyof LeasePolicy;
}

export interface Resolved {
  readonly changes: Change[];
  readonly skipped: Skipped[];
  /** The number of `changes` that will be written without their lease. */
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

  /**
   * Decides by the lease policy whether each change is written, written without its lease, or skipped. A change that
   * has no effect without its lease is dropped.
   */
  async resolve(all: readonly Change[], signal?: AbortSignal): Promise<Resolved> {
    const expired = await this.#expiredAmong(
      new Set(all.map(({ before, after }) => after?.lease === before?.lease ? 0n : after?.lease ?? 0n)),
      signal,
    );
    const changes: Change[] = [];
    const skipped: Skipped[] = [];
    let detachedCount = 0;
    for (const change of all) {
      const { before, after } = change;
      const lease = after?.lease ?? 0n;
      const action = judgeLease(before?.lease ?? 0n, lease, !expired.has(lease), this.#policy);
      if (action === "write") changes.push(change);
      else if (action !== "detach") skipped.push({ ...change, reason: action });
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
