/** Decides when a member has stayed unable to serve, so that its clients should move to another. */
import type { Member } from "../member/mod.ts";
import { ApiError } from "./errors.ts";

/**
 * How many election timeouts a member may be without a leader. An election with a split vote is repeated within two
 * timeouts, so an ordinary election makes no client fail over. A partitioned member has already waited one or two
 * timeouts before it considers its leader lost.
 */
const LEADERLESS_TIMEOUTS = 2;

export interface WatchedMember extends Pick<Member, "isInQuarantine" | "isBehindDisk" | "leaderlessMs"> {
  readonly capacity: Pick<Member["capacity"], "isFallingBehind">;
}

/** Returns the reason why the member cannot serve, or undefined if it can. */
export function outageOf(member: WatchedMember, electionTimeoutMs: number): ApiError | undefined {
  if (member.isInQuarantine) return ApiError.IN_QUARANTINE;
  const isLeaderless = member.leaderlessMs > LEADERLESS_TIMEOUTS * electionTimeoutMs;
  return whyBehind(member) ?? (isLeaderless ? ApiError.NO_LEADER : undefined);
}

/** Returns the reason why the member cannot follow its leader, or undefined if it can. */
export function whyBehind(member: WatchedMember): ApiError | undefined {
  if (member.capacity.isFallingBehind) return ApiError.BEHIND;
  return member.isBehindDisk ? ApiError.DISK_STALLED : undefined;
}
