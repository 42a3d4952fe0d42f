/**
 * Keys that had a lease. A lease that still exists is attached again. One that has expired is never granted again: its
 * owner has been told that it is gone, and a lock without an owner would block every other client.
 */

import { Lease } from "../messages/mod.ts";
import { type Change, isSame } from "./difference.ts";
import { callPatiently, type Cluster } from "./requests.ts";

/** For a key whose lease no longer exists: leave the key as it is now, or restore it without a lease. */
export type ExpiredLeases = "skip" | "detach";

/** Leases whose state is remembered, and lookups in flight. */
const KNOWN_LEASES_MAX = 65_536;
const LOOKUPS_MAX = 32;

export interface Resolved {
  readonly changes: Change[];
  readonly skipped: Change[];
  /** Of `changes`, those that lost their lease. */
  readonly detachedCount: number;
}

export class Leases {
  readonly #cluster: Cluster;
  readonly #policy: ExpiredLeases;
  readonly #isAlive = new Map<bigint, boolean>();

  constructor(cluster: Cluster, policy: ExpiredLeases) {
    this.#cluster = cluster;
    this.#policy = policy;
  }

  /** Applies the policy. A change that is left without effect is dropped. */
  async resolve(all: readonly Change[], signal?: AbortSignal): Promise<Resolved> {
    const expired = await this.#expiredAmong(new Set(all.map(({ after }) => after?.lease ?? 0n)), signal);
    const changes: Change[] = [], skipped: Change[] = [];
    let detachedCount = 0;
    for (const change of all) {
      const { before, after } = change;
      if (after === undefined || !expired.has(after.lease)) changes.push(change);
      else if (this.#policy === "skip") skipped.push(change);
      else if (!isSame(before, { ...after, lease: 0n })) {
        changes.push({ ...change, after: { ...after, lease: 0n } });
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
