/**
 * Work that involves other members: membership changes, the cluster version, requests between peers and snapshot
 * transfers.
 *
 * It knows nothing of the peer protocol's bytes (peer).
 *
 * Read: reconfiguration (reconfiguration_checks, learners_limit, promotions), own_membership, versions, peers
 * (proposal_checks, snapshot_sender, log_holds, snapshot_receiver), peer_client and peer_service (peer_texts, peer_hash); assemble.
 */

export { learnersProblem } from "./learners_limit.ts";
export type { LogHold } from "./log_holds.ts";
export { MemberRemovedError } from "./own_membership.ts";
export { LEASE_KEYS_PER_STEP } from "./peer_service.ts";
export { Peers } from "./peers.ts";
export { Reconfiguration, type ReconfigurationSettle } from "./reconfiguration.ts";
export type { LearnerProgress, ReconfigurationError } from "./reconfiguration_checks.ts";
export { type DowngradeError, type DowngradeSettle, shortVersion, Versions } from "./versions.ts";
export { assembleCluster, type ClusterSubsystem } from "./assemble.ts";
export { PeerClient } from "./peer_client.ts";
