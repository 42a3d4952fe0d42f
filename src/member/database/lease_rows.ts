/** The `lease` bucket: captured leases, put in the order of their keys a step at a time, however many there are. */

import { WireWriter } from "../../base/varint.ts";
import { type LeaseRecord, type LeaseSnapshot, SortedLeases, writeLease } from "../../state/lease/mod.ts";
import type { RowCursor } from "../../storage/bolt/mod.ts";

const KEY_SIZE = 8;
/** leasepb.Lease: three int64 fields. */
const VALUE_SIZE_MAX = 33;

export class LeaseRows {
  readonly #sorted: SortedLeases;

  constructor(snapshot: LeaseSnapshot) {
    this.#sorted = SortedLeases.of(snapshot);
  }

  /** Does one step of about `budget` leases. Returns true once the rows are sorted. */
  prepare(budget: number): boolean {
    return this.#sorted.step(budget);
  }

  open(): RowCursor {
    return new LeaseCursor(this.#sorted.leases, this.#sorted.order);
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
