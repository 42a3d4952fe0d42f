/** The vocabulary of the store's interface: queries, outcomes, forms of a record, sizes. */

import { ExpectedError } from "../../base/expected_error.ts";

export type { RangeQuery } from "../../base/range_request.ts";

/** Why a revision cannot be read, compacted or hashed. Each has its error text at the api. */
export type RevisionError = "compacted" | "future";

/** Records that were still to be read are gone: a compaction did not wait for their reader any longer. */
export class CompactedError extends ExpectedError {
  constructor() {
    super("the revision that was being read has been compacted");
    this.name = "CompactedError";
  }
}

/** The id that means "no row". Row ids start at 1, only grow, and are never used twice in the life of a store. */
export const NO_ROW = 0;

/** The most rows that one call of `prefetch` takes. Their cache lines fit into the CPU's first-level cache. */
export const PREFETCH_ROWS = 64;

/**
 * Forms in which a record is copied out, each beginning with the byte 0x12: field 2, length-delimited, which is
 * RangeResponse.kvs, PutResponse.prev_kv and Event.kv. Where the message wants another field (0x1a: Event.prev_kv,
 * DeleteRangeResponse.prev_kvs) the caller overwrites that byte.
 */
/** The KeyValue as it is stored. */
export const RECORD_FULL = 0;
/** The KeyValue without its value. Unlike in etcd 3.7, the lease is included. */
export const RECORD_KEYS_ONLY = 1;
/** For a watch event: a put as it is stored, a tombstone as {key, mod_revision}. */
export const RECORD_EVENT = 2;
export type RecordForm = 0 | 1 | 2;

/**
 * An observer is notified of every row that is added or removed. It may read rows, but must not use the index, which
 * its caller is walking.
 */
export interface RowObserver {
  /**
   * Called after a put has written `row`. `replacedRow` is the key's live row before the put, or NO_ROW. `size` and
   * `replacedSize` are the sizes of the two rows' values.
   */
  onPut(key: Uint8Array, row: number, size: number, replacedRow: number, replacedSize: number): void;
  /** Called when the key `bytes[start, end)` is deleted. `row` is its tombstone, `deletedRow` its last live row. */
  onDeleted(bytes: Uint8Array, start: number, end: number, row: number, deletedRow: number): void;
  /** Compaction is about to remove `row`. */
  onCompacting(row: number): void;
}

/** Bytes that a store holds in memory. */
export interface StoreSizes {
  /** Slabs in use by the store, with their unused ends. */
  readonly slabAllocated: number;
  /** Records that can still be read. */
  readonly slabLive: number;
  /** Bytes of records that only the database file has. */
  readonly evicted: number;
  /** The part of the slabs that counts towards the limit of the value cache. */
  readonly cached: number;
  /** Used bytes of the other slabs: stubs and records that are not evictable, dead ones included. */
  readonly unevictable: number;
  /** Records that unreleased `Store.load` calls keep in memory. */
  readonly loaded: number;
  /** Records removed by compaction whose slabs are not yet freed. */
  readonly slabDead: number;
  readonly history: number;
  readonly index: number;
  /** Rows of the history. */
  readonly rowCount: number;
  /** Keys in the index, tombstones included. */
  readonly indexedCount: number;
}

/** Reads of evictable values. */
export interface ValueCounts {
  /** Values that were copied from the cache. */
  hits: number;
  /** Values that were read from the database file. */
  misses: number;
  /** The misses that blocked the thread, because `Store.load` had not read the value in advance. */
  blockingReads: number;
}

/** Operations on a store since it was made, replayed ones included, for etcd's metrics. */
export interface OperationCounts {
  ranges: number;
  puts: number;
  /** Deletions of a key or a range. */
  deletes: number;
  /** Write transactions of more than one operation. */
  txns: number;
  /** Bytes of the keys and values put. */
  putSize: number;
}

/** A HashKV result. */
export interface KeyValueHash {
  readonly hash: number;
  readonly hashRevision: number;
  readonly compactRevision: number;
  /**
   * No key is alive at the revision. HashKV then gives another hash after a compaction at this revision than before it
   * (as in etcd), so the two must not be compared.
   */
  readonly hasNoLiveKeys?: true;
}
