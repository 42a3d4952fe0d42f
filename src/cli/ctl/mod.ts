/**
 * Commands that talk to running members: etcdctl's, with its flags, variables, texts and exit codes.
 *
 * Knows nothing of what is in a database. The client is `src/client`, over gRPC.
 *
 * Invariants
 * 1. What a command needs is loaded when it is called: `get` of a key takes no longer than etcdctl's.
 * 2. A file appears under its name only complete, compared with its digest, and durable.
 *
 * Read in this order: key_flags, commands/; numbers, input, words; keys, browse, txn, watch, leases, locks, members, endpoints,
 * maintenance, access, defrag, snapshot_save, mirror; latencies, load, check, bench; namespace/.
 *
 * Output: password prompts go to standard error, an invalid `ETCDCTL_*` value draws a warning, and an unknown flag
 * prints similar ones. On a terminal, control characters are escaped; `keelson`, but not `etcdctl`, also indents JSON
 * and dumps binary values in hex.
 */

export {
  ACCESS_COMMANDS,
  BENCH,
  BROWSE_COMMANDS,
  CLUSTER_COMMANDS,
  DEFRAG,
  KEY_COMMANDS,
  SNAPSHOT_SAVE,
  UTILITY_COMMANDS,
} from "./commands/mod.ts";
export { NAMESPACE } from "./namespace/mod.ts";
