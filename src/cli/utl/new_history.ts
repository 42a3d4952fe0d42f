/**
 * The defaults by which `keelson snapshot restore` makes clients see the restored cluster as a new one: a raised
 * revision, a compaction and a new ID. etcdutl has none of them.
 */

import { RECOVERY_REVISION_BUMP } from "../../cluster/membership/mod.ts";
import type { FlagValues } from "../../terminal/command_line/mod.ts";

/** etcd's default for --initial-cluster-token. */
export const ETCD_TOKEN = "etcd-cluster";

/**
 * The clock's revision is 0 at this time, and grows faster than a cluster writes on average. It stays below 10^14 until
 * 2056, because Lua's JSON libraries, which some clients use, round to 14 digits.
 */
const CLOCK_START_MS = Date.UTC(2025, 0, 1);
const REVISIONS_PER_MS = 100;

/**
 * Returns how far a restore raises the revision `latest` by default. Several members must all compute the same amount.
 * A single member goes by the clock instead, so that a second restore of one file starts above the writes of the first.
 */
export function defaultBump(latest: bigint, memberCount: number, nowMs: number): bigint {
  const byClock = BigInt(Math.floor(nowMs - CLOCK_START_MS) * REVISIONS_PER_MS);
  return memberCount === 1 && byClock > latest ? byClock - latest : BigInt(RECOVERY_REVISION_BUMP);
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
