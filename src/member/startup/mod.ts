/**
 * How a member starts: from an empty or existing data directory, as a founder or a joiner, until it has published its
 * attributes.
 *
 * It knows nothing of flags or discovery.
 *
 * A new member first asks its peers who they are, so that it never founds a cluster that exists, and a wiped disk never
 * returns under its old identity. It starts with an empty database, not an empty file, so etcd can open the directory
 * at any time.
 *
 * Read: bootstrap (force_new_cluster, bootstrap_defragment), incarnation_file, failover_file, opened_data,
 * joining (peer_urls), initial_election, publication.
 *
 * Differences from etcd:
 * - An interrupted first start is repeated at the next start. After such an interruption, a single etcd member never
 *   elects a leader.
 * - `--force-new-cluster` promotes a learner, and refuses a removed member; etcd panics or never elects a leader.
 */

export { bootstrap, type Bootstrapped, encodeAddMember } from "./bootstrap.ts";
export { defragmentAtStart } from "./bootstrap_defragment.ts";
export { FailoverFile } from "./failover_file.ts";
export { IncarnationFile } from "./incarnation_file.ts";
export { advanceElection } from "./initial_election.ts";
export {
  askForVersion,
  type AskingParts,
  beginNewCluster,
  joinExistingCluster,
  JoiningError,
  type JoiningParts,
} from "./joining.ts";
export { PeerUrlComparison, type PeerUrlParts } from "./peer_urls.ts";
export { AttributePublication } from "./publication.ts";
