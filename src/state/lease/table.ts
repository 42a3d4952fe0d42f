/**
 * All leases, by id and by slot, a small number that the other parts keep instead of a reference. With millions of
 * leases, growing and taking a snapshot are still quick. (A Map of a million entries takes 100 ms to grow.)
 */

import { assert } from "../../base/assert.ts";
import { KeySet } from "../../base/key_set.ts";
import { Lease } from "./lease.ts";
import type { LeaseRecord } from "./record.ts";

const CHUNK_BITS = 10;
const CHUNK_SLOTS = 1 << CHUNK_BITS;

type Chunk = (Lease | undefined)[];
type SavedChunk = (LeaseRecord | undefined)[];

/** The leases as they were at one moment. Later changes of the table do not show. */
export interface LeaseSnapshot {
  /** The number of leases. */
  readonly count: number;
  /** The exclusive upper bound of the slot numbers. */
  readonly endSlot: number;
  /** Returns the record of the lease in a slot, or undefined if the slot is empty. */
  at(slot: number): LeaseRecord | undefined;
}

export class LeaseTable {
  /** The set of lease IDs. An ID's entry number in this set serves as its lease's slot. */
  readonly #ids: KeySet;
  readonly #id = new Uint8Array(8);
  readonly #idView = new DataView(this.#id.buffer);
  readonly #chunks: Chunk[] = [];
  /** The record to save for each slot. It is the Lease object itself until a checkpoint changes the remaining TTL. */
  readonly #saved: SavedChunk[] = [];
  /** For each chunk of lease records, whether a snapshot refers to it. Such a chunk is copied before it is changed. */
  readonly #isShared: boolean[] = [];

  constructor(seed: number) {
    this.#ids = new KeySet(seed);
  }

  get count(): number {
    return this.#ids.size;
  }

  /** The exclusive upper bound of the slot numbers. */
  get endSlot(): number {
    return this.#ids.entryEnd;
  }

  find(id: bigint): Lease | undefined {
    this.#idView.setBigInt64(0, id);
    const slot = this.#ids.find(this.#id, 0, 8);
    return slot < 0 ? undefined : this.at(slot);
  }

  at(slot: number): Lease | undefined {
    return this.#chunks[slot >> CHUNK_BITS]?.[slot & (CHUNK_SLOTS - 1)];
  }

  /** Adds a lease whose id is not there yet. */
  add(id: bigint, ttl: number, remainingTtl: number): Lease {
    this.#idView.setBigInt64(0, id);
    const slot = this.#ids.insert(this.#id, 0, 8);
    const lease = new Lease(id, ttl, remainingTtl, slot);
    const number = slot >> CHUNK_BITS;
    if (number === this.#chunks.length) this.#chunks.push([]);
    this.#chunks[number][slot & (CHUNK_SLOTS - 1)] = lease;
    this.#save(slot, lease);
    return lease;
  }

  /** Sets the remaining TTL that later snapshots save for this lease. */
  saveRemaining({ id, ttl, slot }: Lease, remainingTtl: number): void {
    this.#save(slot, { id, ttl, remainingTtl });
  }

  remove(lease: Lease): void {
    assert(this.at(lease.slot) === lease, "only a lease that exists is removed");
    assert(lease.entries.length === 0, "a revoked lease leaves no key attached");
    this.#chunks[lease.slot >> CHUNK_BITS][lease.slot & (CHUNK_SLOTS - 1)] = undefined;
    this.#save(lease.slot, undefined);
    this.#ids.remove(lease.slot);
  }

  /** Takes a copy-on-write snapshot. Only the list of chunks is copied at once. */
  snapshot(): LeaseSnapshot {
    const chunks = this.#saved.slice();
    this.#isShared.fill(true);
    return {
      count: this.count,
      endSlot: this.endSlot,
      at: (slot) => chunks[slot >> CHUNK_BITS]?.[slot & (CHUNK_SLOTS - 1)],
    };
  }

  #save(slot: number, record: LeaseRecord | undefined): void {
    const number = slot >> CHUNK_BITS;
    if (number === this.#saved.length) {
      this.#saved.push([]);
      this.#isShared.push(false);
    } else if (this.#isShared[number]) {
      this.#saved[number] = this.#saved[number].slice();
      this.#isShared[number] = false;
    }
    this.#saved[number][slot & (CHUNK_SLOTS - 1)] = record;
  }
}
