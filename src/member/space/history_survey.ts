import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import type { Job, JobState } from "../../base/steps.ts";
import { NO_ROW, RecordView, rowMemorySize, type Store } from "../../state/mvcc/mod.ts";

const ROWS_PER_STEP = JOB_STEP_BUDGET / 4;
/** The distance between two candidate compactions (`marks`), as a fraction of the size of all rows. */
const MARK_SHARE = 1 / 1024;

/** Two sizes of MVCC records, in bytes: what they need in the database, and the memory that cannot be evicted. */
export interface Sizes {
  stored: number;
  memory: number;
}

/** What a compaction at `revision` frees. */
export interface CompactionPoint extends Readonly<Sizes> {
  readonly revision: number;
}

/** One pass over the history, which finds what a compaction at each revision would free. */
export class HistorySurvey implements Job {
  /** The size of the rows that are not the current value of a key. */
  readonly history: Sizes = { stored: 0, memory: 0 };
  /** How far the size of the live keys has fallen from its peak in the retained history. */
  readonly decline: Sizes = { stored: 0, memory: 0 };
  /**
   * The size of the tombstones of deleted keys. Each key that is created later subtracts one average tombstone.
   * `Reclaimer` adds this size to the peak size of the live keys.
   */
  readonly tombstones: Sizes = { stored: 0, memory: 0 };
  /** The candidate compactions, by ascending revision. */
  readonly marks: CompactionPoint[] = [];
  /** The store's revision at the end of the pass. */
  revision = 0;
  readonly #store: Store;
  readonly #compactRevision: number;
  readonly #onDone: (survey: HistorySurvey) => void;
  readonly #view = new RecordView();
  #row: number;
  #tombstoneCount = 0;

  constructor(store: Store, onDone: (survey: HistorySurvey) => void) {
    this.#store = store;
    this.#compactRevision = store.compactRevision;
    this.#onDone = onDone;
    this.#row = store.rowAtOrAfter(Math.max(store.compactRevision, 1)) - 1;
  }

  /** Whether the survey is still valid. A compaction or an installed snapshot invalidates it. */
  describes(store: Store): boolean {
    return store === this.#store && store.compactRevision === this.#compactRevision;
  }

  step(): JobState {
    const store = this.#store;
    const { history, decline } = this;
    const storedMin = MARK_SHARE * store.storedSize;
    const memoryMin = MARK_SHARE * store.unevictableSize;
    for (let count = 0; count < ROWS_PER_STEP; count++) {
      const row = this.#row = store.nextRow(this.#row);
      if (row >= store.endRow) {
        this.#mark(this.revision = store.revision, 1, 1);
        this.#onDone(this);
        return "done";
      }
      const previous = store.previousKeptRow(row);
      const hadValue = previous !== NO_ROW && !store.isTombstone(previous);
      if (hadValue) this.#add(previous, 1, history, decline);
      if (!store.isTombstone(row)) {
        this.#add(row, -1, decline);
        if (!hadValue) this.#discountTombstone();
      } else if (hadValue) {
        this.#add(row, 1, history, this.tombstones);
        this.#tombstoneCount++;
      } else this.#add(row, 1, history);
      this.#mark(store.rowMain(row), storedMin, memoryMin);
    }
    return "running";
  }

  #add(row: number, sign: 1 | -1, ...sums: Sizes[]): void {
    this.#store.readHead(row, this.#view);
    const memory = rowMemorySize(this.#view);
    const stored = this.#store.storedSizeOf(row);
    for (const sum of sums) {
      sum.stored = Math.max(0, sum.stored + sign * stored);
      sum.memory = Math.max(0, sum.memory + sign * memory);
    }
  }

  /**
   * Subtracts one average tombstone from `tombstones` when a key is created. Otherwise short-lived keys, such as locks,
   * would keep raising the peak size that `Reclaimer` computes.
   */
  #discountTombstone(): void {
    if (this.#tombstoneCount === 0) return;
    const keptShare = 1 - 1 / this.#tombstoneCount--;
    this.tombstones.stored *= keptShare;
    this.tombstones.memory *= keptShare;
  }

  #mark(revision: number, storedMin: number, memoryMin: number): void {
    const { stored, memory } = this.history;
    const last = this.marks.at(-1);
    const hasGrown = stored - (last?.stored ?? 0) >= storedMin || memory - (last?.memory ?? 0) >= memoryMin;
    if (hasGrown && revision > this.#compactRevision) this.marks.push({ revision, stored, memory });
  }
}
