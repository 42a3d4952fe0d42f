import { MergeSort } from "../../base/merge_sort.ts";
import type { Schedule } from "./schedule.ts";
import type { LeaseTable } from "./table.ts";

/**
 * The ids of all leases, made in steps: soonest to expire first on the primary, elsewhere in no order. A lease that is
 * granted or revoked between two steps may be in it or not.
 */
export class LeaseListing {
  readonly #table: LeaseTable;
  readonly #schedule: Schedule | undefined;
  readonly #ids: BigInt64Array;
  readonly #expiriesMs: Float64Array;
  readonly #order: Int32Array;
  #count = 0;
  #nextSlot = 0;
  #sort: MergeSort | undefined = undefined;

  constructor(table: LeaseTable, schedule: Schedule | undefined) {
    this.#table = table;
    this.#schedule = schedule;
    this.#ids = new BigInt64Array(table.endSlot);
    this.#expiriesMs = new Float64Array(schedule === undefined ? 0 : table.endSlot);
    this.#order = new Int32Array(table.endSlot);
  }

  get count(): number {
    return this.#count;
  }

  /** Returns the lease id at a position of the list. Call it only after `step` has returned true. */
  id(position: number): bigint {
    return this.#ids[this.#sort!.sorted[position]];
  }

  /** Works for about `budget` leases or comparisons; returns whether the list is complete. */
  step(budget: number): boolean {
    if (this.#sort !== undefined) return this.#sort.step(budget);
    const end = Math.min(this.#ids.length, this.#nextSlot + budget);
    for (let slot = this.#nextSlot; slot < end; slot++) {
      const lease = this.#table.at(slot);
      if (lease === undefined) continue;
      const position = this.#count++;
      this.#ids[position] = lease.id;
      this.#order[position] = position;
      if (this.#schedule !== undefined) this.#expiriesMs[position] = this.#schedule.expiryMs(lease);
    }
    this.#nextSlot = end;
    if (end < this.#ids.length) return false;
    const expiriesMs = this.#expiriesMs;
    this.#sort = new MergeSort(
      this.#order.subarray(0, this.#count),
      this.#schedule === undefined ? () => 0 : (a, b) => expiriesMs[a] - expiriesMs[b],
    );
    return this.#sort.isDone;
  }
}
