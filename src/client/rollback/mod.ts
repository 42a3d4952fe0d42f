/**
 * Makes the keys of a prefix equal to an earlier state, in a running cluster: the engine of `keelson rollback`, `import`
 * and the console's rollback. It uses etcd's KV and Lease RPCs, so it works against etcd and in browsers.
 *
 *     const plan = await planRollback(client, historySource(client, prefix, revision), { prefix });
 *     const outcome = await applyPlan(client, plan);
 *
 * Knows nothing of files, backups, flags or screens.
 *
 * Invariants
 * 1. Planning writes nothing, and reads the whole source: a damaged source is detected before the first write.
 * 2. A key is written only if it is as it was at the plan's base revision. Every other key of the plan is reported.
 * 3. Applying a plan twice equals applying it once, so a retry or a continuation needs no saved state.
 * 4. Deletes and shrinking updates finish before anything grows, so a namespace at its quota can be rolled back.
 * 5. Memory does not grow with the prefix.
 *
 * Read in this order: error, requests, source, moment, difference, leases, plan, notes, writer, apply.
 */

export { type ApplyOptions, applyPlan } from "./apply.ts";
export { type Change, isManaged, type Kind, kindOf } from "./difference.ts";
export { RollbackError, type RollbackErrorKind } from "./error.ts";
export type { ExpiredLeases } from "./leases.ts";
export { type Moment, momentAt } from "./moment.ts";
export { keyCountText, planNotes } from "./notes.ts";
export { copyOf, type Plan, type PlanOptions, planRollback, type Summary } from "./plan.ts";
export type { Cluster } from "./requests.ts";
export { currentRevision, historySource, type Source, type Stored } from "./source.ts";
export type { Conflict, Outcome } from "./writer.ts";
export { readTenants } from "./tenants.ts";
