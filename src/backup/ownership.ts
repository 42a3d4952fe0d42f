/**
 * Says which timeline holds the newest state of an archive. That is the one which the head names (heads.ts). The head
 * also lists the timelines that it has replaced, and together they are the chain.
 *
 * Releases up to 0.11.0 write timelines outside the chain, or archives without a head. A line is a series of timelines
 * of one Raft log, which only gaps separate. A later timeline of the owner's line is accepted as the owner, and so is
 * the last of an archive that has a single line. Anything else is a question for the operator.
 */

import { type Incarnation, isSameIncarnation } from "../cluster/membership/mod.ts";
import type { Origin } from "./format.ts";
import type { Head } from "./heads.ts";
import type { TimelineName } from "./names.ts";

/** What the archive records of a timeline's origin, end and place in the chain. */
export interface Lineage {
  readonly name: TimelineName;
  /** Undefined if none of the timeline's bases can be read. */
  readonly origin: Origin | undefined;
  /** The position in the chain, in which the owner is last; -1 for a timeline outside it. */
  readonly rank: number;
  /** The last entry, and the last time by the clocks of its archivers; 0 if they cannot be read. */
  readonly endIndex: number;
  readonly endMs: number;
}

export interface Ownership<T> {
  /** Undefined if there is no timeline, or if there are several lines and no head names any. */
  readonly owner: T | undefined;
  /** The other timelines that may hold the newest state. While there are any, a restore needs `--timeline`. */
  readonly rivals: readonly T[];
}

export function rankIn({ owner }: Head, { folder }: TimelineName): number {
  return owner === undefined ? -1 : [...owner.replaced, owner.timeline].indexOf(folder);
}

/** A backup of etcd or of an early release records no incarnation, which then consists of the cluster ID alone. */
export function incarnationOf({ name, origin }: Pick<Lineage, "name" | "origin">): Incarnation {
  return origin?.history ?? { clusterId: name.cluster, marks: {}, ancestors: [] };
}

/** Identifies a Raft log among those of one cluster ID: the ID of the timeline that began it, or "" for the first. */
export function logIdOf({ name, origin }: Lineage): string {
  return origin?.logId ?? (origin?.reason === "diverged" ? name.id : "");
}

/** `all` must be in the order of their names. If the head's timeline is not among them, the one before it counts. */
export function ownershipOf<T extends Lineage>(all: readonly T[]): Ownership<T> {
  const named = chainOf(all).at(-1);
  const last = all.findLast((one) => named === undefined || (one.rank === -1 && lineOf(one, all).includes(named))) ??
    named;
  if (last === undefined) return { owner: undefined, rivals: [] };
  const line = lineOf(last, all);
  if (named === undefined && line.length < all.length) return { owner: undefined, rivals: all };
  const isRival = (one: T): boolean =>
    line.includes(one) ? last.endIndex > 0 && one.endIndex > last.endIndex : one.rank === -1 && one.endMs > last.endMs;
  return { owner: last, rivals: all.filter(isRival) };
}

/** Returns the timelines that are in the chain, oldest first. */
export function chainOf<T extends Lineage>(all: readonly T[]): T[] {
  return all.filter(({ rank }) => rank >= 0).sort((a, b) => a.rank - b.rank);
}

/** Returns the line that ends with `last`, oldest first. `all` must be in the order of their names. */
export function lineOf<T extends Lineage>(last: T, all: readonly T[]): T[] {
  const end = all.indexOf(last);
  let start = end;
  while (start > 0 && isSameLog(all[start - 1], all[start])) start--;
  return all.slice(start, end + 1);
}

function isSameLog(earlier: Lineage, later: Lineage): boolean {
  const { reason, logId } = later.origin ?? {};
  return isSameIncarnation(incarnationOf(earlier), incarnationOf(later)) && reason !== "diverged" &&
    (logId === undefined || logId === logIdOf(earlier));
}
