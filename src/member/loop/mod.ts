/**
 * The main loop: proposals go to raft, entries to the WAL, committed entries to the state machine, messages to peers.
 *
 * It knows nothing of clients or of what entries mean.
 *
 * Read: requests, proposer (leaderless_queue), log_writer, log_memory, wal_catch_up (log_history, wal_feed), apply_queue
 * (value_prefetch), raft_messages, loop.
 */

export { Loop } from "./loop.ts";
export { Requests } from "./requests.ts";
export { WalCatchUp } from "./wal_catch_up.ts";
