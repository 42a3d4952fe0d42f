/**
 * Namespaces: key prefixes with limits on bytes, keys and request rate, and with their own share of CPU time and memory.
 *
 * It knows nothing of transports, and takes no part in applying entries: it only observes the MVCC store.
 *
 * Invariants
 * 1. Definitions are ordinary keys. Everything else is derived from the store, on each member, and never stored.
 * 2. The namespaces in effect do not overlap, whatever the reserved prefix contains.
 * 3. Once a namespace's walk is done, its usage equals a recount of the store's rows after every change.
 * 4. A request without permission is neither counted nor refused here.
 *
 * Read: definition, tenant, namespace (children), directory (prefix_table), txn_plan, report, gate, administration.
 */

export { NamespaceAdministration, NamespaceError, type NamespaceProblem } from "./administration.ts";
export { type AdmittedWrite, NamespaceGate, NamespaceRefusal } from "./gate.ts";
export type { Namespace } from "./namespace.ts";
export type { NamespaceReport, TenantReport } from "./report.ts";
export type { NamespaceUsage } from "./tenant.ts";
