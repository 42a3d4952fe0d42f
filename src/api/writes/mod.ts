/**
 * The path of a write from its handler to the WAL: it is admitted, and then proposed.
 *
 * It knows nothing of particular requests. A service describes each kind by a `Write`.
 *
 * Invariants
 * 1. A request that waits for admission holds only its bytes, which its transport counts in the memory budget.
 * 2. Nothing yields between admission and proposal, so the next admission sees this write as in flight.
 * 3. What an `Admission` holds is released once: its claim on its tenants' limits when the proposal settles, and the
 *    memory for its result with the response.
 *
 * Read: demand, admit (long_requests), admission, proposal.
 */
export { type AdmissionListener, admit } from "./admit.ts";
export type { Demand, Write, WriteContext } from "./demand.ts";
export { replicate, responseOf, resultOf } from "./proposal.ts";
