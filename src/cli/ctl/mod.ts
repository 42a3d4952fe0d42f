/**
 * Commands that talk to running members: etcdctl's, with its flags, variables, texts and exit codes.
 *
 * Knows nothing of what is in a database. The client is `src/client`, over gRPC.
 *
 * Invariants
 * 1. A command's code is imported only when it runs, so that `get` is as fast as etcdctl's.
 * 2. A snapshot file gets its final name only when it is complete, verified against its digest, and durable.
 *
 * Read in this order: key_flags, commands/; numbers, input, words; keys, browse, prefix_changes, child/,
 * txn, watch, leases, locks, member_names, members,
 * endpoints, maintenance, access, defrag, snapshot_save, mirror; latencies, load, check, bench; namespace/.
 *
 * Output: password prompts go to standard error, an invalid `ETCDCTL_*` value draws a warning, and an unknown flag
 * prints similar ones. On a terminal, control characters are escaped; `keelson`, but not `etcdctl`, also indents JSON
 * and dumps binary values in hex.
 */

export { ACCESS_COMMANDS } from "./commands/access.ts";
export { CLUSTER_COMMANDS, DEFRAG, SNAPSHOT_SAVE } from "./commands/cluster.ts";
export { BROWSE_COMMANDS, KEY_COMMANDS } from "./commands/keys.ts";
export { BENCH, UTILITY_COMMANDS } from "./commands/utility.ts";
export { NAMESPACE } from "./namespace/mod.ts";
