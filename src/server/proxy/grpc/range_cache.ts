/**
 * Caches the responses to serializable ranges. An entry is dropped when a write of its keys passes through this proxy,
 * when its space is needed, or after CACHE_TTL_MS. The proxy learns of other writes, and of revoked permissions and
 * tokens, only by asking.
 */

import { type Interval, IntervalTree } from "../../../base/interval_tree.ts";
import { rangeSpan } from "../../../base/key_spans.ts";
import { PROXY_CACHE_SIZE_MAX, PROXY_CACHED_RANGE_SIZE_MAX, PROXY_CACHED_RANGES_MAX } from "./limits.ts";
import { rangeQueryId, type RangeRequest } from "../../../base/range_request.ts";

/** How long a response is served without asking the cluster again, counted from when the request for it was sent. */
export const CACHE_TTL_MS = 2000;

interface Cached {
  /** When the entry expires, in monotonic milliseconds. */
  readonly untilMs: number;
  /** The entry's size in bytes, including its keys. */
  readonly size: number;
  readonly response: Uint8Array;
  /** The revision that was asked for; 0 or less: the current one. */
  readonly revision: number;
  /** The keys whose change invalidates the entry. Undefined for a read of a past revision, which cannot change. */
  readonly interval: Interval | undefined;
}

export class RangeCache {
  /** The entries, least recently used first. */
  readonly #cached = new Map<string, Cached>();
  /** The IDs of the entries that read the current revision, by key range. */
  readonly #present = new IntervalTree<Set<string>>();
  #size = 0;
  /** The revision of the newest write through this proxy. Older responses may lack that write, and are not cached. */
  #changeRevision = 0;
  hitCount = 0;
  missCount = 0;

  get count(): number {
    return this.#cached.size;
  }

  /**
   * Returns the cached response to a Range request, or undefined if it is missing or expired. `asker` identifies the
   * caller, since callers with different permissions must not share responses.
   */
  get(request: RangeRequest, asker: string, nowMs: number): Uint8Array | undefined {
    const id = rangeQueryId(request) + asker;
    const found = this.#cached.get(id);
    if (found === undefined || nowMs >= found.untilMs) {
      this.#remove(id);
      this.missCount++;
      return undefined;
    }
    this.hitCount++;
    this.#cached.delete(id);
    this.#cached.set(id, found);
    return found.response;
  }

  /**
   * Keeps a response that was requested at `askedMs` and given at `responseRevision`. Its bytes, and those of the
   * request, are copied. The response to a linearizable read only refreshes an existing entry, because most such reads
   * are not repeated as serializable ones within the TTL.
   */
  add(request: RangeRequest, asker: string, response: Uint8Array, responseRevision: number, askedMs: number): void {
    const { revision } = request;
    const id = rangeQueryId(request) + asker;
    if (responseRevision < this.#changeRevision || !(request.serializable || this.#cached.has(id))) return;
    this.#remove(id);
    const size = response.length + 3 * id.length;
    if (size > PROXY_CACHED_RANGE_SIZE_MAX) return;
    const interval = revision <= 0 ? rangeSpan(request.key.slice(), request.rangeEnd.slice()) : undefined;
    this.#cached.set(id, { untilMs: askedMs + CACHE_TTL_MS, size, response: response.slice(), revision, interval });
    if (interval !== undefined) {
      const { start, end } = interval;
      const sameKeys = this.#present.get(start, end);
      if (sameKeys === undefined) this.#present.set(start, end, new Set([id]));
      else sameKeys.add(id);
    }
    this.#size += size;
    for (const oldest of this.#cached.keys()) {
      if (this.#cached.size <= PROXY_CACHED_RANGES_MAX && this.#size <= PROXY_CACHE_SIZE_MAX) return;
      this.#remove(oldest);
    }
  }

  /** Drops the entries that overlap a key range which was written at `revision` (0 if unknown). */
  forget(key: Uint8Array, rangeEnd: Uint8Array, revision: number): void {
    this.#changeRevision = Math.max(this.#changeRevision, revision);
    const touched: Set<string>[] = [];
    if (rangeEnd.length === 0) this.#present.stab(key, 0, key.length, touched);
    else this.#present.overlapping(rangeSpan(key, rangeEnd), touched);
    for (const ids of touched) for (const id of [...ids]) this.#remove(id);
  }

  /** Drops the entries for revisions before `revision`, since reading those must fail after the compaction. */
  compact(revision: number): void {
    for (const [id, cached] of this.#cached) if (cached.revision > 0 && cached.revision < revision) this.#remove(id);
  }

  #remove(id: string): void {
    const cached = this.#cached.get(id);
    if (cached === undefined) return;
    this.#cached.delete(id);
    this.#size -= cached.size;
    if (cached.interval === undefined) return;
    const { start, end } = cached.interval;
    const sameKeys = this.#present.get(start, end)!;
    sameKeys.delete(id);
    if (sameKeys.size === 0) this.#present.delete(start, end);
  }
}
