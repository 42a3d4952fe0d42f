/**
 * `keelson backup`: continuous backup of etcd or Keelson, and restores from it. The same archiver runs as a command
 * next to any member, and as a child process of a member (`--backup-to`; its other end is server/backup).
 *
 * Invariants
 * 1. The archiver never changes a member's data. It keeps WAL segments and a copy of the database on the member's disk,
 *    but only while that leaves a reserve of free space.
 * 2. A restored directory or file appears complete and durable, or not at all.
 *
 * Read: commands, context_backup; objects, member_source, parent, keeper, records, run, adopt; patient_objects,
 * clusters, list, restore, verify.
 */

export { ARCHIVE_FLAGS, BACKUP, LAST_READABLE, TARGET_FLAGS } from "./commands.ts";
export { withBackup } from "./context_backup.ts";

/** Imports the functions with which other commands read a backup. */
export const archives = () => import("./clusters.ts");
