/**
 * `--front-threads`: threads that own the client port. Each such "front" runs the usual ClientServer, whose methods
 * (`rpc/relay`) pass calls to the core (main) thread through shared-memory ring buffers. Rare events (start, stop, log
 * lines, statistics) are sent as worker messages.
 *
 * Invariants
 * 1. With `--front-threads 0`, no thread starts.
 * 2. A front that fails or exits takes the process with it: its connections would otherwise keep their calls open and
 *    their memory reserved forever.
 * 3. Fronts share their ports with each other, but do not join a port that another process listens on.
 * 4. A stalled front fails the member's health checks. A busy one, or a pause of the process, does not.
 * 5. Fronts end with their member, whose stop waits only a limited time for them. If one stays stalled, the
 *    process exits instead of starting another member.
 *
 * Read: messages, fronts (the core thread's side), supervisor, front_thread, ports, metrics.
 *
 * The core thread keeps a tenth to two thirds of the work, which limits the gain however many fronts there are. Another
 * front helps once `rate(keelson_front_cpu_seconds_total[1m])` exceeds 0.7 for each, if a core is free.
 */
export { Fronts } from "./fronts.ts";
export { frontMetrics } from "./metrics.ts";
