/**
 * The server process: `server` is the composition root, where disk, network, member, services and listeners are
 * connected.
 *
 * It knows nothing of requests or data. A failure before the member serves is one line with a remedy, and a non-zero
 * exit code: 2 where Go's flag package would give it, 1 otherwise.
 *
 * Read: command, container, data_directory, serve (start_fields), server (initial_cluster, join/, autopilot/,
 * moved_member, peer_port, networks, unsafe_disk, security, access, authentication/, descriptors, client_port,
 * thread_counts, fronts/, stages/, backup/, conditions, operations, process_vars, console_page), signals, ready, banner,
 * version. The gRPC proxy and the TCP gateway, which run as processes of their own, are in proxy/.
 */

export { usersFileMetrics } from "./authentication/mod.ts";
export { autopilotMetrics } from "./autopilot/mod.ts";
export { run } from "./command.ts";
export { consoleFiles } from "./console_page.ts";
export { connectionsFor } from "./descriptors.ts";
export { autoFrontMetric } from "./thread_counts.ts";
export { frontMetrics } from "./fronts/mod.ts";
export { processVars } from "./process_vars.ts";
export { tellReady } from "./ready.ts";
export { ownCertificate } from "./security.ts";
export { type RunningServer, runUntilEnd } from "./signals.ts";
export { stageMetric } from "./stages/mod.ts";
export { versionText } from "./version.ts";
