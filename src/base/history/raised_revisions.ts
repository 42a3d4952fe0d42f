/** The revisions at which a restored or recovered cluster continues. */

/** The number of lost writes that a raise allows for if the clock says nothing about them. */
export const RECOVERY_REVISION_BUMP = 1_000_000_000;

const CLOCK_START_MS = Date.UTC(2025, 0, 1);
const REVISIONS_PER_MS = 100;

/**
 * Returns the revision that a restore aims for at this time. It grows faster than a cluster writes on average. It stays
 * below 10^14 until 2056, because Lua's JSON libraries, which some clients use, round to 14 digits.
 */
export function clockRevision(nowMs: number): number {
  return Math.floor(nowMs - CLOCK_START_MS) * REVISIONS_PER_MS;
}

/** A clock that is fast, and the restores that follow it, can put a cluster this far ahead of the clock's revision. */
const LEAD_MS_MAX = 30 * 24 * 3_600_000;

/**
 * Whether only the raise of another restore explains that a client has seen the revision `seen`, while the cluster is at
 * `current`. A near revision may be awaited on purpose, and so may one that no raise can have reached by now.
 */
export function isOfAnotherHistory(seen: number, current: number, nowMs: number): boolean {
  return seen - current > RECOVERY_REVISION_BUMP / 2 && seen <= clockRevision(nowMs + LEAD_MS_MAX);
}
