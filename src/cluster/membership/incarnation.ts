/**
 * The identity of an incarnation of a cluster, and its ancestry. A founding, a restore and `recover` each begin a new
 * incarnation, whose log starts again at index 1. Files and reports call it `history`.
 *
 * A cluster ID alone does not identify one: etcd derives it from the command line, so repeating a restore repeats the
 * ID. Each initial member therefore draws a random mark at its first start, and members pass on the marks that they
 * know. Two different marks for one member prove two incarnations. Missing marks prove nothing: etcd and earlier
 * releases have none. A disk that was copied during the founding, before its mark was drawn, draws another one. It is
 * then a new incarnation with the same cluster ID, and the backup of the original does not stop it.
 *
 * As JSON this is on disk, in the backup and on the peer port (frozen). IDs are hexadecimal.
 */
import { endRangesAt, isRanges, type LogPosition, recentRanges, type TermRange } from "./failover_log.ts";

/** The maximum number of ancestors that an incarnation records. */
const ANCESTORS_MAX = 8;

export interface IncarnationId {
  readonly clusterId: string;
  /** The random mark of each initial member, by member ID. */
  readonly marks: Readonly<Record<string, string>>;
}

export interface Incarnation extends IncarnationId {
  /** The incarnations that this one was made from, the direct parent first. */
  readonly ancestors: readonly Ancestor[];
}

/**
 * An earlier incarnation, and the last entry that was taken from it. A snapshot names no cluster: `clusterId` is then
 * empty.
 */
export interface Ancestor extends IncarnationId, LogPosition {
  readonly memberIds: readonly string[];
  readonly revision: number;
  /** When the new incarnation was made, in milliseconds since 1970. No decision uses it. */
  readonly ms: number;
  /** The last ranges of the ancestor's failover log. Undefined if the source was a snapshot. */
  readonly ranges?: readonly TermRange[] | undefined;
  /** True if `recover` took the data, which means that an operator has declared the ancestor's quorum lost. */
  readonly isRecovery?: boolean | undefined;
  /** Where the backup ended when the new incarnation was made from it. Unset if it was not read, or had no clear owner. */
  readonly backupEnd?: BackupEnd | undefined;
  /** The index of the last entry that `recover` knew to be committed. Set only if it ran without --archive. */
  readonly commitWithoutArchive?: number | undefined;
}

/** The end of the timeline that owns a backup. It is only compared for equality, to see whether the owner has run since. */
export interface BackupEnd {
  /** The timeline's folder. */
  readonly timeline: string;
  readonly index: number;
  readonly ms: number;
}

/** The source data of a restore or `recover`, from which the new incarnation's ancestors are built. */
export interface Parent extends Pick<Ancestor, "isRecovery" | "backupEnd" | "commitWithoutArchive"> {
  readonly history: Incarnation;
  readonly ranges: readonly TermRange[];
}

/** An incarnation and its member list, as reported by a member or recorded in a backup timeline. */
export interface KnownIncarnation {
  readonly history: Incarnation;
  readonly members: readonly { readonly id: string }[];
}

/** Two incarnations count as the same unless their cluster IDs differ, or their marks for some member do. */
export function isSameIncarnation(a: IncarnationId, b: IncarnationId): boolean {
  return a.clusterId === b.clusterId && Object.entries(a.marks).every(([id, mark]) => (b.marks[id] ?? mark) === mark);
}

/** Returns `own`, extended by all that another member of the same incarnation knows of it. */
export function mergeIncarnations(own: Incarnation, other: Incarnation): Incarnation {
  const ancestors = own.ancestors.length > 0 ? own.ancestors : other.ancestors;
  return { clusterId: own.clusterId, marks: { ...own.marks, ...other.marks }, ancestors };
}

/**
 * Returns the point at which `descendant` was made from `ancestor`, or undefined if it was not. After two restores with
 * the same command line, each seems to descend from the other, because a snapshot is known only by its member IDs. In
 * that case neither counts as a descendant.
 */
export function descentOf(descendant: KnownIncarnation, ancestor: KnownIncarnation): Ancestor | undefined {
  return ancestorIn(ancestor, descendant) === undefined ? ancestorIn(descendant, ancestor) : undefined;
}

/** Whether two incarnations have the same cluster ID, or one may be made from the other, or both from a third. */
export function areRelated(a: KnownIncarnation, b: KnownIncarnation): boolean {
  return a.history.clusterId === b.history.clusterId || haveCommonOrigin(a, b);
}

/** Like `areRelated`, but two clusters that were only created with the same flags do not count. */
export function haveCommonOrigin(a: KnownIncarnation, b: KnownIncarnation): boolean {
  return isSameIncarnation(a.history, b.history) || ancestorIn(a, b) !== undefined ||
    ancestorIn(b, a) !== undefined ||
    a.history.ancestors.some((one) => b.history.ancestors.some((other) => isSameSource(one, other)));
}

/** The ancestors of an incarnation that is made from `parent` at `position`. */
export function ancestorsAfter(
  { history, ranges, ...facts }: Parent,
  position: Omit<Ancestor, keyof IncarnationId | keyof Parent>,
): Ancestor[] {
  const { clusterId, marks, ancestors } = history;
  const nearest = { clusterId, marks, ...position, ranges: recentRanges(endRangesAt(ranges, position)), ...facts };
  return [nearest, ...ancestors].slice(0, ANCESTORS_MAX);
}

/** Whether parsed JSON is an incarnation. */
export function isIncarnation(value: unknown): value is Incarnation {
  const isId = (one: Partial<Ancestor> | null | undefined): boolean =>
    typeof one?.clusterId === "string" && typeof one.marks === "object" && one.marks !== null &&
    Object.values(one.marks).every((mark) => typeof mark === "string");
  const isAncestor = (one: Ancestor): boolean =>
    isId(one) && Array.isArray(one.memberIds) && one.memberIds.every((id) => typeof id === "string") &&
    [one.term, one.index, one.revision, one.ms].every(Number.isFinite) && isRanges(one.ranges ?? []);
  const incarnation = value as Incarnation;
  return isId(incarnation) && Array.isArray(incarnation.ancestors) && incarnation.ancestors.every(isAncestor);
}

function ancestorIn(descendant: KnownIncarnation, { history, members }: KnownIncarnation): Ancestor | undefined {
  const source = { ...history, memberIds: members.map(({ id }) => id) };
  return descendant.history.ancestors.find((ancestor) => isSameSource(ancestor, source));
}

type Source = IncarnationId & Pick<Ancestor, "memberIds">;

function isSameSource(a: Source, b: Source): boolean {
  if (a.clusterId !== "" && b.clusterId !== "") return isSameIncarnation(a, b);
  return a.memberIds.some((id) => b.memberIds.includes(id));
}
