/**
 * Produces the lines of the audit log: one for each write and for each refused call.
 *
 * It knows nothing of files: it passes each line to io/audit. Without an audit log, this interceptor is not installed.
 *
 * Invariants
 * 1. A call is recorded once, however many requests it makes inside this member (Lock, Election, keelson.v1).
 * 2. Only the request fields that a method's `audit` selects are written, never a value, password or token.
 * 3. The size of a line is limited, whatever the client has sent.
 *
 * Read: subject, record, calls.
 */
export { withAudit } from "./calls.ts";
export { AUDIT_NAME_SIZE_MAX } from "./subject.ts";
