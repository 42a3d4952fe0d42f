/**
 * The interface through which services reach the replicated state: reads, proposals, leases, watches and logins, each
 * checked against the caller's permissions.
 *
 * It knows nothing of transports. The MVCC store, the lessor and the watch hub are not exposed.
 *
 * Read: callers, logins (verified_passwords), state_access, watch_rights, response_headers, state_reads,
 * state_leases (lease_duties), state_usage, applied_operations, revision_times, inspection/, namespaces/, state_facade; assemble.
 */

export { ANYBODY, type Caller, type Proof, shownToken } from "./callers.ts";
export {
  type FolderItem,
  type FolderPage,
  InspectionError,
  type KeyChange,
  type KeyChanges,
  type KeyHead,
  type SearchProgress,
  type SpaceProgress,
  type SpaceUse,
} from "./inspection/mod.ts";
export type { RenewalSettle } from "./lease_duties.ts";
export type { LoginError, LoginResult } from "./logins.ts";
export {
  type AdmittedWrite,
  type Namespace,
  NamespaceError,
  type NamespaceProblem,
  NamespaceRefusal,
  type NamespaceReport,
  type NamespaceUsage,
  type TenantReport,
} from "./namespaces/mod.ts";
export { newestRevisionTime, type RevisionTime } from "./revision_times.ts";
export { StateFacade } from "./state_facade.ts";
export type { ReadError } from "./state_reads.ts";
export type { StateUsage } from "./state_usage.ts";
export { LEASES_PER_STEP } from "./state_leases.ts";
export { assembleFacade, type FacadeSubsystem } from "./assemble.ts";
