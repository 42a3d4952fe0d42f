/**
 * The physical part of a compaction at revision C, in steps: rows that no read at C or later can see are removed from
 * history, index and slabs. A row stays if it is the newest of its key up to C, unless it is a tombstone from before C
 * (etcd keeps a tombstone at C itself until a later compaction).
 *
 *     sweep:  every row up to C is hashed in order, and removed unless it stays
 *     move:   the live records of partly dead slabs are copied together, so that those slabs can be freed
 *     prune:  the file offsets ("locations") kept for removed rows are dropped, if they are many
 *
 * Compactions run one after another in the order they were scheduled, and wait for pins below their revision.
 */

import { assert } from "../../base/assert.ts";
import { survivesCompaction, TOMBSTONE } from "./history_chunk.ts";
import { RevisionHash } from "./revision_hash.ts";
import { SlabPacking } from "./slab_packing.ts";
import type { StoreState } from "./state.ts";
import type { SourceFile } from "./values/value_files.ts";
import { ValueLocations } from "./values/value_locations.ts";

export type CompactionState = "running" | "waiting" | "done";

const SWEEP = 0;
const MOVE = 1;
const PRUNE = 2;
const DONE = 3;

/** The list of value offsets in a database file is pruned once it outnumbers the store's rows by this factor. */
const LOCATIONS_PER_ROW_MAX = 1.5;

export class CompactionJob {
  readonly revision: number;
  /** Rows removed so far. */
  removedCount = 0;
  /** The hash kept for HashKV. Undefined until the job is done, and where none is wanted. */
  hash: number | undefined = undefined;

  readonly #state: StoreState;
  /** The store's unfinished compactions, oldest first, including this one. */
  readonly #queue: CompactionJob[];
  /** The compact revision before this one. */
  readonly #previousRevision: number;
  #hash: RevisionHash | undefined;
  #hasLiveKeys = false;
  #phase = SWEEP;
  // The next row to visit.
  #row = 1;
  #packing: SlabPacking | undefined = undefined;
  #pruning: { readonly source: SourceFile; readonly kept: ValueLocations; index: number } | undefined = undefined;

  constructor(
    state: StoreState,
    queue: CompactionJob[],
    revision: number,
    previousRevision: number,
    isHashed: boolean,
  ) {
    this.#state = state;
    this.#queue = queue;
    this.revision = revision;
    this.#previousRevision = previousRevision;
    this.#hash = isHashed ? new RevisionHash(state.history) : undefined;
  }

  /**
   * Advances the compaction by about `budget` units of work, removing at most `removalsMax` rows. Unfinished older
   * compactions run first. Returns "waiting" if a reader has pinned an older revision: try again later.
   */
  step(budget: number, removalsMax = Infinity): CompactionState {
    const { pins } = this.#state;
    let left = budget;
    while (this.#phase !== DONE) {
      const job = this.#queue[0];
      if (pins.isBlocked(job.revision)) return "waiting";
      if (left < 0) return "running";
      if (job.#phase === SWEEP) left = job.#sweep(left, removalsMax);
      else left = job.#phase === MOVE ? job.#move(left) : job.#prune(left);
      if (job.#phase === DONE) this.#queue.shift();
    }
    return "done";
  }

  /** Whether the job has started, and so may have removed rows. */
  get hasBegun(): boolean {
    return this.#phase !== SWEEP || this.#row > 1;
  }

  /**
   * Call this periodically while `step` returns "waiting". It aborts responses that block the compaction, if their
   * clients have read nothing since the last call or are still reading after many calls.
   */
  breakIdlePins(): void {
    // Later compactions wait for the same responses. Checking again for them would make active readers look idle.
    if (this.#queue[0] === this) this.#state.pins.breakIdle(this.revision);
  }

  get isDone(): boolean {
    return this.#phase === DONE;
  }

  /**
   * Hashes the rows up to the compact revision, removes those that do not survive, and returns the remaining budget. As
   * in etcd, a row at or before the previous compaction is hashed only if it survives this one. etcd has two
   * exceptions, for an empty set of survivors and for tombstones at the previous compaction. Neither can apply, because
   * a row of the compacted revision itself always survives.
   */
  #sweep(budget: number, removalsMax: number): number {
    const history = this.#state.history;
    // Skip the hash if a snapshot has replaced this store, since it will never be requested. Also skip it if a value on
    // disk is damaged, since a hash computed from stored checksums would hide the damage.
    if (history.files.isClosed || history.files.damaged.size > 0) this.#hash = undefined;
    const removedMax = this.removedCount + removalsMax;
    let left = budget;
    for (let chunk = history.chunkFrom(this.#row); chunk !== undefined; chunk = history.chunkFrom(this.#row)) {
      let position = chunk.seek(Math.max(0, this.#row - chunk.firstRow));
      for (; position < chunk.count; position++) {
        if (chunk.isRemoved(position)) continue;
        const main = chunk.mainAt(position);
        if (main > this.revision) {
          history.tidy(chunk);
          return this.#beginMove(left);
        }
        const ends = chunk.endsAt(position);
        const flags = chunk.flagsAt(position);
        const survives = survivesCompaction(this.revision, main, ends, flags);
        if (survives && (flags & TOMBSTONE) === 0) this.#hasLiveKeys = true;
        if (this.#hash !== undefined && (main > this.#previousRevision || survives)) {
          left -= 0.2 + this.#hash.addWithoutReading(chunk, position) / 256;
        }
        if (!survives) {
          const row = chunk.rowAt(position);
          this.#state.observer?.onCompacting(row);
          if (ends === Infinity) {
            this.#removeKey(row);
            left -= 5;
          }
          history.remove(chunk, position);
          this.removedCount++;
          left -= 0.5;
          if (this.removedCount >= removedMax) left = -1;
        }
        left -= 0.05;
        if (left < 0) {
          this.#row = chunk.rowAt(position) + 1;
          if (position + 1 === chunk.count) history.tidy(chunk);
          return left;
        }
      }
      this.#row = history.chunkEnd(chunk);
      history.tidy(chunk);
      // Charge the step's budget for `tidy`, which may have copied the chunk's arrays to pack it.
      left -= 100;
      if (left < 0) return left;
    }
    return this.#beginMove(left);
  }

  /** Removes the key of `row` from the index. `row` is its newest row, a tombstone that the caller then removes. */
  #removeKey(row: number): void {
    const { history, index } = this.#state;
    history.locateKey(row);
    const entry = index.find(history.keyBytes, history.keyStart, history.keySize);
    assert(entry === -row, "a tombstone without a later row is its key's entry");
    index.removeFound();
  }

  #beginMove(left: number): number {
    this.#packing = new SlabPacking(this.#state);
    this.#phase = MOVE;
    if (this.#packing.isDone) this.#beginPrune();
    return left;
  }

  #move(budget: number): number {
    const left = this.#packing!.step(budget);
    if (this.#packing!.isDone) this.#beginPrune();
    return left;
  }

  #beginPrune(): void {
    const { files: { newest: source }, rowCount } = this.#state.history;
    if (source === undefined || source.locations.count <= LOCATIONS_PER_ROW_MAX * rowCount) return this.#finish();
    this.#pruning = { source, kept: new ValueLocations(), index: 0 };
    this.#phase = PRUNE;
  }

  /** Copies the locations of surviving rows to a new list. The old list stays in use, and may grow, until the end. */
  #prune(budget: number): number {
    const pruning = this.#pruning!;
    const { source, kept } = pruning;
    const { locations } = source;
    let left = budget;
    for (; pruning.index < locations.count; pruning.index++, left -= 0.2) {
      if (left < 0) return left;
      const { index } = pruning;
      const row = locations.rowAt(index);
      if (this.#state.history.find(row) >= 0) kept.add(row, locations.positionAt(index), locations.checksumAt(index));
    }
    source.locations = kept;
    this.#pruning = undefined;
    this.#finish();
    return left;
  }

  #finish(): void {
    this.#phase = DONE;
    const state = this.#state;
    state.finishedCompactRevision = this.revision;
    state.history.files.prune(this.revision);
    if (this.#hash === undefined || state.history.files.damaged.size > 0) return;
    this.hash = this.#hash.stream.sum();
    state.rememberHash({
      hash: this.hash,
      hashRevision: this.revision,
      compactRevision: this.#previousRevision,
      hasNoLiveKeys: this.#hasLiveKeys ? undefined : true,
    });
  }
}
