/**
 * The command line: dispatch to the server or to one of the tools, and the tools themselves.
 *
 * It knows nothing of how a member is assembled (server) or configured (config).
 *
 * Invariants
 * 1. A command loads only its own code: tables name commands, and their implementations are imported when they run.
 *
 * Read: limits, run, raw_arguments, process_signals, orphan, tool_root, tools, expected_failures, run_tool; ctl/
 * (etcdctl's commands, with snapshot_file); utl/, recover/ and backup/ (tools that work on files, with file_progress);
 * rollback/ (with target); health/ and overview/ (status, doctor); proxy/; playground/ (dev, demo); trust/ (secret,
 * cert); proto/ (with output_files); console/; pod/; completion/.
 *
 * Differences from etcd:
 * - Unreachable endpoints fail at once where waiting cannot help, such as an unknown host or rejected certificate.
 *   `snapshot save`, `watch` and `status` give up after `--dial-timeout`, or else `--command-timeout`; etcdctl's
 *   `snapshot save` and `watch` retry forever. A missing leader is reported after 3 s as `no leader`, instead of
 *   `context deadline exceeded`.
 * - Paths, names and passwords must be UTF-8. Binary keys and values work as arguments only on Linux, and not through
 *   npm.
 */

export { run } from "./run.ts";

/** The table of all commands, for the generated reference. Imported on demand, since `get` must not load it. */
export const loadTools = (): Promise<typeof import("./tools.ts")> => import("./tools.ts");
export { handleProcessSignals, handleServerSignals } from "./process_signals.ts";
