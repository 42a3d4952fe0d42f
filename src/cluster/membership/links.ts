/** Which members reach each other, and how many voters may therefore fail. */
import { quorumOf } from "./strict_check.ts";

/** The peer connections that a member reports. */
export interface Connections {
  readonly connectedIds: readonly bigint[];
  /** The uptime of the member's process, if known. */
  readonly uptimeMs?: number | undefined;
}

export interface LinkEnd {
  readonly id: bigint;
  /** Undefined if the member does not report its connections. */
  readonly connections?: Connections | undefined;
}

export type Link = "up" | "cut" | "unknown";

/**
 * For this long after a member starts, a connection that only one side reports does not count as a cut link. Peers may
 * still be dialing a member that has already connected to them.
 */
const SETTLING_MS = 10_000;

/**
 * Returns the state of the link between two members. It counts as cut even if one of them can still connect to the
 * other, since the two may then fail to elect a leader.
 */
export function linkBetween(a: LinkEnd, b: LinkEnd): Link {
  const claims = [reaches(a, b), reaches(b, a)];
  if (!claims.includes(false)) return claims.includes(true) ? "up" : "unknown";
  const isSettling = [a, b].some(({ connections }) => (connections?.uptimeMs ?? Infinity) < SETTLING_MS);
  return claims.includes(true) && isSettling ? "unknown" : "cut";
}

/** Whether `from` is connected to `to`. Undefined if `from` does not report its connections. */
export function reaches(from: LinkEnd, to: LinkEnd): boolean | undefined {
  return from.connections?.connectedIds.includes(to.id);
}

export interface Tolerance {
  /** How many arbitrary voters may fail, counting only the links that are known to work. */
  readonly provenCount: number;
  /** How many may fail if all links of unknown state work too. */
  readonly possibleCount: number;
}

/** Returns how many failures a cluster of `voterCount` voters tolerates, given the voters that are `serving`. */
export function toleranceOf(serving: readonly LinkEnd[], voterCount: number): Tolerance {
  const countWithout = (...useless: Link[]): number => Math.max(0, coreSizeOf(serving, useless) - quorumOf(voterCount));
  return { provenCount: countWithout("cut", "unknown"), possibleCount: countWithout("cut") };
}

/**
 * Whether removing voter `id` endangers elections: the remaining voters would lack a connected quorum, and fall further
 * short of one than they do now. Links of unknown state count as working, since etcd does not report its own.
 */
export function isNeededForQuorum(voters: readonly LinkEnd[], id: bigint): boolean {
  const marginOf = (group: readonly LinkEnd[]): number => coreSizeOf(group, ["cut"]) - quorumOf(group.length);
  return marginOf(voters.filter((voter) => voter.id !== id)) < Math.min(0, marginOf(voters));
}

/**
 * Returns the largest n for which some group of voters exists in which every voter reaches n of the group, itself
 * included. Links whose state is in `useless` do not count.
 *
 * If n is a quorum, the group's voter with the newest log can win an election. Each failure lowers n by at most one. A
 * single voter that reaches a quorum would not be enough, since its log may be too old to win.
 */
function coreSizeOf(voters: readonly LinkEnd[], useless: readonly Link[]): number {
  let size = 0;
  for (const group = [...voters]; group.length > 0;) {
    const counts = group.map((a) => group.filter((b) => a === b || !useless.includes(linkBetween(a, b))).length);
    const least = Math.min(...counts);
    size = Math.max(size, least);
    group.splice(counts.indexOf(least), 1);
  }
  return size;
}
