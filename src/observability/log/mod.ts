/**
 * The log of the process, in etcd's shape: one JSON object a line, or something readable on a terminal.
 *
 * Knows nothing of who writes to it; everything below `cli` sees only `io/log`.
 *
 * Invariants
 * 1. Keys, their order and the form of `ts` are zap's as etcd sets it: tools read them.
 * 2. A server's log never waits for a reader, and waits for a disk only when the process exits. A line is written
 *    before the call returns, queued, or counted as dropped.
 * 3. No message fills the log: see `Sampler`.
 *
 * Read in this order: encode, time_zone, format, sampler, rotation, backups, tidy_backups, log_file, backlog, output,
 * logger.
 *
 * Differences from etcd:
 * - A stalled log reader or disk loses lines beyond 1 MiB; in etcd it blocks requests.
 */

export { newBackupPath, tidyBackups } from "./backups.ts";
export { JOURNAL, openLog, type ProcessLogger } from "./logger.ts";
export { parseRotation, type Rotation } from "./rotation.ts";
