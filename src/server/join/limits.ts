/** Limits shared by several files of this folder. */

/** The pause between attempts to join or to be promoted, and how long a join retries transient errors. */
export const JOIN_RETRY_MS = 500;
export const JOIN_PATIENCE_MS = 30_000;
