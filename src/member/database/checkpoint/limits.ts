/** Limits shared by several files of this folder. */

/**
 * A checkpoint is made when `--snapshot-count` entries have been applied since the last one, and the log has grown by so
 * many bytes or so much time has passed ...
 */
export const CHECKPOINT_LOG_SIZE = 16 << 20;
export const CHECKPOINT_INTERVAL_MS = 30_000;
/**
 * ... and whatever the number of entries, when the log has grown by so many bytes. That limits the WAL that a restart reads,
 * and the values that must stay in memory because the database file lacks them.
 */
export const CHECKPOINT_LOG_SIZE_MAX = 32 << 20;
