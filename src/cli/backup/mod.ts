/**
 * `keelson backup`: continuous backup of etcd or Keelson, and restores from it. The same archiver runs as a command
 * next to any member, and as a child process of a member (`--backup-to`; its other end is server/backup).
 *
 * Invariants
 * 1. A member is only read. The archiver keeps WAL segments and a copy of the database on its disk, within a reserve.
 * 2. A restored directory or file appears complete and durable, or not at all.
 *
 * Read: commands; objects, member_source, parent, keeper, lineage, run; patient_objects, clusters, list, restore,
 * verify.
 */

export { ARCHIVE_FLAGS, BACKUP } from "./commands.ts";

/** Imports the functions with which other commands read a backup. */
export const archives = () => import("./clusters.ts");
