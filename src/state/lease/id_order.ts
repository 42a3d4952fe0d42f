/**
 * The leases in the order of their unsigned IDs, for listings in pages. It is sorted once, in steps, and then follows a
 * limited number of changes, so that a page does not visit all leases.
 */

import { partitionPoint } from "../../base/binary_search.ts";
import { MergeSort } from "../../base/merge_sort.ts";
import type { LeaseSnapshot } from "./snapshot.ts";

/** An order is replaced after this many grants and revocations, because each page visits them. */
const CHANGES_MAX = 10_000;

export class IdOrder {
  readonly #snapshot: LeaseSnapshot;
  readonly #ids: BigUint64Array;
  readonly #order: Int32Array;
  readonly #granted: bigint[] = [];
  #changeCount = 0;
  #count = 0;
  #nextSlot = 0;
  #sort: MergeSort | undefined = undefined;

  constructor(snapshot: LeaseSnapshot) {
    this.#snapshot = snapshot;
    this.#ids = new BigUint64Array(snapshot.count);
    this.#order = new Int32Array(snapshot.count);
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
    if (this.#sort !== undefined) return this.#sort.step(budget);
    const ids = this.#ids;
    const end = Math.min(this.#snapshot.endSlot, this.#nextSlot + budget);
    for (let slot = this.#nextSlot; slot < end; slot++) {
      const lease = this.#snapshot.at(slot);
      if (lease === undefined) continue;
      ids[this.#count] = lease.id;
      this.#order[this.#count] = this.#count++;
    }
    this.#nextSlot = end;
    if (end < this.#snapshot.endSlot) return false;
    this.#sort = new MergeSort(this.#order, (a, b) => ids[a] < ids[b] ? -1 : 1);
    return this.#sort.isDone;
  }

  /** Yields each ID above `after` once, including those of leases that were revoked since. `step` must have finished. */
  *after(after: bigint): Generator<bigint, void> {
    const ids = this.#ids;
    const order = this.#order;
    let last = BigInt.asUintN(64, after);
    const granted = BigUint64Array.from(this.#granted).sort();
    let old = partitionPoint(order, (index) => ids[index] <= last);
    for (let added = 0; old < order.length || added < granted.length;) {
      const isOld = added === granted.length || (old < order.length && ids[order[old]] <= granted[added]);
      const id = isOld ? ids[order[old++]] : granted[added++];
      if (id > last) yield BigInt.asIntN(64, last = id);
    }
  }
}
