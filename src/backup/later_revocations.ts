/** Finds the newest revocations of certificates in a backup, so that a restore to an earlier time does not undo them. */

import { silentLogger } from "../io/log.ts";
import { type Permission, REVOCATIONS_ROLE } from "../member/mod.ts";
import type { LoadParts } from "./database_file.ts";
import { BackupError } from "./error.ts";
import { familyOf, lineOf } from "./ownership.ts";
import type { Recording } from "./recording.ts";
import { lastState, replay } from "./replay.ts";
import type { Target } from "./target.ts";

export interface LaterRevocations {
  /** The permissions of REVOCATIONS_ROLE. */
  readonly permissions: readonly Permission[];
  /** Says which revocations cannot be read. */
  readonly caveats: readonly string[];
}

/**
 * Unites the revocations at the end of each Raft log in the restored cluster's family. They only grow, so it does not
 * matter which log is the newest. Each state is closed before the next is loaded, so call this before the restore loads
 * its own.
 */
export async function laterRevocations(
  all: readonly Recording[],
  restored: Recording,
  target: Target,
  parts: LoadParts,
): Promise<LaterRevocations> {
  const family = familyOf(restored, all);
  const isContinued = (one: Recording): boolean =>
    family.some((next) =>
      next !== one && next.endIndex >= Math.max(1, one.lastIndex) && lineOf(next, all).includes(one)
    );
  const later = family.filter((one) => !isContinued(one) && (target.kind !== "newest" || one.id !== restored.id));
  const permissions: Permission[] = [];
  const caveats: string[] = [];
  const noteUnread = ({ id }: Recording, part: string): void =>
    void caveats.push(`timeline ${id} cannot be read${part}, so certificates that were revoked there are valid again`);
  for (const recording of later) {
    try {
      if (recording.end === undefined) throw new BackupError("there is no base");
      const end = await replay(recording, { kind: "newest", tolerates: "hole" }, { ...parts, log: silentLogger });
      permissions.push(...end.state.permissionsOf(REVOCATIONS_ROLE));
      if (end.ending?.kind !== "whole") noteUnread(recording, ` after ${lastState(end)}`);
      await end.state.close();
    } catch (error) {
      if (!(error instanceof BackupError)) throw error;
      noteUnread(recording, " to its end");
    }
  }
  return { permissions, caveats };
}
