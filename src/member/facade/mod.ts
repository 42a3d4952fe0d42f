/**
 * The interface through which services reach the replicated state: reads, proposals, leases, watches and logins, each
 * checked against the caller's permissions.
 *
 * It knows nothing of transports. The MVCC store, the lessor and the watch hub are not exposed.
 *
 * Read: callers (unidentified, guests, jwt_binding), logins (password_queue, verified_passwords), state_access,
 * open_credentials, watch_rights, response_headers, state_reads, result_sizes, state_leases, state_usage, maintenance_writes, plan_check
 * (capacity_forecast), applied_operations, state_facade; assemble.
 */

export type { LoginError } from "./logins.ts";
export type { CredentialEnd, CredentialUse, QueueAccess } from "./open_credentials.ts";
export { StateFacade } from "./state_facade.ts";
export type { ReadError } from "./state_reads.ts";
export type { StateUsage } from "./state_usage.ts";
export { LEASES_PER_STEP } from "./state_leases.ts";
export { assembleFacade, type FacadeSubsystem } from "./assemble.ts";
export { guestConditions } from "./guests.ts";
