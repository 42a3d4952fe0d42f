/**
 * The failover log: a summary of a Raft log, with one range of entries for each term. Two summaries prove how their
 * logs relate.
 *
 * Raft takes two entries with the same index and term for equal. That fails once disks have gone back in time, because
 * the cluster then holds the same elections again. But a disk goes back only across a restart, and a restart ends a
 * leadership. So a term is identified by its first entry with data, which contains a unique request ID.
 *
 *     db3, intact      term 2: 4..40, digest 9f3a
 *     db1, reverted    term 2: 4..10, digest 9f3a    term 3: 11..15, digest 07c2
 *
 * These logs share the entries up to 10, and have forked at 11. A summary may have gaps, for example where etcd ran the
 * data directory. A gap proves nothing. Positions repeat in each incarnation, so only logs of one incarnation are
 * compared.
 *
 * As JSON this is on disk, in the backup and on the peer port (frozen).
 */
import { updateCrc32c } from "../../base/crc32c.ts";
import { areForked, type FailoverLog, type TermRange } from "../../base/history/forks.ts";
import { isForcedChange } from "./forced_change.ts";

export { areForked, type FailoverLog, type TermRange };

/** The maximum number of term ranges in a member's failover log. */
const RANGES_MAX = 256;
/** The maximum number of term ranges stored in the backup, and in the record of an earlier incarnation. */
const RECENT_RANGES_MAX = 32;

/** The term of the entries that begin a new or restored cluster's log. Every leader has a later one. */
export const FIRST_TERM = 1;

export interface LogPosition {
  readonly term: number;
  readonly index: number;
}

interface Entry extends LogPosition {
  readonly type: number;
  readonly data: Uint8Array;
}

/**
 * Whether a leader was ever elected on data whose log has reached `term`. Until then, the data is as a founding, a
 * restore or `recover` has left it. The log itself is the record: no other file changes atomically with it, and etcd
 * would not maintain one.
 */
export function hasServed(term: number): boolean {
  return term > FIRST_TERM;
}

/**
 * Prepares a peer's log for the fork check of a member that is in `term`. If the log's last term is `term` or later,
 * all its entries are treated as committed. The leader of such a term has every entry that the member has committed, so
 * a difference from those entries proves a fork.
 */
export function asSeenInTerm(log: FailoverLog, term: number): FailoverLog {
  return lastTermOf(log) < term ? log : { ...log, commit: endOf(log.ranges) };
}

export function endOf(ranges: readonly TermRange[]): number {
  return ranges.at(-1)?.last ?? 0;
}

export function lastTermOf({ ranges }: FailoverLog): number {
  return ranges.at(-1)?.term ?? 0;
}

/** The index up to which two logs are proven to be equal; 0 if nothing is proven. */
export function sharedIndex(a: readonly TermRange[], b: readonly TermRange[]): number {
  const byTerm = Map.groupBy(b, ({ term }) => term);
  for (const x of a.toReversed()) {
    const y = x.digest ? byTerm.get(x.term)?.find(({ digest }) => digest === x.digest) : undefined;
    if (y !== undefined) return Math.min(x.last, y.last);
  }
  return 0;
}

/** Whether `log` lacks entries that `other` has committed, and could still receive them. */
export function lacksCommitted(log: FailoverLog, other: FailoverLog): boolean {
  const end = log.ranges.at(-1) ?? { term: 0, last: 0 };
  const { term, index } = lastCommitted(other);
  return (end.last < index || end.term < term) && !areForked(log, other);
}

/** Returns the position of the last committed entry. Its term is 0 if it is not known. */
export function lastCommitted({ ranges, commit }: FailoverLog): LogPosition {
  return { term: ranges.findLast(({ first }) => first <= commit)?.term ?? 0, index: commit };
}

/** Raft's order of logs: positive if `a` is more up to date. */
export function compareLogs(a: LogPosition, b: LogPosition): number {
  return a.term - b.term || a.index - b.index;
}

/** Returns the ranges extended by `entries`, which must follow the last range without a gap. */
export function extendRanges(ranges: readonly TermRange[], entries: readonly Entry[]): readonly TermRange[] {
  if (entries.length === 0) return ranges;
  const extended = ranges.slice(0, -1);
  let open = ranges.length === 0 ? undefined : { ...ranges.at(-1)! };
  for (const entry of entries) {
    const { term, index, data } = entry;
    // `--force-new-cluster` appends to a term that another member may have continued differently.
    if (open?.term !== term || isForcedChange(entry)) {
      if (open !== undefined) extended.push(open);
      // Term 1 is written by each initial member from its command line, and is the same after every restore.
      open = { term, first: index, last: index, digest: term === FIRST_TERM ? undefined : "" };
    }
    open.last = index;
    if (open.digest === "" && data.length > 0) open.digest = updateCrc32c(0, data).toString(16);
  }
  return [...extended, open!].slice(-RANGES_MAX);
}

/**
 * Makes the ranges end at the given position. Later entries are cut off, and any missing entries up to the position
 * count as not seen.
 */
export function endRangesAt(ranges: readonly TermRange[], { term, index }: LogPosition): readonly TermRange[] {
  if (index === 0) return [];
  const kept = ranges.filter((range) => range.term <= term && range.first <= index);
  const last = kept.at(-1);
  if (last?.term === term) {
    // If the range grows over unseen entries, an empty digest becomes unknown: one of them may be the term's first
    // entry with data.
    return kept.with(-1, { ...last, last: index, digest: index > last.last ? last.digest || undefined : last.digest });
  }
  return [...kept.filter((range) => range.last < index), { term, first: index, last: index }];
}

export function recentRanges(ranges: readonly TermRange[]): readonly TermRange[] {
  return ranges.slice(-RECENT_RANGES_MAX);
}

/** Whether parsed JSON is a failover log. */
export function isFailoverLog(value: unknown): value is FailoverLog {
  const log = value as Partial<FailoverLog> | null | undefined;
  return Number.isSafeInteger(log?.commit) && isRanges(log!.ranges);
}

export function isRanges(value: unknown): value is readonly TermRange[] {
  const isRange = (range: Partial<TermRange> | null): boolean =>
    [range?.term, range?.first, range?.last].every(Number.isSafeInteger) &&
    (range!.digest === undefined || typeof range!.digest === "string");
  return Array.isArray(value) && value.length <= 2 * RANGES_MAX && value.every(isRange);
}
