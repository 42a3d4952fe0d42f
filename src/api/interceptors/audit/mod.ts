/**
 * The audit log's lines: who has changed what, and who was refused what.
 *
 * It knows nothing of files: a line is handed to io/audit. While there is no audit log nothing of this exists in the way of a
 * call.
 *
 * Invariants
 * 1. A call is written down once, however many requests it makes inside this member (Lock, Election, keelson.v1).
 * 2. Only what a method's `audit` names of a request is written: no value, password or token.
 * 3. A line has a limit, whatever the client has sent.
 *
 * Read: subject, record, calls.
 */
export { withAudit } from "./calls.ts";
export { AUDIT_NAME_SIZE_MAX } from "./subject.ts";
