/**
 * Namespaces: key prefixes with limits, and with their own share of CPU time, memory and the cluster's quota. A tenant
 * is the unit that limits apply to: a namespace or, with `each`, one of its subfolders (a child).
 *
 * It knows nothing of transports, and takes no part in applying entries: it only observes the MVCC store.
 *
 * Invariants
 * 1. Definitions are ordinary keys. Everything else is derived from the store, on each member, and never stored.
 * 2. The namespaces in effect do not overlap, whatever the reserved prefix contains.
 * 3. Once a namespace's walk over the existing rows is done, its usage equals a recount of the store's rows after every
 *    change.
 * 4. A request without permission is neither counted nor refused here.
 * 5. A tenant never raises NOSPACE: before that, its puts are refused for exceeding its share of the quota
 *    (`shares.ts`), and a delete adds no usage.
 *
 * Root can still limit or roll back a tenant under NOSPACE: `MaintenanceWrites` clears the alarm and raises it again
 * around one transaction.
 *
 * Known limits: after a start, usage is too low until the walk is done. A start or a received snapshot resets the
 * counts of leases and watchers.
 *
 * Read: definition, tenant, namespace (children), directory (prefix_table, ranges), shares (growth_rate,
 * compaction_pace), grantors, lease_owners, gate (permissions, txn_plan, refusal, tenant_watchers), forecast, report,
 * administration (warnings).
 */

export { type Changed, NamespaceAdministration, NamespaceError, type NamespaceProblem } from "./administration.ts";
export { chargedSizeOf, type KeyedLoad, NO_LOAD, putCountOf, scopesOf, storedSizeOf, sumOf } from "./forecast.ts";
export { type AdmittedWrite, type Measures, NamespaceGate } from "./gate.ts";
export { TenantWatchers } from "./tenant_watchers.ts";
export type { Namespace } from "./namespace.ts";
export { NamespaceRefusal } from "./refusal.ts";
export type { NamespaceReport, TenantReport } from "./report.ts";
export type { Tenant } from "./tenant.ts";
export { isDefinitionKey } from "./txn_plan.ts";
export type { TxnPlan } from "./txn_plan.ts";
