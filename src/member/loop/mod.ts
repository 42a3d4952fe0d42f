/**
 * The main loop: proposals go to raft, entries to the WAL, committed entries to the state machine, messages to peers.
 *
 * It knows nothing of clients or of what entries mean.
 *
 * Committed entries are applied without waiting for this member's WAL, by the rules in
 * docs/reference/raft-extensions.md.
 *
 * The commit index is written with the next append, or after an idle tick. A membership change is applied only once its
 * commit index is durable. A follower acknowledges the same log index at most once per tick, and heartbeats once per
 * iteration of the loop (`RaftMessages`).
 *
 * A lagging follower gets entries from the leader's WAL, read in the background (`WalCatchUp`). The leader remembers
 * their terms (`LogSpans`); index and term identify a committed entry, so overwritten ones are skipped. Segments are
 * retained while they are smaller than a snapshot and the disk keeps a reserve of free space. Databases under 100 MB
 * use snapshots.
 *
 * Read: requests, proposer (leaderless_queue), log_writer (append_queue), log_memory, wal_catch_up (log_spans,
 * wal_feed), apply_queue (value_prefetch), raft_messages, loop, disk_health.
 */

export { DiskHealth } from "./disk_health.ts";
export { Loop } from "./loop.ts";
export { Requests } from "./requests.ts";
export { WalCatchUp } from "./wal_catch_up.ts";
