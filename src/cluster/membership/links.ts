/** Which members reach each other, and how many voters may therefore fail. */
import { quorumOf } from "./strict_check.ts";

/** What a member says of its connections to its peers. */
export interface Connections {
  readonly connectedIds: readonly bigint[];
  /** Of its process. Undefined: not known. */
  readonly uptimeMs?: number | undefined;
}

export interface LinkEnd {
  readonly id: bigint;
  /** Undefined: it does not say whom it reaches. */
  readonly connections?: Connections | undefined;
}

export type Link = "up" | "cut" | "unknown";

/** After a start, peers may still be dialing a member that has already connected to them. */
const SETTLING_MS = 10_000;

/** A link is cut also if only one end can open connections, since the two may then fail to elect a leader. */
export function linkBetween(a: LinkEnd, b: LinkEnd): Link {
  const claims = [reaches(a, b), reaches(b, a)];
  if (!claims.includes(false)) return claims.includes(true) ? "up" : "unknown";
  const isSettling = [a, b].some(({ connections }) => (connections?.uptimeMs ?? Infinity) < SETTLING_MS);
  return claims.includes(true) && isSettling ? "unknown" : "cut";
}

/** Undefined if `from` does not say. */
export function reaches(from: LinkEnd, to: LinkEnd): boolean | undefined {
  return from.connections?.connectedIds.includes(to.id);
}

export interface Tolerance {
  /** Failures that the known links survive, whichever voters fail. */
  readonly provenCount: number;
  /** The same if all unknown links work. */
  readonly possibleCount: number;
}

/** `serving`: those of the cluster's `voterCount` voters that serve. */
export function toleranceOf(serving: readonly LinkEnd[], voterCount: number): Tolerance {
  const countWithout = (...useless: Link[]): number => Math.max(0, coreSizeOf(serving, useless) - quorumOf(voterCount));
  return { provenCount: countWithout("cut", "unknown"), possibleCount: countWithout("cut") };
}

/**
 * Whether the voters that remain without `id` might elect no leader, and are further from a quorum than with it. Unknown links
 * count as working, since etcd does not report its own.
 */
export function isNeededForQuorum(voters: readonly LinkEnd[], id: bigint): boolean {
  const marginOf = (group: readonly LinkEnd[]): number => coreSizeOf(group, ["cut"]) - quorumOf(group.length);
  return marginOf(voters.filter((voter) => voter.id !== id)) < Math.min(0, marginOf(voters));
}

/**
 * The largest n for which there is a group of voters that each reach n of the group, counting themselves. One voter that
 * reaches a quorum is not enough, since its log may be too old to win. In such a group the one with the newest log wins, and
 * each failure lowers n by one at most.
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
