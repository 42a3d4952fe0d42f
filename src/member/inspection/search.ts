import { successor } from "../../base/bytes.ts";
import { INSPECTION_LOOKUPS_PER_STEP } from "./limits.ts";
import { RECORD_FULL, RecordView, type Store } from "../../state/mvcc/mod.ts";
import { Needle } from "./needle.ts";
import { type KeyHead, keyHead, type Reader } from "./reader.ts";
import { clip, prefixSpan } from "../../base/key_spans.ts";

/** Bytes that a search looks at in one step: about half a millisecond. */
const SEARCH_SIZE_PER_STEP = 512 * 1024;
/** Only this many bytes of each value are searched. Longer values are unlikely to be text. */
const SEARCHED_VALUE_SIZE_MAX = 1024 * 1024;

export interface SearchQuery {
  readonly prefix: Uint8Array;
  /** The text to find. It must not be empty. */
  readonly text: Uint8Array;
  readonly inValues: boolean;
  readonly limit: number;
}

export interface SearchMatch {
  readonly head: KeyHead;
  /** The part of the value around the match; empty if the match is in the key. */
  readonly excerpt: Uint8Array;
  readonly excerptOffset: number;
}

export interface SearchProgress {
  /** The matches found since the last progress report. */
  readonly matches: readonly SearchMatch[];
  readonly searchedKeys: number;
  readonly totalKeys: number;
  /** There are more matches than were asked for. */
  readonly more: boolean;
}

const EXCERPT_SIZE_MAX = 200;
/** Bytes that an excerpt shows before the text. */
const EXCERPT_BEFORE = 40;

/**
 * Searches a batch of keys per step, at their newest revision, and yields its progress. Between steps it keeps only the
 * key at which to continue.
 */
export function* search(
  reader: Reader,
  query: SearchQuery,
): Generator<SearchProgress | Promise<void> | undefined, void, undefined> {
  const { prefix, text, inValues, limit } = query;
  const needle = new Needle(text);
  const stored = new RecordView();
  let totalKeys = 0;
  for (const span of clip(reader.spans(), prefixSpan(prefix))) totalKeys += yield* reader.count(span, 0);
  yield { matches: [], searchedKeys: 0, totalKeys, more: false };
  let searchedKeys = 0;
  let matchCount = 0;
  let { start: from, end } = prefixSpan(prefix);
  for (;;) {
    const [span] = clip(reader.spans(), { start: from, end });
    if (span === undefined) break;
    const rows = yield* reader.rows(span, 0, INSPECTION_LOOKUPS_PER_STEP);
    const matches: SearchMatch[] = [];
    let sizeLeft = SEARCH_SIZE_PER_STEP;
    const copies = inValues && reader.store.hasStubs ? yield* reader.records(portionOf(reader.store, rows)) : undefined;
    for (let i = 0; i < (copies ?? rows).length; i++) {
      if (copies === undefined && inValues) reader.store.readRecord(rows[i], stored);
      else if (copies === undefined) reader.store.readHead(rows[i], stored);
      const record = copies?.[i] ?? stored;
      from = successor(record.key());
      const match = matchOf(record, needle, inValues);
      searchedKeys++;
      if (match !== undefined) {
        if (matchCount++ === limit) return yield { matches, searchedKeys, totalKeys, more: true };
        matches.push({ ...match, head: keyHead(record) });
      }
      sizeLeft -= inValues ? record.end - record.start : record.keyEnd - record.keyStart;
      if (sizeLeft < 0) break;
    }
    yield { matches, searchedKeys, totalKeys: Math.max(totalKeys, searchedKeys), more: false };
    if (rows.length > 0) continue;
    if (span.end === undefined) break;
    from = span.end;
  }
}

/** Returns the leading rows that one step searches: up to the one that takes their size past SEARCH_SIZE_PER_STEP. */
function portionOf(store: Store, rows: readonly number[]): number[] {
  let count = 0;
  for (let size = 0; count < rows.length && size <= SEARCH_SIZE_PER_STEP; count++) {
    size += store.recordSize(rows[count], RECORD_FULL);
  }
  return rows.slice(0, count);
}

function matchOf(record: RecordView, needle: Needle, inValues: boolean): Omit<SearchMatch, "head"> | undefined {
  const { bytes, keyStart, keyEnd, valueStart, valueEnd } = record;
  if (needle.find(bytes, keyStart, keyEnd) >= 0) return { excerpt: new Uint8Array(0), excerptOffset: 0 };
  if (!inValues) return undefined;
  const at = needle.find(bytes, valueStart, Math.min(valueEnd, valueStart + SEARCHED_VALUE_SIZE_MAX));
  if (at < 0) return undefined;
  const start = Math.max(valueStart, at - EXCERPT_BEFORE);
  return {
    excerpt: bytes.slice(start, Math.min(valueEnd, start + EXCERPT_SIZE_MAX)),
    excerptOffset: start - valueStart,
  };
}
