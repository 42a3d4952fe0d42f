/** The leases of a snapshot in the order of their unsigned IDs, which is also the order of the database's bucket. */

import { MergeSort } from "../../base/merge_sort.ts";
import type { LeaseRecord } from "./record.ts";
import type { LeaseSnapshot } from "./snapshot.ts";

/** The sort's working memory, which is dropped once the leases are sorted. */
interface Work {
  /** The high and low 32 bits of each lease ID. */
  readonly high: Uint32Array;
  readonly low: Uint32Array;
  nextSlot: number;
  sort: MergeSort | undefined;
}

const sortedBySnapshot = new WeakMap<LeaseSnapshot, SortedLeases>();

export class SortedLeases {
  /** The leases in the order of their slots. */
  readonly leases: LeaseRecord[] = [];
  /** Indexes into `leases`. They are sorted once `step` has returned true. */
  readonly order: Int32Array;
  readonly #snapshot: LeaseSnapshot;
  #work: Work | undefined;

  private constructor(snapshot: LeaseSnapshot) {
    const { count } = snapshot;
    this.#snapshot = snapshot;
    this.#work = { high: new Uint32Array(count), low: new Uint32Array(count), nextSlot: 0, sort: undefined };
    this.order = new Int32Array(count);
  }

  /** A snapshot stays the same object until a lease changes, so checkpoints and listings share one sort until then. */
  static of(snapshot: LeaseSnapshot): SortedLeases {
    if (!sortedBySnapshot.has(snapshot)) sortedBySnapshot.set(snapshot, new SortedLeases(snapshot));
    return sortedBySnapshot.get(snapshot)!;
  }

  /** Works for about `budget` leases or comparisons. Returns whether the leases are sorted. */
  step(budget: number): boolean {
    if (this.#work !== undefined && this.#advance(this.#work, budget)) this.#work = undefined;
    return this.#work === undefined;
  }

  #advance(work: Work, budget: number): boolean {
    if (work.sort !== undefined) return work.sort.step(budget);
    const { leases, order } = this;
    const { high, low } = work;
    const end = Math.min(this.#snapshot.endSlot, work.nextSlot + budget);
    for (let slot = work.nextSlot; slot < end; slot++) {
      const lease = this.#snapshot.at(slot);
      if (lease === undefined) continue;
      high[leases.length] = Number((lease.id >> 32n) & 0xffffffffn);
      low[leases.length] = Number(lease.id & 0xffffffffn);
      order[leases.length] = leases.length;
      leases.push(lease);
    }
    work.nextSlot = end;
    if (end < this.#snapshot.endSlot) return false;
    work.sort = new MergeSort(order, (a, b) => high[a] === high[b] ? low[a] - low[b] : high[a] - high[b]);
    return work.sort.isDone;
  }
}
