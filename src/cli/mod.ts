/**
 * The command line: dispatch to the server or to one of the tools, and the tools themselves.
 *
 * It knows nothing of how a member is assembled (server) or configured (config).
 *
 * Invariants
 * 1. A command loads only its own code: tables name commands, and their implementations are imported when they run.
 *
 * Read: run, tool_root, tools, run_tool; ctl/ (etcdctl's commands, with snapshot_file); utl/, recover/ and backup/ (tools
 * that work on files); health/ and overview/ (status, doctor); proxy/; playground/ (dev, demo); trust/ (secret, cert);
 * completion/.
 */

export { run } from "./run.ts";

/** The table of all commands, for the generated reference. Imported on demand, since `get` must not load it. */
export const loadTools = (): Promise<typeof import("./tools.ts")> => import("./tools.ts");
export { handleProcessSignals } from "./process_signals.ts";
