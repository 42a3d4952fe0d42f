/** Decides when a member has stayed unable to serve, so that its clients should move to another. */
import type { Member } from "../member/mod.ts";
import { ApiError } from "./errors.ts";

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

/** Undefined while the member serves. */
export function outageOf(member: WatchedMember, electionTimeoutMs: number): ApiError | undefined {
  if (member.isInQuarantine) return ApiError.IN_QUARANTINE;
  if (member.capacity.isFallingBehind) return ApiError.BEHIND;
  if (member.leaderlessMs > LEADERLESS_TIMEOUTS * electionTimeoutMs) return ApiError.NO_LEADER;
  // The watches of a single member miss nothing while its disk stalls.
  const isStalled = member.diskStalledMs > DISK_STALL_TIMEOUTS * electionTimeoutMs && member.members.length > 1;
  return isStalled ? ApiError.DISK_STALLED : undefined;
}
