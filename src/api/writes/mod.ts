/**
 * The path of a write from its handler to the WAL: it is prepared (checked against quotas and limits, with what it
 * needs reserved), and then proposed.
 *
 * It knows nothing of particular requests. A service describes each kind by a `Write`.
 *
 * Invariants
 * 1. A request that waits for space or memory holds only its bytes, which its transport counts in the memory budget.
 * 2. Nothing yields between preparation and proposal, so the checks of the next write see this one as in flight.
 * 3. What a `PreparedWrite` holds is released once: its claim on its tenants' limits when the proposal settles, and the
 *    memory for its result with the response.
 *
 * Read: demand, prepare (long_requests), prepared_write, proposal.
 */
export { type PrepareListener, prepareWrite } from "./prepare.ts";
export type { Demand, Write, WriteContext } from "./demand.ts";
export { replicate, responseOf, resultOf } from "./proposal.ts";
