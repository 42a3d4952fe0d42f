import { copyBytes } from "../../base/memory/native_bytes.ts";
import { EVICTABLE, type HistoryChunk } from "./history_chunk.ts";
import { recordSizeAt } from "./record.ts";
import { MOVED, WASTE_SHARE_MAX } from "./slab.ts";
import type { StoreState } from "./state.ts";

/**
 * The fraction of a value cache slab that may be dead or unused. It is higher than for other slabs, because values are
 * costly to copy, and the cache's limit includes their dead bytes.
 */
const VALUE_WASTE_SHARE_MAX = 1 / 2;

/** Copies the live records of partly dead slabs together, so that those slabs can be freed. */
export class SlabPacking {
  isDone: boolean;
  readonly #state: StoreState;
  /** For each slab number, this holds 1 if the slab is to be emptied. */
  readonly #victims: Uint8Array;
  /** The next row to visit. */
  #row = 1;

  constructor(state: StoreState) {
    this.#state = state;
    this.#victims = new Uint8Array(state.slabs.count).map((_, number) => this.#isWasteful(number) ? 1 : 0);
    this.isDone = !this.#victims.includes(1);
  }

  /** Moves live records out of partly dead slabs for about `budget` units of work. Returns the remaining budget. */
  step(budget: number): number {
    const { history } = this.#state;
    let left = budget;
    for (let chunk = history.chunkFrom(this.#row); chunk !== undefined; chunk = history.chunkFrom(this.#row)) {
      let position = chunk.seek(Math.max(0, this.#row - chunk.firstRow));
      for (; position < chunk.count; position++) {
        left -= 0.02;
        if (!chunk.isRemoved(position)) left -= this.#visit(chunk, position);
        if (left < 0) {
          this.#row = chunk.rowAt(position) + 1;
          return left;
        }
      }
      this.#row = history.chunkEnd(chunk);
    }
    this.isDone = true;
    return left;
  }

  /** Moves a row's record and cached copy out of the slabs that are being emptied, and returns the cost. */
  #visit(chunk: HistoryChunk, position: number): number {
    const { history: { cache }, slabs } = this.#state;
    const isEvictable = (chunk.flagsAt(position) & EVICTABLE) !== 0;
    let cost = 0;
    if (isEvictable && chunk.isInMemory(position)) {
      const from = chunk.valueSlabAt(position);
      if (this.#isVictim(from)) cost = 1 + cache.move(chunk, position) / 256;
    }
    const from = chunk.slabAt(position);
    if ((isEvictable && !chunk.isStub(position)) || !this.#isVictim(from)) return cost;
    const bytes = slabs.buffers[from];
    const start = chunk.offsetAt(position);
    const size = recordSizeAt(bytes, start);
    slabs.reserve(size, MOVED);
    copyBytes(bytes, start, start + size, slabs.buffers[slabs.slab], slabs.offset);
    chunk.setAddress(position, slabs.slab, slabs.offset);
    slabs.markDead(from, size);
    return cost + 1 + size / 256;
  }

  /** Checks the waste again, because a freed slab's number may have been reused for a new slab. */
  #isVictim(slab: number): boolean {
    return slab < this.#victims.length && this.#victims[slab] === 1 && this.#isWasteful(slab);
  }

  #isWasteful(slab: number): boolean {
    const { slabs, history: { cache } } = this.#state;
    return slabs.isWasteful(slab, cache.ownsSlab(slab) ? VALUE_WASTE_SHARE_MAX : WASTE_SHARE_MAX);
  }
}
