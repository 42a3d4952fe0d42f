/**
 * Says which timeline holds the newest state of an archive. That is the one which the head names (heads.ts). The head
 * also lists the timelines that it has replaced, and together they are the chain.
 *
 * Releases up to 0.11.0 write timelines outside the chain, or archives without a head. A line is a series of timelines
 * of one Raft log, which only gaps separate. A later timeline of the owner's line is accepted as the owner. Without a
 * head, a line is replaced if another records it as an ancestor, and began after it had ended. If a single line
 * remains, its last timeline is the owner.
 *
 * A restored cluster stores a timeline before it may write the head. That timeline is the heir of the one that was
 * restored, and counts as the owner for as long as that one has not grown. Anything else is a question for the operator.
 */

import {
  descentOf,
  haveCommonOrigin,
  type Incarnation,
  isSameIncarnation,
  type KnownIncarnation,
} from "../cluster/membership/mod.ts";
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
  /** The timelines that are replaced, by the head or, if there is none, by their descendants. */
  readonly replaced: readonly T[];
  /** The timelines whose heir the owner is, directly or through others, oldest first. Their clusters may still run. */
  readonly awaited: readonly T[];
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
  const chain = chainOf(all);
  const named = chain.at(-1);
  const ended = named === undefined ? endedAncestorsOf(all) : [];
  const current = all.filter((one) => !ended.includes(one));
  const candidates = named === undefined
    ? current.filter((one) => !all.some((source) => isHeir(one, source)))
    : all.filter((one) => one === named || (one.rank === -1 && lineOf(one, all).includes(named)));
  let owner = lastOfSingleLine(candidates, all);
  if (owner === undefined) return { owner, rivals: current, replaced: ended, awaited: [] };

  const awaited: T[] = [];
  const heirsOf = (source: T): T[] => all.filter((one) => isHeir(one, source) && !awaited.includes(one));
  for (let heir: T | undefined; (heir = lastOfSingleLine(heirsOf(owner), all)) !== undefined; owner = heir) {
    awaited.push(...lineOf(owner, all));
  }
  const { endIndex, endMs } = owner;
  const [line, heirs] = [lineOf(owner, all), heirsOf(owner)];
  const isRival = (one: T): boolean =>
    line.includes(one)
      ? endIndex > 0 && one.endIndex > endIndex
      : heirs.includes(one) || (one.rank === -1 && one.endMs > endMs);
  return {
    owner,
    rivals: current.filter((one) => !awaited.includes(one) && isRival(one)),
    replaced: [...ended, ...chain].filter((one) => one !== owner && !awaited.includes(one)),
    awaited,
  };
}

/** Whether `history` was made from the backup at a time when `source` ended where it ends now. */
export function isMadeFromEnd(history: Incarnation, source: Lineage): boolean {
  const end = history.ancestors[0]?.backupEnd;
  return end?.timeline === source.name.folder && end.index === source.endIndex && end.ms === source.endMs;
}

function isHeir(one: Lineage, source: Lineage): boolean {
  return one.rank === -1 && isMadeFromEnd(incarnationOf(one), source);
}

/** Returns the last of `some`, or undefined unless they all belong to its line. */
function lastOfSingleLine<T extends Lineage>(some: readonly T[], all: readonly T[]): T | undefined {
  const last = some.at(-1);
  const line = last === undefined ? [] : lineOf(last, all);
  return some.every((one) => line.includes(one)) ? last : undefined;
}

/** Returns the timelines of each line that another line records as its ancestor, and that ended before that one began. */
function endedAncestorsOf<T extends Lineage>(all: readonly T[]): T[] {
  const lines = [...Map.groupBy(all, (one) => lineOf(one, all)[0]).values()];
  // A line that records where the backup ended is judged by that record, as an heir.
  const firsts = lines.map(([first]) => first).filter((first) => !incarnationOf(first).ancestors[0]?.backupEnd);
  const isReplacedBy = (first: T, line: readonly T[]): boolean =>
    descentOf(knownOf(first), knownOf(line.at(-1)!)) !== undefined &&
    line.every(({ endMs }) => endMs > 0 && endMs <= (first.origin?.ms ?? 0));
  return lines.filter((line) => firsts.some((first) => isReplacedBy(first, line))).flat();
}

/** Returns the timelines of all clusters that restores and recoveries connect with that of `one`, owners or not. */
export function familyOf<T extends Lineage>(one: Lineage, all: readonly T[]): T[] {
  // A set's iterator also visits the items that are added meanwhile.
  const family = new Set([one]);
  for (const known of family) {
    for (const other of all) if (haveCommonOrigin(knownOf(known), knownOf(other))) family.add(other);
  }
  return all.filter((other) => family.has(other));
}

/** The cluster's initial members are the keys of its marks. */
function knownOf(timeline: Lineage): KnownIncarnation {
  const history = incarnationOf(timeline);
  return { history, members: Object.keys(history.marks).map((id) => ({ id })) };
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
