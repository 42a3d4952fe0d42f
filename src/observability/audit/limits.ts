/** Retry intervals of the audit log. */

/** The pause before a failed write is retried. */
export const AUDIT_RETRY_MS = 1000;
/** The pause before a write to a full pipe is retried. */
export const AUDIT_PIPE_RETRY_MS = 10;
