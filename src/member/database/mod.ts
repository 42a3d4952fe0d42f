/**
 * The database file: how state maps to etcd's buckets, checkpoints that write it, and loading it at startup, from a
 * received snapshot, or offline.
 *
 * It knows nothing of peers or leadership.
 *
 * - The file is never ahead of the WAL. Every checkpoint takes a `Durable<Capture>`, and a received database replaces
 *   the file only once the WAL has durably committed its snapshot.
 * - A checkpoint either appends to the file or rewrites it. An append adds new revisions and rewrites the small
 *   buckets. It never touches pages of the old state, so a snapshot for a client is a view of the open file.
 * - Compacted rows stay in the file, and loading repeats the compaction, as in etcd. No row may be missing between
 *   others: without a tombstone a key would come back, and etcd counts versions from row to row. So a compaction beyond
 *   the last checkpoint waits for one (`Store.retainBehind`).
 * - A rewrite may take minutes, so checkpoints keep appending to the old file, and the new one catches up before the
 *   rename. The old file is freed in steps, since freeing it at once would delay the WAL's syncs.
 * - A received snapshot, or a large file that etcd wrote, is sealed: it gets our checksums in place, and is then
 *   appended to. A small file of etcd's is rewritten.
 * - A refresh writes the database alone, seconds after the last write or after 8 MiB of WAL. Operators copy that file,
 *   and a restart applies only what it lacks.
 * - A writer with time to spare syncs after each megabyte (`WritePace.isGentle`), since the WAL's syncs queue behind
 *   its own.
 * - A start compares the newest committed snapshot record S with the database's index A. A >= S is normal, and entries
 *   up to A are skipped. A < S means that a received database has not been put in place yet. A beyond the end of the
 *   WAL is refused, as is any page that the start reads with a wrong checksum.
 *
 * `checkpoint/` writes the file of a running member, and `offline/` loads a state without a member. Read buckets.ts
 * first, then restore.ts and checkpoint/checkpointer.ts. In `checkpoint/`, schedule.ts decides when to write,
 * ledger.ts whether to append or rewrite (from the sizes in space.ts), and pace.ts how fast.
 */

export { Bucket, BUCKETS, captureState, KeyBucket, MetaKey, otherBuckets, storageVersionOf } from "./buckets.ts";
export type { CheckpointState } from "./checkpoint/state.ts";
export * from "./checkpoint/ledger.ts";
export { Checkpointer } from "./checkpoint/checkpointer.ts";
export type { Copies } from "./checkpoint/pace.ts";
export { damagedValueText, shownKey } from "./damaged_value.ts";
export type { DatabaseSnapshot, MemberDatabase, PositionedSnapshot } from "./database_snapshot.ts";
export { createDatabase, loadDatabase, type LoadedDatabase } from "./database_start.ts";
export { LeaseRows } from "./lease_rows.ts";
export { loadBeside, type LoadedState, yieldToOthers } from "./load_beside.ts";
export { needsOf } from "./needs.ts";
export { openNameless } from "./offline/value_file.ts";
export { OfflineState, type StateDigest } from "./offline/state.ts";
export { readMeta } from "./restore.ts";
export { heldValueFile } from "./eviction.ts";
export { encodeV2Store } from "./v2_store.ts";
export { assembleDatabase, type DatabaseSubsystem } from "./assemble.ts";
export { defragment } from "./defragment.ts";
