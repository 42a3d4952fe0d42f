/**
 * Work that involves other members: membership changes, the cluster version, requests between peers and snapshot
 * transfers.
 *
 * It knows nothing of the peer protocol's bytes (peer).
 *
 * `Reconfiguration` checks the quorum again when it proposes, since the previous change may have left too few healthy
 * voters.
 *
 * A snapshot is sent from a checkpoint's file, never from a copy of the state; between Keelson members, as zstd frames.
 * The receiver computes checksums as bytes arrive, and syncs the file before Raft hears of it. It cannot scan the file
 * earlier, because the root page arrives last. `LogHolds` keeps the entries after the snapshot until the receiver has
 * caught up; under steady writes it would otherwise need one snapshot after another.
 *
 * Read: reconfiguration (reconfiguration_checks, learners_limit, promotions), own_membership, versions, peers
 * (proposal_checks, snapshot_context, snapshot_sender, log_holds, snapshot_receiver), peer_client and peer_service
 * (peer_texts, peer_hash, lease_batch, watch_relay, claim_relay, ledger_exchange); assemble.
 *
 * Differences from etcd:
 * - Concurrent membership changes are executed one after another; etcd executes one, and the others time out. If two
 *   conflict, such as two removals of one member, the leader refuses the second. A client that sent it to a follower
 *   gets a timeout.
 * - MemberPromote at a follower, authenticated by certificate, fails at once with `not leader`; etcd times out.
 * - Invalid proposals from peers are rejected, or skipped with a warning if already in the WAL; etcd panics at every
 *   start.
 * - A removed member exits once a peer confirms the removal, or after a minute; etcd exits after a second. This matters
 *   when two members shrink to one: if the remaining member crashes before it learns that the removal is committed, it
 *   needs the removed member's vote.
 */

export { learnersProblem } from "./learners_limit.ts";
export { MemberRemovedError } from "./own_membership.ts";
export { LEASE_KEYS_PER_STEP } from "./peer_service.ts";
export { Peers } from "./peers.ts";
export { Reconfiguration, type ReconfigurationSettle } from "./reconfiguration.ts";
export type { LearnerProgress, ReconfigurationError } from "./reconfiguration_checks.ts";
export { type DowngradeError, shortVersion, Versions } from "./versions.ts";
export { assembleCluster, type ClusterSubsystem } from "./assemble.ts";
export type { ClaimRelay } from "./claim_relay.ts";
export type { WatchChangeOutcome, WatchRelay } from "./watch_relay.ts";
export { PeerClient } from "./peer_client.ts";
export type { LogHold } from "./log_holds.ts";
export type { LedgerExchange } from "./ledger_exchange.ts";
