import { assert } from "../../base/assert.ts";
import { MergeSort } from "../../base/merge_sort.ts";
import type { Attachments } from "./attachments.ts";
import type { Lease } from "./lease.ts";

/**
 * A lease revocation in progress. The keys are deleted in the order of their bytes, so that every member writes the
 * same tombstones; putting a million keys in order takes a second, hence in steps:
 *
 *     while (!revocation.step(budget)) { other work }
 *     for (let i = 0; i < revocation.count; i++) { delete revocation.key(i) from the store }
 *     while (!revocation.finish(count)) { other work }
 *
 * Until `finish`, reads still see the lease. Nothing may be attached meanwhile, except by the transaction that deletes
 * the keys.
 */
export class Revocation {
  readonly #lease: Lease;
  readonly #attachments: Attachments;
  readonly #sort: MergeSort;
  readonly #remove: (lease: Lease) => void;
  #isSorted = false;

  /** Prepares to revoke `lease`. `remove` is the callback that deletes the lease from the lessor. */
  constructor(lease: Lease, attachments: Attachments, remove: (lease: Lease) => void) {
    this.#lease = lease;
    this.#attachments = attachments;
    this.#remove = remove;
    this.#sort = new MergeSort(new Int32Array(lease.entries), (a, b) => attachments.keys.compare(a, b));
  }

  get id(): bigint {
    return this.#lease.id;
  }

  /** Keys that were attached when the revocation began. */
  get count(): number {
    return this.#sort.sorted.length;
  }

  /** Sorts the keys for about `budget` comparisons (about 0.1 us each); returns whether they are in order. */
  step(budget: number): boolean {
    return this.#isSorted = this.#sort.step(budget);
  }

  /** A copy of the key in this position of the byte order. To be read before that key is detached. */
  key(position: number): Uint8Array {
    assert(this.#isSorted, "keys are revoked in byte order");
    return this.#attachments.keys.key(this.#sort.sorted[position]);
  }

  /** Detaches up to `countMax` keys, and removes the lease after the last one. Returns whether the lease is removed. */
  finish(countMax: number = Infinity): boolean {
    this.#attachments.detachSome(this.#lease, countMax);
    if (this.#lease.entries.length > 0) return false;
    this.#remove(this.#lease);
    return true;
  }
}
