/**
 * The database file: how state maps to etcd's buckets, checkpoints that write it, and loading it at startup, from a
 * received snapshot, or offline.
 *
 * It knows nothing of peers or leadership.
 *
 * Read: buckets (lease_rows, v2_store, read_ahead), restore, database_start, checkpoint_state, checkpoint_policy,
 * refresh_policy, checkpoint_file, back_pressure, checkpoint_writer (rewrite_pace, throttle), checkpointer,
 * shelving, database_snapshot, opened_snapshot, snapshot_install, offline_state (offline_shelf, damaged_value, salvage);
 * for the index file: index_start, index_writer; assemble.
 */

export { Bucket, BUCKETS, captureState, KeyBucket, MetaKey, otherBuckets, storageVersionOf } from "./buckets.ts";
export type { CheckpointState } from "./checkpoint_state.ts";
export { Checkpointer } from "./checkpointer.ts";
export { damagedValueText, LOST_VALUE_ADVICE, shownKey } from "./damaged_value.ts";
export type { DatabaseSnapshot, MemberDatabase, PositionedSnapshot } from "./database_snapshot.ts";
export { createDatabase, loadDatabase, type LoadedDatabase } from "./database_start.ts";
export { LeaseRows } from "./lease_rows.ts";
export { openNameless } from "./offline_shelf.ts";
export { OfflineState, type StateDigest } from "./offline_state.ts";
export { type DatabaseMeta, readMeta, restoreState } from "./restore.ts";
export { heldShelf } from "./shelving.ts";
export { encodeV2Store } from "./v2_store.ts";
export { assembleDatabase, type DatabaseSubsystem } from "./assemble.ts";
