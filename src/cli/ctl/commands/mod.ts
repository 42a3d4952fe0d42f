/**
 * The commands of etcdctl with their flags: names and defaults are etcdctl's. What a command does is loaded when it is
 * called, since each millisecond counts where a script calls `get` a thousand times.
 */

export { ACCESS_COMMANDS } from "./access.ts";
export { CLUSTER_COMMANDS, DEFRAG, SNAPSHOT_SAVE } from "./cluster.ts";
export { BROWSE_COMMANDS, KEY_COMMANDS } from "./keys.ts";
export { BENCH, UTILITY_COMMANDS } from "./utility.ts";
