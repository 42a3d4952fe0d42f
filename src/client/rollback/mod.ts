/**
 * Makes the keys of a prefix equal to an earlier state, in a running cluster: the engine of `keelson rollback`,
 * `import`, and the console's rollback, Undo and Restore. It writes with etcd's RPCs, so it works against etcd and in
 * browsers.
 *
 *     const plan = await planRollback(client, historySource(client, prefix, revision), { prefix });
 *     const { obstacles, doubts } = await checkPlan(client, plan);
 *     const outcome = await applyPlan(client, plan);
 *
 * Knows nothing of files, backups, flags, screens, or the server's limits. Its caller supplies the spool (the storage
 * for a plan's changes) and the clock, and it uses no randomness, so the simulation runs it.
 *
 * Invariants
 * 1. Planning and checking change no key. Planning reads the whole source, and stores the old and the new state of
 *    every changed key, so nothing after it needs the source or the cluster's history.
 * 2. A key is written only if it is as it was at the plan's base revision. Every other key of the plan is reported.
 * 3. The spool records a change as sent before it is sent, so resuming an interrupted plan never revives a key that was
 *    deleted since.
 * 4. A key is deleted only after all puts, or with the puts that a tenant's quota would otherwise refuse (`apply.ts`).
 * 5. Every write passes the lease rule (`client/conditional_write.ts`).
 *
 * The plan is a merge of two sorted streams, the present and the wanted state. Its transactions compare mod revisions.
 * The server's `PlanCheck` judges the plan's totals, and asks about capacity only through `forecastCapacity`.
 *
 * Read: error, requests, source, moment, difference, divergence, leases, spool, plan, notes, layout, tenants,
 * prefix_check, check, writer, apply, replan, meanwhile.
 */

export { type ApplyOptions, applyPlan } from "./apply.ts";
export { type Change, copyOf, isManaged, type Kind, kindOf } from "./difference.ts";
export { compareWithPast } from "./divergence.ts";
export { RollbackError, type RollbackErrorKind } from "./error.ts";
export { type LeasePolicy, SKIP_LEASED } from "../mod.ts";
export type { Skipped } from "./leases.ts";
export { changedBesides, deletionsInHistory } from "./meanwhile.ts";
export { type Moment, momentAt } from "./moment.ts";
export { keyCountText, planNotes } from "./notes.ts";
export { checkPlan, type Findings, type PrefixOrigin } from "./check.ts";
export { PrefixCheck } from "./prefix_check.ts";
export { type Plan, planCreation, type PlanOptions, planRollback, type Summary } from "./plan.ts";
export { type Deletions, type EarlierPlan, planOverwrite, planRest, planUndo, type ReplanOptions } from "./replan.ts";
export { type Cluster, ifOffered, isOverQuota, withRetries } from "./requests.ts";
export { currentHeader, currentRevision, historySource, type Source, type Stored } from "./source.ts";
export type { Spool } from "./spool.ts";
export { readTenants, type Tenants } from "./tenants.ts";
export type { Conflict, Outcome } from "./writer.ts";
