/**
 * Wrappers around every Method: metadata and permission checks, rate limits, the audit log, slow-request tracking.
 *
 * They know nothing of what a particular service does.
 *
 * Read: access_checks, metadata_checks (open_streams), credential_ends, client_limits (guest_limits, charged_calls),
 * load_counting, audit/, read_only, slow_calls, stream_spans.
 */

export { withAccessChecks } from "./access_checks.ts";
export { AUDIT_NAME_SIZE_MAX, auditOwnChanges, chosenReads, withAudit } from "./audit/mod.ts";
export { withClientLimits } from "./client_limits.ts";
export { withCredentialEnds } from "./credential_ends.ts";
export { withLoadCounting } from "./load_counting.ts";
export { withMetadataChecks } from "./metadata_checks.ts";
export { withoutChanges } from "./read_only.ts";
export { withSlowCallWarning } from "./slow_calls.ts";
export { withStreamSpans } from "./stream_spans.ts";
