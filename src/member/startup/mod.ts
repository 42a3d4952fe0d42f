/**
 * How a member starts: from an empty or existing data directory, as a founder or a joiner, until it has published its
 * attributes.
 *
 * It knows nothing of flags or discovery.
 *
 * Read: bootstrap (force_new_cluster, bootstrap_defragment), history_file, opened_data, joining (peer_urls), initial_election, publication.
 */

export { bootstrap, type Bootstrapped, encodeAddMember } from "./bootstrap.ts";
export { defragmentAtStart } from "./bootstrap_defragment.ts";
export { HistoryFile } from "./history_file.ts";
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
export { Publication } from "./publication.ts";
