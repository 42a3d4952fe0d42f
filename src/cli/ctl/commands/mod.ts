/**
 * Declares etcdctl's commands and flags, with etcdctl's names and defaults. Each implementation is imported when it
 * runs, because startup time matters to a script that calls `get` a thousand times.
 */

export { ACCESS_COMMANDS } from "./access.ts";
export { CLUSTER_COMMANDS, DEFRAG, SNAPSHOT_SAVE } from "./cluster.ts";
export { BROWSE_COMMANDS, KEY_COMMANDS } from "./keys.ts";
export { BENCH, UTILITY_COMMANDS } from "./utility.ts";
