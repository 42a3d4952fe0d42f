/**
 * The defaults by which a restore makes clients see the restored cluster as a new one: a raised revision, a compaction
 * and a new ID. etcdutl has none of them.
 *
 * The cluster continues at the clock's revision, which is above those of all earlier restores and of the writes since.
 * Where the clock cannot serve, `snapshot restore` gets the revision from the operator (continuation.ts).
 */

import { clockRevision, RECOVERY_REVISION_BUMP } from "../../base/history/raised_revisions.ts";
import type { FlagValues } from "../../terminal/command_line/mod.ts";

/** etcd's default for --initial-cluster-token. */
export const ETCD_TOKEN = "etcd-cluster";

/**
 * Returns the clock's revision. If `newest` has reached that, a clock was wrong or an operator has chosen a high
 * revision. The result then allows for a billion lost writes instead.
 */
export function revisionAbove(newest: bigint, nowMs: number): bigint {
  const byClock = BigInt(clockRevision(nowMs));
  return byClock > newest ? byClock : newest + BigInt(RECOVERY_REVISION_BUMP);
}

/**
 * Returns how far `recover` and `backup restore` raise the revision above `newest`. Unlike a snapshot, their sources show
 * the newest revision that is known, so they need no operator if that is ahead of the clock.
 */
export function bumpAbove(newest: number, flags: FlagValues, nowMs: number): bigint {
  if (flags.isSet("bump-revision")) return flags.integer("bump-revision");
  return revisionAbove(BigInt(newest), nowMs) - BigInt(newest);
}

/**
 * Returns the token from which the IDs are derived after a default raise (frozen). Members that would replicate to each
 * other at different revisions thus get different cluster IDs: those of etcdutl, of another value of `--continue-at`, and
 * of a file with another revision.
 */
export function raisedToken(token: string, latest: bigint, raised: bigint): string {
  return `${token} raised from ${latest} to ${raised}`;
}
