/**
 * All leases, by id and by slot, a small number that the other parts keep instead of a reference. With millions of
 * leases, growing and taking a snapshot are still quick. (A Map of a million entries takes 100 ms to grow.)
 */

import { assert } from "../../base/assert.ts";
import { KeySet } from "../../base/key_set.ts";
import { IdOrder } from "./id_order.ts";
import { Lease } from "./lease.ts";
import type { LeaseRecord } from "./record.ts";
import type { LeaseSnapshot } from "./snapshot.ts";

const CHUNK_BITS = 10;
const CHUNK_SLOTS = 1 << CHUNK_BITS;

type Chunk = (Lease | undefined)[];
type SavedChunk = (LeaseRecord | undefined)[];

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
  #snapshot: LeaseSnapshot | undefined = undefined;
  #order: IdOrder | undefined = undefined;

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
    this.#order?.onGranted(id);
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
    this.#order?.onRevoked();
    this.#ids.remove(lease.slot);
  }

  /** Takes a copy-on-write snapshot, which is the same object until a lease changes. It copies only the list of chunks. */
  snapshot(): LeaseSnapshot {
    if (this.#snapshot !== undefined) return this.#snapshot;
    const chunks = this.#saved.slice();
    this.#isShared.fill(true);
    return this.#snapshot = {
      count: this.count,
      endSlot: this.endSlot,
      at: (slot) => chunks[slot >> CHUNK_BITS]?.[slot & (CHUNK_SLOTS - 1)],
    };
  }

  /** Returns the order of the IDs, which listings share. It may have yet to be sorted. */
  idOrder(): IdOrder {
    return this.#order ??= new IdOrder(this.snapshot());
  }

  #save(slot: number, record: LeaseRecord | undefined): void {
    this.#snapshot = undefined;
    if (this.#order?.isOutdated) this.#order = undefined;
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
