/**
 * Records which key is attached to which lease. A key is an entry of a packed set, and a lease holds the numbers of its
 * entries: about 45 bytes in addition to the key, so that a million keys on one lease stay cheap.
 */

import { assert } from "../../base/assert.ts";
import { KeySet } from "../../base/key_set.ts";
import type { Lease } from "./lease.ts";

const NO_SLOT = -1;
const ENTRIES_MIN = 64;

export class Attachments {
  readonly keys: KeySet;
  /** The slot of each key's lease in the lease table, indexed by the key's entry number in `keys`. */
  #slots = new Int32Array(ENTRIES_MIN);
  /** The position of each key in its lease's `entries`, indexed in the same way. */
  #positions = new Int32Array(ENTRIES_MIN);

  constructor(seed: number) {
    this.keys = new KeySet(seed);
  }

  /** The slot of the lease that the key is attached to, or -1. */
  slotOf(key: Uint8Array): number {
    const entry = this.keys.find(key, 0, key.length);
    return entry < 0 ? NO_SLOT : this.#slots[entry];
  }

  /** Attaches a key that is attached to no lease. */
  attach(key: Uint8Array, lease: Lease): void {
    const entry = this.keys.insert(key, 0, key.length);
    if (entry >= this.#slots.length) {
      this.#slots = enlarged(this.#slots, entry);
      this.#positions = enlarged(this.#positions, entry);
    }
    this.#slots[entry] = lease.slot;
    this.#positions[entry] = lease.entries.length;
    lease.entries.push(entry);
  }

  /** Detaches a key from the lease that it is attached to. */
  detach(key: Uint8Array, lease: Lease): void {
    this.#take(this.keys.find(key, 0, key.length), lease);
  }

  /** Detaches up to `countMax` keys from a lease. */
  detachSome(lease: Lease, countMax: number): void {
    const { entries } = lease;
    for (let i = 0; i < countMax && entries.length > 0; i++) this.#take(entries[entries.length - 1], lease);
  }

  /** Whether `entry`, a possibly stale index into `keys`, now refers to a key attached to `lease`. */
  isAttached(entry: number, lease: Lease): boolean {
    return this.keys.has(entry) && this.#slots[entry] === lease.slot;
  }

  #take(entry: number, lease: Lease): void {
    const position = this.#positions[entry];
    assert(this.#slots[entry] === lease.slot, "a key is detached from the lease that it is attached to");
    assert(lease.entries[position] === entry, "a lease lists each of its keys");
    const last = lease.entries.pop()!;
    if (last !== entry) {
      lease.entries[position] = last;
      this.#positions[last] = position;
    }
    this.keys.remove(entry);
    if (this.keys.size > 0) return;
    this.#slots = new Int32Array(ENTRIES_MIN);
    this.#positions = new Int32Array(ENTRIES_MIN);
  }
}

function enlarged(array: Int32Array, index: number): Int32Array<ArrayBuffer> {
  const larger = new Int32Array(Math.max(array.length * 2, index + 1));
  larger.set(array);
  return larger;
}
