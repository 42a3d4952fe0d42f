/**
 * The main loop: it takes the turns of `replication`'s driver, and applies committed entries to the state machine. It
 * also admits the writes and linearizable reads of callers, and judges this member's disk.
 *
 * It knows nothing of the protocols of clients and peers, or of the database file. It decodes each entry to find its
 * caller and the values to prefetch, but only `state/apply` executes one.
 *
 * A lagging follower gets entries from the leader's WAL, read in the background (`WalCatchUp`). The leader remembers
 * their terms (`LogSpans`); index and term identify a committed entry, so overwritten ones are skipped. Segments are
 * retained while they are smaller than a snapshot and the disk keeps a reserve of free space. Databases under 100 MB
 * use snapshots.
 *
 * Read: requests, loop, apply_queue (value_prefetch), log_retention, wal_catch_up (log_spans, wal_feed), disk_health.
 */

export { DiskHealth } from "./disk_health.ts";
export { Loop } from "./loop.ts";
export { Requests } from "./requests.ts";
export { WalCatchUp } from "./wal_catch_up.ts";
