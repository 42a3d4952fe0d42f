import type { KeySpan } from "../../state/auth/mod.ts";
import { compareBytes, concatBytes, successor } from "../../base/bytes.ts";
import { INSPECTION_LOOKUPS_PER_STEP, INSPECTION_RESPONSE_SIZE_MAX } from "./limits.ts";
import type { Steps } from "../../base/steps.ts";
import type { KeyHead, Reader } from "./reader.ts";
import { clip, prefixSpan } from "../../base/key_spans.ts";

export interface FolderQuery {
  readonly prefix: Uint8Array;
  /** The separator of folder names. It must not be empty. */
  readonly delimiter: Uint8Array;
  /** Name of the last item before this page; empty: none. */
  readonly after: Uint8Array;
  readonly limit: number;
  /** The revision to read; 0 means the newest. */
  readonly revision: number;
}

/** A key, or a folder with the number of keys in it. */
export type FolderItem =
  | { readonly name: Uint8Array; readonly keyCount: number; readonly head?: undefined }
  | { readonly name: Uint8Array; readonly keyCount: 0; readonly head: KeyHead };

export interface FolderPage {
  readonly items: readonly FolderItem[];
  readonly more: boolean;
  readonly revision: number;
  /** Keys below the prefix, on all pages. */
  readonly keyCount: number;
}

/**
 * Lists one page of a folder. For each item it seeks the next key, and counts the keys if the item is a subfolder. At
 * the newest revision both take one index lookup, so the cost depends on the items, not on the keys below them.
 */
export function* listFolder(reader: Reader, query: FolderQuery): Steps<FolderPage> {
  const { prefix, delimiter, after, limit } = query;
  const revision = query.revision || reader.store.revision;
  const readable = clip(reader.spans(), prefixSpan(prefix));
  const items: FolderItem[] = [];
  let lookups = 0;
  let size = 0;

  function* countIn(spans: readonly KeySpan[]): Steps<number> {
    let count = 0;
    for (const span of spans) {
      count += yield* reader.count(span, revision);
      if (++lookups % INSPECTION_LOOKUPS_PER_STEP === 0) yield;
    }
    return count;
  }

  const keyCount = yield* countIn(readable);
  let from: Uint8Array | undefined = after.length === 0
    ? prefix
    : behind(concatBytes([prefix, after]), prefix.length, delimiter);
  for (const span of readable) {
    while (from !== undefined && (span.end === undefined || compareBytes(from, span.end) < 0)) {
      const start = compareBytes(from, span.start) < 0 ? span.start : from;
      if (++lookups % INSPECTION_LOOKUPS_PER_STEP === 0) yield;
      const [row] = yield* reader.rows({ start, end: span.end }, revision, 1);
      if (row === undefined) break;
      // A key that equals the prefix has an empty name. A page must not end with it, because an empty `after` would
      // request the first page again.
      const isFull = items.length >= limit || size > INSPECTION_RESPONSE_SIZE_MAX;
      if (isFull && items.at(-1)!.name.length > 0) return { items, more: true, revision, keyCount };
      const head = reader.headOf(row);
      const { key } = head;
      const end = folderEnd(key, prefix.length, delimiter);
      const name = key.slice(prefix.length, end);
      size += name.length + key.length;
      if (end === undefined) {
        items.push({ name, keyCount: 0, head });
        from = successor(key);
        continue;
      }
      const folder = prefixSpan(key.slice(0, end));
      items.push({ name, keyCount: yield* countIn(clip(readable, folder)) });
      from = folder.end;
    }
  }
  return { items, more: false, revision, keyCount };
}

/** Returns the first possible key after an item and its contents, or undefined if no key can follow. */
function behind(item: Uint8Array, prefixSize: number, delimiter: Uint8Array): Uint8Array | undefined {
  const end = folderEnd(item, prefixSize, delimiter);
  return end === undefined ? successor(item) : prefixSpan(item.slice(0, end)).end;
}

/** Returns the offset just after the first delimiter that follows the prefix, or undefined if the key has none. */
export function folderEnd(key: Uint8Array, prefixSize: number, delimiter: Uint8Array): number | undefined {
  const last = key.length - delimiter.length;
  for (let at = key.indexOf(delimiter[0], prefixSize); at >= 0 && at <= last; at = key.indexOf(delimiter[0], at + 1)) {
    let matched = 1;
    while (matched < delimiter.length && key[at + matched] === delimiter[matched]) matched++;
    if (matched === delimiter.length) return at + matched;
  }
  return undefined;
}
