/**
 * Which member leads, whether this one may act as leader, and leadership transfers: on request, at shutdown, and when
 * the disk stalls.
 *
 * It knows nothing of elections themselves (raft).
 *
 * - Followers can elect a successor early, so a leader acknowledges a lease renewal only within half an election
 *   timeout of a confirmation by a quorum (`Leadership.isConfirmed`).
 * - When the leader's address refuses connections, followers shorten the election timeout (`Raft.reportGone`).
 * - When this member chooses a successor, it prefers a voter with enough free disk space and memory.
 * - A stalled disk does not stop heartbeats, so `DiskHandOver` transfers the leadership.
 *
 * Read: leadership (election_log), leader_transfer, disk_hand_over; assemble.
 */

export type { TransferError, TransferSettle } from "./leader_transfer.ts";
export { Leadership } from "./leadership.ts";
export { assembleLeadership, type LeadershipSubsystem } from "./assemble.ts";
