import type { History } from "../history.ts";
import { HOT } from "../history_chunk.ts";
import type { ValueSegment } from "./value_segment.ts";

/** Sweeps value slabs until the cache is within its limits: see value_cache.ts. Its work is proportional to what it frees. */
export class EvictionJob {
  readonly #history: History;
  readonly #deliveredRevision: number;
  /** Segments that the job fills itself are not swept for their outdated values again. */
  readonly #sequenceEnd: number;
  /** Bytes swept since the job began, or last evicted a value. */
  #idleSize = 0;
  #segment: ValueSegment | undefined = undefined;
  /** Where its sweep ends: records may be moved to the end of the same segment. */
  #end = 0;
  /** Whether the segment was chosen for its outdated values, and so keeps all others. */
  #keepsCurrent = false;

  /** Watchers have had all events up to `deliveredRevision`, so values that were outdated by then are no `prev_kv` any more. */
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
        // The first round takes the second chance from hot values. What is left after two cannot be evicted.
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

  /** Returns its cost. */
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
