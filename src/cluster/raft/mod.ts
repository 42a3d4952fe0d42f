/**
 * Consensus as a pure state machine. Its inputs are `tick`, `step` and `propose`; it hands out all work as one `Ready`
 * value. It knows nothing of disks, sockets, clocks, randomness or of what the entries mean.
 *
 * Invariants
 * 1. Indexes grow by one; an entry, once committed, never changes.
 * 2. Nothing counts as acknowledged by this member (its own vote and its own appends included) before the append that
 *    carries it was reported durable.
 * 3. Only entries of the leader's own term commit by counting acknowledgements.
 * 4. Entries are handed out for application in order, once, and only when committed. With
 *    `appliesBeforeDurable` they need not be durable here, because they are durable on a quorum.
 * 5. A term has at most one leader; its log holds everything that was committed before.
 * 6. Time and randomness are inputs: the same inputs give the same outputs.
 * 7. At most one membership change lies beyond the commit index, and a member campaigns only once it has applied the
 *    others. Its configuration is then at most one change behind its log.
 *
 * Differences from etcd's Raft
 * - A membership change in the log commits the earlier ones, whatever commit index was stored or received.
 * - A configuration that arrives with a snapshot takes effect when the snapshot is installed.
 * - A single voter serves reads only after the first commit of its term, and only if it is the leader.
 * - A snapshot that does not list its receiver is not sent.
 * - A removed member votes for the last voter even if its own log is longer.
 * - A request for votes leaves only after the candidate's own vote is durable.
 * - With `usesReceipts`, a follower rejects appends and reports their receipt without waiting for its disk.
 * - Consecutive proposals of a follower share a message.
 * - A follower may fence a proposal with its term. Only the leader of that term appends it, and no member passes it on.
 *   The fence also has an epoch, by which the follower can void its earlier proposals within the term.
 * - A leader sends entries that have left memory from the WAL (`OlderLog`) instead of a snapshot.
 *
 * Absent: storage (the driver keeps it and reports when entries are durable), retries (heartbeats find out that a
 * message was lost), knowledge of which members are reachable, and decisions on who should be a member.
 *
 * Read: types, entry, outcome; options, raft; state with log, storage_progress, apply_progress and tracker/ (quorum/);
 * dispatch with terms, then the families: ticks, election, roles, proposal, sending, replication, following,
 * receipts, read_index with read_queue, transfer, configuration with conf_change/, storage_messages; older_log; last
 * ready.
 */
export * from "./types.ts";
export { decodeConfChange } from "./conf_change/mod.ts";
export { RaftLog } from "./log.ts";
export type { OlderLog } from "./older_log.ts";
export type { RaftOptions } from "./options.ts";
export type { StepOutcome } from "./outcome.ts";
export { fenceOf } from "./proposal.ts";
export { Raft } from "./raft.ts";
export { isVoteRequest } from "./terms.ts";
export { ProgressState, type ProgressTracker } from "./tracker/mod.ts";
export { RAFT_READS_MAX } from "./read_queue.ts";
