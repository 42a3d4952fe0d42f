/** Finds the newest revocations of certificates in a backup, so that a restore to an earlier time does not undo them. */

import { silentLogger } from "../io/log.ts";
import { type Permission, REVOCATIONS_ROLE } from "../member/mod.ts";
import type { LoadParts } from "./database_file.ts";
import { BackupError } from "./error.ts";
import { chainOf, familyOf, lineOf } from "./ownership.ts";
import type { Recording } from "./recording.ts";
import { lastState, replay } from "./replay.ts";
import type { Target } from "./target.ts";

export interface LaterRevocations {
  /** The permissions of REVOCATIONS_ROLE. */
  readonly permissions: readonly Permission[];
  /** Says which revocations cannot be read. */
  readonly caveats: readonly string[];
  /** The time up to which the backup has been read. It cannot know of later revocations. */
  readonly endMs: number;
}

/**
 * Unites the revocations at the end of each Raft log that is in the restored cluster's family, or has owned the backup.
 * They only grow, so it does not matter which log is the newest. Each state is closed before the next is loaded, so call
 * this before the restore loads its own.
 */
export async function laterRevocations(
  all: readonly Recording[],
  restored: Recording,
  target: Target,
  parts: LoadParts,
): Promise<LaterRevocations> {
  const relatives = familyOf(restored, all);
  const owners = chainOf(all);
  // A timeline whose origin cannot be read may be a relative too.
  const family = all.filter((one) => relatives.includes(one) || owners.includes(one) || one.origin === undefined);
  const isContinued = (one: Recording): boolean =>
    family.some((next) =>
      next !== one && next.endIndex >= Math.max(1, one.lastIndex) && lineOf(next, all).includes(one)
    );
  const later = family.filter((one) => !isContinued(one) && (target.kind !== "newest" || one.id !== restored.id));
  const permissions: Permission[] = [];
  const caveats: string[] = [];
  const noteUnread = (what: string): void =>
    void caveats.push(`${what}, so certificates that were revoked there may be valid again`);
  let endMs = restored.end?.ms ?? 0;
  for (const recording of later) {
    try {
      if (recording.end === undefined) throw new BackupError("there is no base");
      const end = await replay(recording, { kind: "newest", tolerates: "hole" }, { ...parts, log: silentLogger });
      permissions.push(...end.state.permissionsOf(REVOCATIONS_ROLE));
      endMs = Math.max(endMs, end.ms);
      const { ending } = end;
      if (ending?.kind !== "whole") {
        if (ending?.lost !== undefined) noteUnread(`the timeline in ${ending.lost.folder} is missing`);
        if (ending?.missingCount !== 0) noteUnread(`timeline ${recording.id} cannot be read after ${lastState(end)}`);
      }
      await end.state.close();
    } catch (error) {
      if (!(error instanceof BackupError)) throw error;
      noteUnread(`timeline ${recording.id} cannot be read to its end`);
    }
  }
  return { permissions, caveats: [...new Set(caveats)], endMs };
}
