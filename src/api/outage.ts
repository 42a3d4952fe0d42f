/** Decides when a member has stayed unable to serve, so that its clients should move to another. */
import type { Member } from "../member/mod.ts";
import { ApiError } from "./errors.ts";

/**
 * How many election timeouts a member may be without a leader, or have a stalled disk. An election with a split vote is
 * repeated within two timeouts, so an ordinary election makes no client fail over. A partitioned member has already
 * waited one or two timeouts before it considers its leader lost.
 */
const LEADERLESS_TIMEOUTS = 2;
const DISK_STALL_TIMEOUTS = 3;

export interface WatchedMember extends Pick<Member, "isInQuarantine" | "diskStalledMs" | "leaderlessMs"> {
  readonly capacity: Pick<Member["capacity"], "isFallingBehind">;
  readonly members: { readonly length: number };
}

/** Returns the reason why the member cannot serve, or undefined if it can. */
export function outageOf(member: WatchedMember, electionTimeoutMs: number): ApiError | undefined {
  if (member.isInQuarantine) return ApiError.IN_QUARANTINE;
  if (member.capacity.isFallingBehind) return ApiError.BEHIND;
  if (member.leaderlessMs > LEADERLESS_TIMEOUTS * electionTimeoutMs) return ApiError.NO_LEADER;
  // In a single-member cluster nothing is committed while the disk stalls, so watches miss no events.
  const isStalled = member.diskStalledMs > DISK_STALL_TIMEOUTS * electionTimeoutMs && member.members.length > 1;
  return isStalled ? ApiError.DISK_STALLED : undefined;
}
