/**
 * Replication joins Raft to the WAL and to the peers. It takes a proposal from its arrival to its commit, proposes it
 * again if it was lost, and decides when the applied state may be saved. docs/internals/raft-extensions.md numbers its
 * rules.
 *
 * It knows nothing of users, tenants, space or what entries mean, and has no timers. The member calls `Driver.takeTurn`
 * in each turn of its loop, gives it what parts.ts lists, and extends `Sender` with the meaning of its proposals.
 *
 *     Sender -> Proposer -> Raft <- RaftMessages <- Inbox <- peers
 *                            |
 *                            +-- messages ----------> RaftMessages -> peers
 *                            +-- entries, snapshot -> LogWriter -> WAL, then the messages that waited for it
 *                            +-- committed entries -> CommittedEntries -> the member -> Sender, LogMemory
 *
 * Invariants
 * 1. One WAL write is in flight. Whatever arrives meanwhile goes into the next ones.
 * 2. A message that promises durability (an acknowledgement, a vote, a vote request) is sent after its WAL write. All
 *    other messages are sent at once, so that heartbeats and reads do not wait for the disk.
 * 3. Committed entries are applied without waiting for this member's WAL, except for a membership change. That waits
 *    until its commit index is durable, and later entries wait behind it. A restart could otherwise forget the change,
 *    and the member would ask removed members for their votes. No saved state is ahead of the WAL: a checkpoint needs a
 *    `Durable`, which only `LogWriter` issues.
 * 4. A power failure at any moment leaves a WAL on which the member can start.
 * 5. A proposal is made again only if its earlier attempt is known to have had no effect, so none is applied twice.
 * 6. An entry leaves memory only once it is applied and durable.
 * 7. A membership change enters the WAL only behind a commit index that covers the earlier changes.
 *
 * restart.ts lists how the disk differs from etcd's after a crash, and why Raft is still safe.
 *
 * The commit index is written with the next append, after an idle tick, or at once for a membership change. A follower
 * acknowledges the same log index at most once per tick, and heartbeats once per turn.
 *
 * Absent: applying entries, the database, reads, timeouts of callers, and how messages travel.
 *
 * Read: parts, driver; the way to the WAL: inbox, raft_messages, append_queue, log_writer (pieces), restart; the way to the
 * state: committed_entries, log_memory; the way of a proposal: stages, sender (attempts, barrier), proposer
 * (leaderless_queue).
 */
export type { ApplicableEntries } from "./committed_entries.ts";
export { Driver } from "./driver.ts";
export { Inbox } from "./inbox.ts";
export { FORWARDED_HELD_MS_MAX } from "./leaderless_queue.ts";
export { type Certify, type Durable, StateReplaced } from "./log_writer.ts";
export type { DriverParts } from "./parts.ts";
export { RAFT_EXTENSIONS, restartCommit, supersedeUncommitted } from "./restart.ts";
export { Sender } from "./sender.ts";
export type { LeaderLink, StagedProposal } from "./stages.ts";
