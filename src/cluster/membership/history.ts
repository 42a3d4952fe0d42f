/**
 * The identity of a history, and its ancestry. A history begins with a founding, a restore or a `recover`.
 *
 * A cluster ID alone does not identify one: etcd derives it from the command line, so repeating a restore repeats the ID.
 * Each initial member therefore draws a random mark at its first start, and members pass on the marks that they know. Two
 * different marks for one member prove two histories. Missing marks prove nothing: etcd and earlier releases have none.
 *
 * As JSON this is on disk, in the backup and on the peer port (frozen). IDs are hexadecimal.
 */

/** Ancestors that are remembered. */
const ANCESTORS_MAX = 8;

export interface HistoryId {
  readonly clusterId: string;
  /** By member ID. */
  readonly marks: Readonly<Record<string, string>>;
}

export interface ClusterHistory extends HistoryId {
  /** The nearest first. */
  readonly ancestors: readonly Fork[];
}

export interface LogPosition {
  readonly term: number;
  readonly index: number;
}

/** An earlier history, and the last entry that was taken from it. A snapshot names no cluster: `clusterId` is then empty. */
export interface Fork extends HistoryId, LogPosition {
  readonly memberIds: readonly string[];
  readonly revision: number;
  /** When the new history was made, in milliseconds since 1970. */
  readonly ms: number;
}

/** A history as one of its members or timelines shows it. */
export interface KnownHistory {
  readonly history: ClusterHistory;
  readonly members: readonly { readonly id: string }[];
}

/** True unless something proves them different. */
export function isSameHistory(a: HistoryId, b: HistoryId): boolean {
  return a.clusterId === b.clusterId && Object.entries(a.marks).every(([id, mark]) => (b.marks[id] ?? mark) === mark);
}

/** Where `descendant` left the history of `other`; undefined if it does not descend from it. */
export function forkFrom(descendant: ClusterHistory, { history, members }: KnownHistory): Fork | undefined {
  return descendant.ancestors.find((fork) => isSameFork(fork, { ...history, memberIds: members.map(({ id }) => id) }));
}

/**
 * Which of two different histories replaces the other: a descendant its ancestor, and of two with a common ancestor the one
 * that was made later. Undefined if they are not known to be related.
 */
export function successorOf(a: KnownHistory, b: KnownHistory): KnownHistory | undefined {
  const [descendsA, descendsB] = [forkFrom(a.history, b) !== undefined, forkFrom(b.history, a) !== undefined];
  if (descendsA !== descendsB) return descendsA ? a : b;
  const areRelated = descendsA || a.history.clusterId === b.history.clusterId ||
    a.history.ancestors.some((one) => b.history.ancestors.some((other) => isSameFork(one, other)));
  const [msA, msB] = [a, b].map(({ history }) => history.ancestors[0]?.ms ?? 0);
  return !areRelated || msA === msB ? undefined : msA > msB ? a : b;
}

/** The ancestors of a history that is made from `parent` at `fork`. */
export function ancestorsAfter(parent: ClusterHistory, fork: Omit<Fork, keyof HistoryId>): Fork[] {
  return [{ clusterId: parent.clusterId, marks: parent.marks, ...fork }, ...parent.ancestors].slice(0, ANCESTORS_MAX);
}

/** Raft's order of logs: positive if `a` is more up to date. */
export function compareLogs(a: LogPosition, b: LogPosition): number {
  return a.term - b.term || a.index - b.index;
}

/** Whether parsed JSON is a history. */
export function isHistory(value: unknown): value is ClusterHistory {
  const isId = (one: Partial<Fork> | null | undefined): boolean =>
    typeof one?.clusterId === "string" && typeof one.marks === "object" && one.marks !== null &&
    Object.values(one.marks).every((mark) => typeof mark === "string");
  const isFork = (fork: Fork): boolean =>
    isId(fork) && Array.isArray(fork.memberIds) && fork.memberIds.every((id) => typeof id === "string") &&
    [fork.term, fork.index, fork.revision, fork.ms].every(Number.isFinite);
  const history = value as ClusterHistory;
  return isId(history) && Array.isArray(history.ancestors) && history.ancestors.every(isFork);
}

function isSameFork(a: HistoryId & Pick<Fork, "memberIds">, b: HistoryId & Pick<Fork, "memberIds">): boolean {
  if (a.clusterId !== "" && b.clusterId !== "") return isSameHistory(a, b);
  return a.memberIds.some((id) => b.memberIds.includes(id));
}
