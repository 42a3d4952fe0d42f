/** Paginated reads of large ranges. All pages are read at the same revision. */

import { prefixEnd, successor } from "../base/bytes.ts";
import { rawText } from "../base/text/raw_text.ts";
import type { Caller } from "./caller.ts";
import { Entry } from "./entry.ts";
import type { ReadOptions } from "./key_values.ts";
import { type Init, type KeyValue, KV, type RangeRequest } from "./messages/mod.ts";
import { type KeyRange, prefixRange, toBytes } from "./range.ts";

/** Without `pageSize`, the first page has few keys, since values may be large. Later pages approach PAGE_SIZE bytes. */
const FIRST_PAGE_COUNT = 32;
const PAGE_COUNT_MAX = 1024;
const PAGE_SIZE = 2 * 1024 * 1024;
/** The number of keys that `children` requests per page. The next page skips the rest of the last folder seen. */
const NAMES_PAGE_COUNT = 256;

export interface ScanOptions extends ReadOptions {
  /** Entries per request. Default: as many as would take 2 MiB, judged by the previous page, and at most 1,024. */
  readonly pageSize?: number;
}

/** The entries of a `scan`, for `for await`. */
export interface Scan extends AsyncGenerator<Entry, void, undefined> {
  /** The revision that is read, or 0 before the first response. Watch from `revision + 1` to miss no change. */
  readonly revision: number;
}

class Pages {
  revision: bigint;
  hasMore = true;
  readonly #caller: Caller;
  readonly #options: ReadOptions;

  constructor(caller: Caller, options: ReadOptions) {
    this.#caller = caller;
    this.#options = options;
    this.revision = BigInt(options.revision ?? 0);
  }

  async read(request: Init<RangeRequest>): Promise<readonly KeyValue[]> {
    const at = { revision: this.revision, serializable: !!this.#options.isSerializable };
    const { kvs, more, header } = await this.#caller.call(KV.range, { ...request, ...at }, this.#options);
    this.revision ||= header!.revision;
    this.hasMore = more;
    return kvs;
  }
}

export function scan(caller: Caller, range: KeyRange, options: ScanOptions): Scan {
  const pages = new Pages(caller, options);
  const { signal } = options;
  async function* entries(): AsyncGenerator<Entry, void, undefined> {
    for (let { key } = range, count = FIRST_PAGE_COUNT;;) {
      const kvs = await pages.read({ ...range, key, limit: BigInt(options.pageSize || count) });
      for (const kv of kvs) {
        // Stop in mid-page if the scan is aborted or the client closed, with the same error as a canceled request.
        if (signal?.aborted || caller.closed.aborted) await caller.waitFor(undefined, signal);
        yield new Entry(kv);
      }
      if (!pages.hasMore) return;
      key = successor(kvs.at(-1)!.key);
      const size = kvs.reduce((sum, kv) => sum + kv.key.length + kv.value.length, 0);
      count = Math.min(4 * count, PAGE_COUNT_MAX, Math.ceil(count * PAGE_SIZE / size));
    }
  }
  return Object.defineProperty(entries(), "revision", { get: () => Number(pages.revision) }) as Scan;
}

export async function children(
  caller: Caller,
  prefix: Uint8Array,
  delimiter: string,
  options: ReadOptions,
): Promise<string[]> {
  const pages = new Pages(caller, options);
  const range = prefixRange(prefix);
  const names = new Set<string>();
  for (let { key } = range; pages.hasMore;) {
    for (const kv of await pages.read({ ...range, key, limit: BigInt(NAMES_PAGE_COUNT), keys_only: true })) {
      const rest = rawText(kv.key.subarray(prefix.length));
      const end = rest.indexOf(delimiter);
      const name = end < 0 ? rest : rest.slice(0, end + delimiter.length);
      if (name === "" || names.has(name)) continue;
      names.add(name);
      key = end < 0 ? successor(kv.key) : prefixEnd(kv.key.subarray(0, prefix.length + toBytes(name).length));
    }
  }
  return [...names];
}
