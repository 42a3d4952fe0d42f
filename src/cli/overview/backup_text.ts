import { find } from "../../base/conditions/condition.ts";
import { formatDuration } from "../../base/text/duration.ts";
import { timeText } from "../../base/text/time_text.ts";
import type { Backup } from "../../client/messages/mod.ts";
import type { Survey } from "./survey.ts";

/** Describes the continuous backup in one line, whatever its state. Its problems are findings of their own. */
export function backupText({ backup, members }: Survey): string {
  const hasVanished = members.some(({ conditions }) => find(conditions, "BACKUP_VANISHED"));
  return `${hasVanished ? "earlier states were deleted; now " : ""}${stateText(backup)}`;
}

function stateText(backup: Survey["backup"]): string {
  if (backup === undefined) return "unknown, since not every member has reported on it";
  if (backup === "none") return "none; no member has --backup-to";
  const { restorable_ms: restorableMs, lag_ms: lagMs, verified_ms: verifiedMs } = backup;
  if (backup.is_foreign) return "not stored, since another cluster or history owns it";
  if (restorableMs === 0n) return backup.is_empty ? "nothing to restore yet" : "unknown";
  return [
    `restorable up to ${timeText(Number(restorableMs))}`,
    ...lagMs >= 1000n ? [`${formatDuration(1000 * Number(lagMs / 1000n))} behind`] : [],
    verifiedMs === 0n ? "no verification recorded" : `verified up to the base of ${timeText(Number(verifiedMs))}`,
  ].join(", ");
}

/** The same for `--write-out=json`. */
export function backupJson({ backup }: Survey): object {
  if (backup === undefined || backup === "none") return { state: backup ?? "unknown" };
  const timeOf = (ms: bigint): string | null => ms === 0n ? null : new Date(Number(ms)).toISOString();
  return {
    state: stateOf(backup),
    restorableTime: timeOf(backup.restorable_ms),
    verifiedBaseTime: timeOf(backup.verified_ms),
    lagMs: Number(backup.lag_ms),
  };
}

function stateOf({ restorable_ms: restorableMs, is_empty: isEmpty, is_foreign: isForeign }: Backup): string {
  if (isForeign) return "foreign";
  if (restorableMs > 0n) return "restorable";
  return isEmpty ? "empty" : "unknown";
}
