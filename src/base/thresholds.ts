/**
 * The thresholds at which operators are warned. The server log, `status`, `doctor` and the console all use these; a
 * test keeps deploy/alerts.yml equal to them.
 */

/** A certificate expires soon if fewer days remain. */
export const CERTIFICATE_WARNING_DAYS = 30;
/** The quota is nearly full from this fraction on. */
export const QUOTA_WARNING_RATIO = 0.8;
/** Below this fraction of the quota the database file stays smaller than the quota, so etcd can take it over. */
export const QUOTA_COMPATIBLE_RATIO = 0.75;
/** A disk with this many times the retained data, besides the WAL, always has space to rewrite the database. */
export const DISK_SIZE_FACTOR = 2.3;
/** etcd's recommendation for the 99th percentile of WAL fsync latency. */
export const FSYNC_WARNING_MS = 10;
/**
 * A value cache above this fraction of the memory limit may not fit, because a member has two value caches while it
 * installs a snapshot.
 */
export const VALUE_CACHE_WARNING_RATIO = 0.5;
/**
 * Unevictable memory is close to its limit from this fraction on: the second copy of the data that a member holds while
 * it installs a snapshot may not fit.
 */
export const MEMORY_WARNING_RATIO = 0.75;

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

/** An archiver with a doubtful retention deletes nothing until it has run this long: more than a weekend. */
export const SHORT_RETENTION_GRACE_MS = 3 * DAY_MS;
/** A member warns of an empty or repeated setting for this long after its start. Then only `doctor` shows it. */
export const TEMPLATE_WARNING_MS = 3 * DAY_MS;

/** Whether a backup's retention is implausibly short, such as `1m` that was meant as a month. */
export function isRetentionShort(retentionMs: number): boolean {
  return retentionMs < HOUR_MS;
}

/** Whole days until `endMs`; negative once it has passed. */
export function daysUntil(endMs: number, nowMs: number): number {
  return Math.floor((endMs - nowMs) / DAY_MS);
}
