/** Decides when a member has stayed unable to serve, so that its HTTP clients should move to another. */

import { ApiError } from "../api/mod.ts";
import type { Outage } from "../http/mod.ts";
import type { Clock } from "../io/clock.ts";
import type { Member } from "../member/mod.ts";

const POLL_MS = 100;
/**
 * In election timeouts. A split vote is repeated within two, so an ordinary election moves no client. A member that is cut off
 * has waited for one or two more before it gave up its leader.
 */
const LEADERLESS_TIMEOUTS = 2;
const DISK_STALL_TIMEOUTS = 3;

export interface WatchedMember extends Pick<Member, "isInQuarantine" | "diskStalledMs" | "leaderlessMs"> {
  readonly capacity: Pick<Member["capacity"], "isFallingBehind">;
  readonly members: { readonly length: number };
}

/** Calls `onChange` when an outage begins, has another cause, or ends. */
export function watchOutages(
  clock: Clock,
  member: WatchedMember,
  electionTimeoutMs: number,
  onChange: (outage: Outage | undefined) => void,
): void {
  let last: ApiError | undefined;
  clock.every(POLL_MS, () => {
    const error = causeOf(member, electionTimeoutMs);
    const unableMs = Math.max(member.leaderlessMs, member.diskStalledMs);
    if (error !== last) onChange(error && { message: error.message, details: error.details, unableMs });
    last = error;
  });
}

function causeOf(member: WatchedMember, electionTimeoutMs: number): ApiError | undefined {
  if (member.isInQuarantine) return ApiError.IN_QUARANTINE;
  if (member.capacity.isFallingBehind) return ApiError.BEHIND;
  if (member.leaderlessMs > LEADERLESS_TIMEOUTS * electionTimeoutMs) return ApiError.NO_LEADER;
  // The watches of a single member miss nothing while its disk stalls.
  const isStalled = member.diskStalledMs > DISK_STALL_TIMEOUTS * electionTimeoutMs && member.members.length > 1;
  return isStalled ? ApiError.DISK_STALLED : undefined;
}
