/** Limits shared by several parts of a member. */

/** The pause before a leader resends a snapshot whose transfer keeps failing. */
export const SNAPSHOT_RETRY_MS = 5000;

/**
 * The relative error that size estimates may have. It also serves as hysteresis: a `Level` ends only once the usage is
 * this fraction away from the level's threshold.
 */
export const MARGIN = 0.05;
/** The share of a limit that is kept as headroom for writes that arrive before the member has reacted. */
export const SLACK = 0.1;
/**
 * Keeps compactions and rewrites from being too small to pay off. An automatic compaction frees this fraction of the
 * space allowed for history, which is the usage that triggers it (`triggerOf`) minus the size of the live keys. Near
 * the limit of the quota or the disk, a rewrite must free at least half this fraction of the bytes that it writes.
 */
export const BATCH_SHARE = 1 / 8;
