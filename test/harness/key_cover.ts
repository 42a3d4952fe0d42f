/** A simple model of key ranges, for tests that check permissions. A key is a string with one code unit per byte. */

/** `rangeEnd` is as in a RangeRequest: "" selects only `key`, and "\0" selects all keys from `key` on. */
export interface KeyRange {
  readonly key: string;
  readonly rangeEnd: string;
}

/**
 * Whether `others` together contain every key of `range`. Between two adjacent bounds, all keys are covered or none is.
 */
export function isCovered(range: KeyRange, others: readonly KeyRange[]): boolean {
  const [start, end] = boundsOf(range);
  const between = others.flatMap(boundsOf).filter((bound) => bound > start && bound < end);
  return [start, ...between].every((key) =>
    others.some((other) => {
      const [from, to] = boundsOf(other);
      return from <= key && key < to;
    })
  );
}

/** This string sorts after every key. */
const INFINITY = "\uffff";

/** Returns the range's inclusive start and exclusive end. */
function boundsOf({ key, rangeEnd }: KeyRange): readonly [string, string] {
  if (rangeEnd === "") return [key, `${key}\0`];
  return [key, rangeEnd === "\0" ? INFINITY : rangeEnd];
}
