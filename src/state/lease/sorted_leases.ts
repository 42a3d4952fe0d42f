/** The leases of a snapshot in the order of their unsigned IDs, which is also the order of the database's bucket. */

import { MergeSort } from "../../base/merge_sort.ts";
import type { LeaseRecord } from "./record.ts";
import type { LeaseSnapshot } from "./snapshot.ts";

export class SortedLeases {
  /** The leases in the order of their slots. */
  readonly leases: LeaseRecord[] = [];
  /** Indexes into `leases`. They are sorted once `step` has returned true. */
  readonly order: Int32Array;
  readonly #snapshot: LeaseSnapshot;
  /** The high and low 32 bits of each lease ID. */
  readonly #high: Uint32Array;
  readonly #low: Uint32Array;
  #nextSlot = 0;
  #sort: MergeSort | undefined;

  constructor(snapshot: LeaseSnapshot) {
    this.#snapshot = snapshot;
    this.#high = new Uint32Array(snapshot.count);
    this.#low = new Uint32Array(snapshot.count);
    this.order = new Int32Array(snapshot.count);
  }

  /** Works for about `budget` leases or comparisons. Returns whether the leases are sorted. */
  step(budget: number): boolean {
    if (this.#sort !== undefined) return this.#sort.step(budget);
    const { leases, order } = this;
    const high = this.#high;
    const low = this.#low;
    const end = Math.min(this.#snapshot.endSlot, this.#nextSlot + budget);
    for (let slot = this.#nextSlot; slot < end; slot++) {
      const lease = this.#snapshot.at(slot);
      if (lease === undefined) continue;
      high[leases.length] = Number((lease.id >> 32n) & 0xffffffffn);
      low[leases.length] = Number(lease.id & 0xffffffffn);
      order[leases.length] = leases.length;
      leases.push(lease);
    }
    this.#nextSlot = end;
    if (end < this.#snapshot.endSlot) return false;
    this.#sort = new MergeSort(order, (a, b) => high[a] === high[b] ? low[a] - low[b] : high[a] - high[b]);
    return this.#sort.isDone;
  }
}
