/**
 * Writes the audit log to a rotated file, standard output or a pipe.
 *
 * It knows nothing of what the lines say.
 *
 * Invariants
 * 1. No request waits for the audit log. Lines wait for a disk or a reader, in bounded memory.
 * 2. A line that is lost is counted, in the log itself and in a metric; with --audit-strict no line is lost.
 * 3. What the operator does to the file (moving, emptying, removing it) loses at most what is written in the next
 *    second.
 * 4. Lines that any client can cause are sampled, so that a year of them does not fill the files that are kept.
 *
 * Read: limits, time, sampler, trail, file (file_ages), stream, settings, handshakes, metrics.
 * Rotation uses the helpers in
 * observability/log.
 */
export { auditHandshake } from "./handshakes.ts";
export { auditMetrics } from "./metrics.ts";
export { type AuditSettings, openAuditTrail } from "./settings.ts";
export { AuditTrail } from "./trail.ts";
