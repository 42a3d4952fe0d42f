/**
 * Produces the lines of the audit log: one for each write, each refused call and each read of chosen keys.
 *
 * It knows nothing of files: it passes each line to io/audit. Without an audit log, this interceptor is not installed.
 *
 * Invariants
 * 1. A call is recorded once, however many requests it makes inside this member (Lock, Election, keelson.v1).
 *    A stream also gets a line for each watcher that is chosen or refused.
 * 2. Only the request fields that a method's `audit` selects are written, never a value, password or token.
 * 3. The size of a line is limited, whatever the client has sent.
 *
 * Read: chosen_reads, subject, record, calls, own_changes.
 */
export { withAudit } from "./calls.ts";
export { chosenReads } from "./chosen_reads.ts";
export { auditOwnChanges } from "./own_changes.ts";
export { AUDIT_NAME_SIZE_MAX } from "./subject.ts";
