/**
 * Chooses the connection for each call. `Connection` records facts, `decide` turns them into actions by the tables in
 * decide.ts, and `Endpoints` executes those. Knows nothing of messages or handles.
 *
 * Invariants
 * 1. Writes are sent in the order of their calls, also after a wait or a retry (`WriteOrder`).
 * 2. An idle client sends no probe while its member sends heartbeats. etcd sends none, so there an idle watch causes
 *    probes.
 * 3. A call that the member could serve or refuse at once is never delayed, with one exception. A write that reaches a
 *    silent member can neither complete nor be repeated, so it may wait for one probe on a quiet connection that gets
 *    no heartbeats. Reads wait with it, so that the program sees the same order as without the probe.
 * 4. Whatever its options, a write goes to a member that is suspected of silence only if no other is found in the time
 *    of two elections. A web page with one URL cannot choose its connection, and is exempt.
 * 5. If `fetch` may resend a write, the write also waits for a recent prefix for its idempotency key (`KeyPrefix`).
 *
 * Read in this order: facts, decide, row, call_rows, connection_rows, patience, probe, hedged_call, connection,
 * write_order, attempt, endpoints; key_prefix.
 */

export { ABANDONED } from "./connection.ts";
export { Endpoints } from "./endpoints.ts";
export { type Need, SUSPICION_MS } from "./facts.ts";
export { KeyPrefix } from "./key_prefix.ts";
export { checkReadiness, probe } from "./probe.ts";
export { type Turn, WriteOrder } from "./write_order.ts";
