/** Finds a fork between two summaries of a Raft log, which cluster/membership/failover_log.ts explains and builds. */

/** The entries `first` to `last` were written in `term`. */
export interface TermRange {
  readonly term: number;
  readonly first: number;
  readonly last: number;
  /**
   * The checksum of the term's first entry with data, or "" while there is none. Undefined if the beginning of the term
   * was not seen.
   */
  readonly digest?: string | undefined;
}

export interface FailoverLog {
  /** The ranges, oldest first. */
  readonly ranges: readonly TermRange[];
  /** The index of the last entry that is known to be committed. */
  readonly commit: number;
}

/** Whether the two logs provably have different entries at one index, and Raft would not correct that. */
export function areForked(a: FailoverLog, b: FailoverLog): boolean {
  return contradicts(a, b) || contradicts(b, a);
}

/**
 * Whether a range of `log` contradicts one of `other` in the same or an earlier term. Members check this every second,
 * so it takes a single pass.
 */
function contradicts(log: FailoverLog, { ranges, commit }: FailoverLog): boolean {
  let next = 0;
  /** The last index that the second log has committed in a term before that of `range`; -1 if there is none. */
  let committed = -1;
  return log.ranges.some((range) => {
    for (; next < ranges.length && ranges[next].term < range.term; next++) {
      if (ranges[next].first <= commit) committed = Math.min(ranges[next].last, commit);
    }
    for (let same = next; same < ranges.length && ranges[same].term === range.term; same++) {
      if (haveOtherLeaders(range, ranges[same])) return true;
    }
    // Terms never decrease along a log. Uncommitted entries of another term are not a fork, since Raft replaces them.
    return range.first <= Math.min(log.commit, committed);
  });
}

/**
 * Whether two overlapping ranges of one term were written by different leaders. Uncommitted entries count too, since
 * Raft would treat them as equal and keep both.
 */
function haveOtherLeaders(x: TermRange, y: TermRange): boolean {
  if (x.digest === undefined || y.digest === undefined || x.last < y.first || y.last < x.first) return false;
  return x.first !== y.first || (x.digest !== y.digest && x.digest !== "" && y.digest !== "");
}
