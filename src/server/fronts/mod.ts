/**
 * `--front-threads`: threads that serve client connections. The core (main) thread accepts each connection, and passes
 * its descriptor to such a "front". That runs the usual ClientServer, whose methods (`rpc/relay`) pass calls back
 * through shared-memory ring buffers. Rare events (connections, log lines, statistics) are sent as worker messages.
 *
 * Invariants
 * 1. With `--front-threads 0`, no thread starts. With `auto`, none starts for a few cleartext connections.
 * 2. A front that fails or exits takes the process with it: its connections would otherwise keep their calls open and
 *    their memory reserved forever. One that cannot start has served nothing, and is only discarded.
 * 3. Only the core thread listens, so no other process can join the port, and the limits on connections are exact.
 * 4. A stalled front loses its connections, gets no new ones, and fails the member's health checks. A busy one, or a
 *    pause of the process, does not.
 * 5. Fronts end with their member, whose stop waits only a limited time for them.
 *
 * Read: messages, fronts and front (the core thread's side), supervisor, front_thread, metrics.
 */
export { Fronts } from "./fronts.ts";
export { frontMetrics } from "./metrics.ts";
