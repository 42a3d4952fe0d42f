/**
 * The archiver process of a member, seen from the member: it is started, restarted and queried here. The archiver
 * itself is `keelson backup run` (cli/backup), which uses the other end of the channel.
 *
 * Read: channel, metrics, supervisor. A starting member also reads its backup: lookout, founding.
 */

import type { BackupSupervisor, SupervisorParts } from "./supervisor.ts";

/** Starts a member's archiver. The supervisor's code is loaded only if a backup is configured. */
export const startBackup = async (parts: SupervisorParts): Promise<BackupSupervisor> => {
  return new (await import("./supervisor.ts")).BackupSupervisor(parts);
};
export type { BackupSupervisor };
export { type MemberResponse, receive, send, type ToArchiver } from "./channel.ts";
export { type FoundingParts, foundUnlessBackedUp } from "./founding.ts";
export { BackupLookout, runBackupCommand } from "./lookout.ts";
export { backupMetrics } from "./metrics.ts";
