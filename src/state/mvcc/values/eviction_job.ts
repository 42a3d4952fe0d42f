import type { History } from "../history.ts";
import { HOT } from "../history_chunk.ts";
import type { ValueSegment } from "./value_segment.ts";

/**
 * Sweeps value slabs until the cache is within its limits: see value_cache.ts. Its work is proportional to what it
 * frees.
 */
export class EvictionJob {
  readonly #history: History;
  readonly #deliveredRevision: number;
  /**
   * Segments (the record lists of value slabs) from this sequence number on were filled after the job began. It does
   * not sweep them for outdated values.
   */
  readonly #sequenceEnd: number;
  /** Bytes swept since the job began, or last evicted a value. */
  #idleSize = 0;
  #segment: ValueSegment | undefined = undefined;
  /**
   * The entry at which the sweep of `#segment` stops. Records may be moved to the end of the same segment meanwhile.
   */
  #end = 0;
  /** Whether the segment was chosen for its outdated values. Its current values then stay in memory. */
  #keepsCurrent = false;

  /**
   * Watchers have had all events up to `deliveredRevision`, so values that were outdated by then are no longer needed
   * as `prev_kv`.
   */
  constructor(history: History, deliveredRevision: number) {
    this.#history = history;
    this.#deliveredRevision = deliveredRevision;
    this.#sequenceEnd = history.cache.sequence;
  }

  /** Works for about `budget` units. Returns whether it is done. */
  step(budget: number): boolean {
    const { cache, files } = this.#history;
    if (files.newest === undefined) return true;
    for (let left = budget; left >= 0;) {
      const segment = this.#segment;
      if (segment !== undefined && segment.swept < this.#end && (this.#keepsCurrent || cache.isFull)) {
        left -= this.#sweepNext(segment);
        // Give up after two passes over the cache without an eviction. The first pass clears the HOT (recently used)
        // flags, so values that survive the second cannot be evicted.
        if (this.#idleSize > 2 * cache.size) return true;
      } else if (this.#choose()) {
        left -= this.#history.slabs.count / 16;
      } else {
        cache.onEvictionDone();
        return true;
      }
    }
    return false;
  }

  #choose(): boolean {
    const { cache } = this.#history;
    this.#segment = cache.isFull || cache.hasManyOutdated ? cache.mostOutdated(this.#sequenceEnd) : undefined;
    this.#keepsCurrent = this.#segment !== undefined;
    if (this.#segment === undefined && cache.isFull) this.#segment = cache.oldest();
    this.#end = this.#segment?.writtenCount ?? 0;
    return this.#segment !== undefined;
  }

  /** Evicts or moves the segment's next record, and returns the cost in budget units. */
  #sweepNext(segment: ValueSegment): number {
    const history = this.#history;
    const { cache } = history;
    const index = segment.swept;
    const size = cache.sweepNext(segment);
    const position = history.find(segment.rowAt(index));
    const { chunk } = history;
    const isHere = position >= 0 && chunk.isInMemory(position) && chunk.valueSlabAt(position) === segment.slab &&
      chunk.valueOffsetAt(position) === segment.offsetAt(index);
    if (!isHere) return 0.5;
    const flags = chunk.flagsAt(position);
    const isWanted = chunk.endsAt(position) > this.#deliveredRevision && (this.#keepsCurrent || (flags & HOT) !== 0);
    if (!isWanted && cache.evict(chunk, position)) {
      this.#idleSize = 0;
      return 4;
    }
    if (!this.#keepsCurrent) chunk.setFlags(position, flags & ~HOT);
    this.#idleSize += size;
    return 2 + cache.move(chunk, position) / 256;
  }
}
