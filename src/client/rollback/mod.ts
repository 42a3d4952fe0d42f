/**
 * Makes the keys of a prefix equal to an earlier state, in a running cluster: the engine of `keelson rollback`, `import`,
 * and the console's rollback, Undo and Restore. It needs only etcd's RPCs, so it works against etcd and in browsers.
 *
 *     const plan = await planRollback(client, historySource(client, prefix, revision), { prefix });
 *     const { obstacles, doubts } = await checkPlan(client, plan);
 *     const outcome = await applyPlan(client, plan);
 *
 * Knows nothing of files, backups, flags or screens.
 *
 * Invariants
 * 1. Planning and checking change no key. Planning reads the whole source, and spools both states of every change, so
 *    nothing after it needs the source or the cluster's history.
 * 2. A key is written only if it is as it was at the plan's base revision. Every other key of the plan is reported.
 * 3. The spool records a change as sent before it is sent, so continuing never revives a key that was deleted since.
 * 4. Deletes and shrinking updates finish before anything grows, so a namespace at its quota can be rolled back.
 * 5. Every plan passes the lease rule (`leases.ts`).
 *
 * Read: source, difference, leases, spool, plan, obstacles, writer, apply, replan.
 */

export { type ApplyOptions, applyPlan } from "./apply.ts";
export { type Change, copyOf, isManaged, type Kind, kindOf } from "./difference.ts";
export { RollbackError, type RollbackErrorKind } from "./error.ts";
export { type LeasePolicy, SKIP_LEASED, type Skipped } from "./leases.ts";
export { type Moment, momentAt } from "./moment.ts";
export { keyCountText, planNotes } from "./notes.ts";
export { checkPlan, type Findings } from "./obstacles.ts";
export { type Plan, planCreation, type PlanOptions, planRollback, type Summary } from "./plan.ts";
export { type Deletions, type EarlierPlan, planOverwrite, planRest, planUndo, type ReplanOptions } from "./replan.ts";
export type { Cluster } from "./requests.ts";
export { currentHeader, currentRevision, historySource, type Source, type Stored } from "./source.ts";
export type { Spool } from "./spool.ts";
export { readTenants, type Tenants } from "./tenants.ts";
export type { Conflict, Outcome } from "./writer.ts";
