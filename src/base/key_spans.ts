/** Operations on spans of keys, used to intersect a caller's permissions with its query. */
import { partitionPoint } from "./binary_search.ts";
import { compareBytes, isFromKey, prefixEnd, successor } from "./bytes.ts";

/** The keys from `start` to before `end`, or to the last key if `end` is undefined. */
export interface KeySpan {
  readonly start: Uint8Array;
  readonly end: Uint8Array | undefined;
}

export const ALL_KEYS: readonly KeySpan[] = [{ start: new Uint8Array(0), end: undefined }];

export function singleSpan(key: Uint8Array): KeySpan {
  return { start: key, end: successor(key) };
}

/** The keys that a request selects by `key` and `rangeEnd`. */
export function rangeSpan(key: Uint8Array, rangeEnd: Uint8Array): KeySpan {
  if (rangeEnd.length === 0) return singleSpan(key);
  return { start: key, end: isFromKey(rangeEnd) ? undefined : rangeEnd };
}

/** All keys that begin with `prefix`. */
export function prefixSpan(prefix: Uint8Array): KeySpan {
  const end = prefixEnd(prefix);
  return { start: prefix, end: isFromKey(end) ? undefined : end };
}

/** The parts of the spans that lie in `bounds`. */
export function clip(spans: readonly KeySpan[], bounds: KeySpan): KeySpan[] {
  const clipped: KeySpan[] = [];
  for (let index = firstReaching(spans, bounds.start); index < spans.length; index++) {
    const { end } = spans[index];
    const start = compareBytes(spans[index].start, bounds.start) < 0 ? bounds.start : spans[index].start;
    if (bounds.end !== undefined && compareBytes(start, bounds.end) >= 0) break;
    clipped.push({
      start,
      end: end === undefined || (bounds.end !== undefined && compareBytes(bounds.end, end) < 0) ? bounds.end : end,
    });
  }
  return clipped;
}

/** Sorts the spans, and merges those that overlap or touch. */
export function unite(spans: readonly KeySpan[]): KeySpan[] {
  const united: KeySpan[] = [];
  for (const span of spans.toSorted((a, b) => compareBytes(a.start, b.start))) {
    const last = united.at(-1);
    if (last === undefined || last.end !== undefined && compareBytes(last.end, span.start) < 0) united.push(span);
    else if (last.end !== undefined && (span.end === undefined || compareBytes(span.end, last.end) > 0)) {
      united[united.length - 1] = { start: last.start, end: span.end };
    }
  }
  return united;
}

/** Whether the united `spans` contain every key of `span`. No key is empty, so "\0" is the first one. */
export function contains(spans: readonly KeySpan[], { start, end }: KeySpan): boolean {
  const first = start.length === 0 ? new Uint8Array(1) : start;
  const found = spans[firstReaching(spans, first)];
  if (found === undefined || compareBytes(found.start, first) > 0) return false;
  return found.end === undefined || (end !== undefined && compareBytes(end, found.end) <= 0);
}

/** Whether the united `spans` contain any key of `span`. */
export function overlaps(spans: readonly KeySpan[], { start, end }: KeySpan): boolean {
  const index = firstReaching(spans, start);
  if (index === spans.length) return false;
  return end === undefined || (compareBytes(spans[index].start, end) < 0 && compareBytes(start, end) < 0);
}

export function includes(spans: readonly KeySpan[], key: Uint8Array): boolean {
  const index = firstReaching(spans, key);
  return index < spans.length && compareBytes(spans[index].start, key) <= 0;
}

/** Returns the index of the first span that ends after `key`. */
function firstReaching(spans: readonly KeySpan[], key: Uint8Array): number {
  return partitionPoint(spans, ({ end }) => end !== undefined && compareBytes(end, key) <= 0);
}
