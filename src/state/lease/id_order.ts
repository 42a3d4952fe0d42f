/**
 * The leases in the order of their unsigned IDs, for listings in pages. It is sorted once, in steps, and then follows a
 * limited number of changes, so that a page does not visit all leases.
 */

import { partitionPoint } from "../../base/binary_search.ts";
import type { LeaseSnapshot } from "./snapshot.ts";
import { SortedLeases } from "./sorted_leases.ts";

/** An order is replaced after this many grants and revocations, because each page visits them. */
const CHANGES_MAX = 10_000;

export class IdOrder {
  readonly #sorted: SortedLeases;
  readonly #granted: bigint[] = [];
  #changeCount = 0;

  constructor(snapshot: LeaseSnapshot) {
    this.#sorted = SortedLeases.of(snapshot);
  }

  get isOutdated(): boolean {
    return this.#changeCount > CHANGES_MAX;
  }

  onGranted(id: bigint): void {
    this.#granted.push(BigInt.asUintN(64, id));
    this.#changeCount++;
  }

  onRevoked(): void {
    this.#changeCount++;
  }

  /** Works for about `budget` leases or comparisons. Returns whether the IDs are sorted. */
  step(budget: number): boolean {
    return this.#sorted.step(budget);
  }

  /** Yields each ID above `after` once, including those of leases that were revoked since. `step` must have finished. */
  *after(after: bigint): Generator<bigint, void> {
    const { leases, order } = this.#sorted;
    const idOf = (index: number): bigint => BigInt.asUintN(64, leases[index].id);
    let last = BigInt.asUintN(64, after);
    const granted = BigUint64Array.from(this.#granted).sort();
    let old = partitionPoint(order, (index) => idOf(index) <= last);
    for (let added = 0; old < order.length || added < granted.length;) {
      const isOld = added === granted.length || (old < order.length && idOf(order[old]) <= granted[added]);
      const id = isOld ? idOf(order[old++]) : granted[added++];
      if (id > last) yield BigInt.asIntN(64, last = id);
    }
  }
}
