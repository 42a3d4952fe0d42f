/**
 * The database file: how state maps to etcd's buckets, checkpoints that write it, and loading it at startup, from a
 * received snapshot, or offline.
 *
 * It knows nothing of peers or leadership.
 *
 * `checkpoint/` writes the file of a running member, and `offline/` loads a state without a member. Read buckets.ts
 * first, then restore.ts and checkpoint/checkpointer.ts. In `checkpoint/`, schedule.ts decides when to write, policy.ts
 * whether to append or rewrite (from the sizes in space.ts), and pressure.ts whether clients' writes wait or are refused.
 */

export { Bucket, BUCKETS, captureState, KeyBucket, MetaKey, otherBuckets, storageVersionOf } from "./buckets.ts";
export type { CheckpointState } from "./checkpoint/state.ts";
export { Checkpointer } from "./checkpoint/checkpointer.ts";
export type { WritePressure } from "./checkpoint/pressure.ts";
export type { DatabaseSpace } from "./checkpoint/space.ts";
export { damagedValueText, LOST_VALUE_ADVICE, shownKey } from "./damaged_value.ts";
export type { DatabaseSnapshot, MemberDatabase, PositionedSnapshot } from "./database_snapshot.ts";
export { createDatabase, loadDatabase, type LoadedDatabase } from "./database_start.ts";
export { LeaseRows } from "./lease_rows.ts";
export { loadBeside, type LoadedState, yieldToOthers } from "./load_beside.ts";
export { openNameless } from "./offline/value_file.ts";
export { OfflineState, type StateDigest } from "./offline/state.ts";
export { type DatabaseMeta, readMeta, restoreState } from "./restore.ts";
export { heldValueFile } from "./eviction.ts";
export { encodeV2Store } from "./v2_store.ts";
export { assembleDatabase, type DatabaseSubsystem } from "./assemble.ts";
