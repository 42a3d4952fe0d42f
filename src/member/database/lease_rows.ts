/** The `lease` bucket: captured leases, put in the order of their keys a step at a time, however many there are. */

import { MergeSort } from "../../base/merge_sort.ts";
import { WireWriter } from "../../base/varint.ts";
import { type LeaseRecord, type LeaseSnapshot, writeLease } from "../../state/lease/mod.ts";
import type { RowCursor } from "../../storage/bolt/mod.ts";

const KEY_SIZE = 8;
/** leasepb.Lease: three int64 fields. */
const VALUE_SIZE_MAX = 33;

export class LeaseRows {
  readonly #snapshot: LeaseSnapshot;
  readonly #leases: LeaseRecord[] = [];
  /** The high and low 32 bits of each lease ID. They are unsigned, because the bucket's keys sort as uint64. */
  readonly #high: Uint32Array;
  readonly #low: Uint32Array;
  readonly #order: Int32Array;
  #nextSlot = 0;
  #sort: MergeSort | undefined;

  constructor(snapshot: LeaseSnapshot) {
    this.#snapshot = snapshot;
    this.#high = new Uint32Array(snapshot.count);
    this.#low = new Uint32Array(snapshot.count);
    this.#order = new Int32Array(snapshot.count);
  }

  /** Does one step of about `budget` leases. Returns true once the rows are sorted. */
  prepare(budget: number): boolean {
    if (this.#sort !== undefined) return this.#sort.step(budget);
    const leases = this.#leases;
    const high = this.#high;
    const low = this.#low;
    const end = Math.min(this.#snapshot.endSlot, this.#nextSlot + budget);
    for (let slot = this.#nextSlot; slot < end; slot++) {
      const lease = this.#snapshot.at(slot);
      if (lease === undefined) continue;
      high[leases.length] = Number((lease.id >> 32n) & 0xffffffffn);
      low[leases.length] = Number(lease.id & 0xffffffffn);
      this.#order[leases.length] = leases.length;
      leases.push(lease);
    }
    this.#nextSlot = end;
    if (end < this.#snapshot.endSlot) return false;
    this.#sort = new MergeSort(
      this.#order.subarray(0, leases.length),
      (a, b) => high[a] === high[b] ? low[a] - low[b] : high[a] - high[b],
    );
    return this.#sort.isDone;
  }

  open(): RowCursor {
    return new LeaseCursor(this.#leases, this.#sort!.sorted);
  }
}

class LeaseCursor implements RowCursor {
  readonly keySize = KEY_SIZE;
  valueSize = 0;
  readonly #leases: readonly LeaseRecord[];
  readonly #order: Int32Array;
  readonly #writer = new WireWriter(VALUE_SIZE_MAX);
  #next = 0;

  constructor(leases: readonly LeaseRecord[], order: Int32Array) {
    this.#leases = leases;
    this.#order = order;
  }

  next(): boolean {
    if (this.#next === this.#order.length) return false;
    this.#writer.reset();
    writeLease(this.#writer, this.#leases[this.#order[this.#next++]]);
    this.valueSize = this.#writer.position;
    return true;
  }

  copyKey(target: Uint8Array, offset: number): void {
    const { id } = this.#leases[this.#order[this.#next - 1]];
    new DataView(target.buffer, target.byteOffset).setBigInt64(offset, id);
  }

  copyValue(target: Uint8Array, offset: number, start: number, end: number): void {
    target.set(this.#writer.view().subarray(start, end), offset);
  }
}
