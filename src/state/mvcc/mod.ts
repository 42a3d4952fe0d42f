/**
 * The MVCC store: every revision of every key since the last compaction, each record once and in the bytes in which it
 * is served. Keys and the smallest values are in memory. All other rows are *evictable*: once a *value file* (the
 * database, which the caller reads) has a *location* for one, its value may leave the cache, and a *stub* stays. A
 * *load* brings it back.
 *
 * It knows nothing of leases (an id in a record is just a number), watchers, users, the WAL, formats of files or time.
 * It is synchronous; long work is a job. Its caller steps it with a budget (a unit is about 0.2 us), and may read and
 * change the store between two steps.
 *
 * Invariants
 * 1. A record is never changed. It moves between slabs or leaves memory only inside the step of a CompactionJob or an
 *    EvictionJob, and its row keeps its id. No result depends on what is in memory, and no unverified byte is served.
 * 2. Rows are in revision order: (main, sub) ascends with the row id. main <= R < ends says that a row is current at R.
 * 3. A read at R never sees a row with main > R, so a half applied transaction is invisible below its commit.
 * 4. Revisions from compactRevision to revision can be read; physical removal lags behind, and waits for pins.
 * 5. An index entry is its key's newest row, negative when that is a tombstone; the tombstone's key stays until
 *    compaction removes the row. Subtree counts of live keys and entries are exact after every call.
 * 6. KeyValue bytes and (main, sub) are what etcd would store for the same requests: HashKV is equal.
 * 7. No view of a slab outlives the turn it was taken in.
 *
 * Numbers: revisions, versions and row ids are safe integers; a client's int64 arrives clamped. Lease ids are exact
 * bigints, 0n for none.
 *
 * The value file is not mapped: a page fault would block the only thread, and a read error would be a signal. A
 * compaction's hash is combined from the locations' checksums, so it reads nothing. `Store.load` reads rows, verifies
 * them and holds them until it is released; a copy without a load is correct but blocks, which only offline tools and
 * the WAL replay at startup may do.
 *
 * How callers avoid waiting for a value:
 * - A small response or watch block is encoded at once, with holes that reads fill later (`DeferredCopy`).
 * - Large responses, hashes and sorts hold one `ValueWindow` at a time.
 * - Applying waits only for values that it compares, keeps or sorts by. The member's `ValuePrefetch` starts reading
 *   them when the entry is appended.
 *
 * Begin with types, record, history, key_index and store. `range` finds and streams the rows of a range, `values` has
 * the cache and the loads, and `restore` fills an empty store from a database or an index file.
 *
 * A compaction works in steps of about 1 ms, with a pause of `--compaction-sleep-interval` (2 ms) between them.
 */
export * from "./types.ts";
export { Store } from "./store.ts";
export { type Prefault, SlabPool } from "../../base/memory/slab_pool.ts";
export { RecordView } from "./record.ts";
export { WriteTransaction } from "./write_transaction.ts";
export { RangeJob } from "./range/range_job.ts";
export { CompactionJob } from "./compaction.ts";
export { HashJob, type HashKind } from "./hash_job.ts";
export type { Load, LoadKind } from "./values/loads.ts";
export { rowMemorySize } from "./values/stub.ts";
export { ValueLocations } from "./values/value_locations.ts";
export type { ValueDamage, ValueFile } from "./values/value_files.ts";
export type { ValueSource } from "./values/value_source.ts";
export { VALUE_WINDOW_ROWS, VALUE_WINDOW_SIZE, ValueWindow } from "./values/value_window.ts";
export { DeferredCopy } from "./values/deferred_copy.ts";
export { Pin, PIN_LOOK_INTERVAL_MS } from "./pin.ts";
export { DESCRIPTOR_SIZE, ROW_BATCH_FORMAT, type RowBatches } from "./restore/row_batch.ts";
export { RowNumbers } from "./restore/row_numbers.ts";
export type { RowWalk } from "./row_walk.ts";
export { RevisionCursor } from "./revision_cursor.ts";
export {
  FIRST_REVISION,
  isRevisionKey,
  mainOfKey,
  REVISION_KEY_SIZE,
  revisionKey,
  SEPARATOR,
  subOfKey,
  TOMBSTONE_KEY_SIZE,
  TOMBSTONE_MARK,
} from "./revision_key.ts";
