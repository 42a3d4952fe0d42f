/**
 * The defaults by which `keelson snapshot restore` makes clients see the restored cluster as a new one: a raised
 * revision, a compaction and a new ID. etcdutl has none of them.
 */

import { clockRevision, RECOVERY_REVISION_BUMP } from "../../base/history/raised_revisions.ts";
import type { FlagValues } from "../../terminal/command_line/mod.ts";

/** etcd's default for --initial-cluster-token. */
export const ETCD_TOKEN = "etcd-cluster";

/** A single member's raise is at least twice that of several, which leaves room for the writes of their cluster. */
const SINGLE_BUMP_MIN = 2 * RECOVERY_REVISION_BUMP;

/**
 * Returns how far a restore raises the revision `latest` by default. Several members must all compute the same amount.
 * A single member goes by the clock instead, so that a second restore of one file starts above the writes of the first.
 *
 * After an earlier restore, `latest` may be near the clock's revision or ahead of it. A constant raise would then be the
 * same at every time. So the raise follows a hyperbola that continues the clock's line, and never reaches the minimum.
 */
export function defaultBump(latest: bigint, memberCount: number, nowMs: number): bigint {
  if (memberCount > 1) return BigInt(RECOVERY_REVISION_BUMP);
  const toClock = clockRevision(nowMs) - Number(latest);
  if (toClock >= 2 * SINGLE_BUMP_MIN) return BigInt(toClock);
  return BigInt(SINGLE_BUMP_MIN + Math.ceil(SINGLE_BUMP_MIN ** 2 / (3 * SINGLE_BUMP_MIN - toClock)));
}

/** Returns how far a restore that runs once raises the revision above `newest`, the highest that clients may have seen. */
export function bumpAbove(newest: number, flags: FlagValues, nowMs: number): bigint {
  return flags.isSet("bump-revision") ? flags.integer("bump-revision") : defaultBump(BigInt(newest), 1, nowMs);
}

/**
 * Returns a `--bump-revision` for several members that also passes every restore and `recover` since the file was saved,
 * and the revision `seen`. It cannot be the default, because it depends on the time and on what one machine shows.
 */
export function sufficientBump(latest: bigint, seen: bigint, nowMs: number): bigint {
  const byDefault = latest + BigInt(RECOVERY_REVISION_BUMP);
  const newest = seen > byDefault ? seen : byDefault;
  return newest - latest + defaultBump(newest, 1, nowMs);
}

/**
 * Returns the token from which the IDs are derived after a raise that the user did not request (frozen). etcdutl does
 * not raise with the same flags, so its members must not get the same cluster ID: they would replicate to these, at
 * other revisions.
 */
export function raisedToken(token: string, revision: bigint): string {
  return `${token} raised to ${revision}`;
}
