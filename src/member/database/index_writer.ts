/**
 * Keeps the index file up to date, after each write of the database: it appends the new rows where it can, and else
 * writes all rows. A failure is a warning, because the file is only a cache.
 *
 * A rewrite gets its index before the new file takes the old one's place, so a restart finds a matching index at any
 * time. But no index may use the disk space that a running rewrite needs.
 *
 * A whole index omits the rows that the state's compaction removes, even if the database still has them. The next start
 * would remove them anyway.
 */

import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import { DiskError, WriteGivenUp } from "../../io/disk.ts";
import {
  DESCRIPTOR_SIZE,
  type Pin,
  type RevisionCursor,
  ROW_BATCH_FORMAT,
  type RowBatches,
  RowNumbers,
  type Store,
} from "../../state/mvcc/mod.ts";
import { fingerprintOf } from "../../storage/bolt/mod.ts";
import type { DataDirectory } from "../../storage/data_directory.ts";
import type { WritePace } from "../../storage/database.ts";
import { requireSpace, writeAdvice } from "../../storage/free_space.ts";
import type { IndexedState, IndexFile } from "../../storage/index_file.ts";
import type { MemberOptions } from "../common/mod.ts";
import type { WrittenFile } from "./checkpoint/file.ts";
import { describes } from "./index_start.ts";

/** A smaller database has no index: a start reads all of it in less than a tenth of a second. */
const INDEXED_SIZE_MIN = 64 << 20;
/**
 * An index file is written only if its size is at most this share of the database's, and is dropped at twice the share.
 * With values not much larger than their keys, the index would repeat the database's writes, and a start would be no
 * faster.
 */
const INDEX_SHARE_MAX = 0.25;
/**
 * Estimating the index's size scans all rows. If the index was too large, the estimate is repeated only after the
 * database has grown by this factor.
 */
const INDEX_ESTIMATE_GROWTH = 1.25;
/** After a failure the index is not written for this long. */
const INDEX_RETRY_MS = 60_000;

export class IndexWriter {
  readonly #options: MemberOptions;
  readonly #directory: DataDirectory;
  readonly #spareSize: () => number;
  /** Bytes of revisions in the database when an index was last found not to be worth its cost. */
  #refusedSize = 0;
  #retryAtMs = -Infinity;

  /** `spareSize` returns how many more bytes the index files may take. It is negative if they take too many. */
  constructor(options: MemberOptions, directory: DataDirectory, spareSize: () => number) {
    this.#options = options;
    this.#directory = directory;
    this.#spareSize = spareSize;
  }

  /**
   * Updates the index to match `file`, the current database. The caller pins the state's compact revision until this
   * resolves. By then no index of a replaced database is left, unless the disk has failed.
   */
  async update(store: Store, file: WrittenFile, pace: WritePace): Promise<void> {
    try {
      await this.#update(this.#directory.index, store, file, pace);
    } catch (error) {
      if (!(error instanceof WriteGivenUp)) this.#onFailure(error);
    }
  }

  /** Like `update`, but writes `nextIndex` for the new file of a rewrite. Rejects with what `pace` throws. */
  async prepare(store: Store, file: WrittenFile, pace: WritePace): Promise<void> {
    // `pace.turn` may wait for a checkpoint. Its errors must not be reported as failures of the index.
    let failure: unknown;
    const turn = (): Promise<void> => pace.turn().catch((error) => Promise.reject(failure = error));
    try {
      await this.#update(this.#directory.nextIndex, store, file, { turn, check: () => pace.check() });
    } catch (error) {
      if (error === failure) throw error;
      this.#onFailure(error);
      await this.discardPrepared();
    }
  }

  /** Replaces the index by the prepared one. Call it once the rewritten file has become the database. */
  async adoptPrepared(): Promise<void> {
    const { index, nextIndex } = this.#directory;
    if (nextIndex.state === undefined) return;
    await index.replaceBy(nextIndex).catch((error) => this.#onFailure(error));
    await this.discardPrepared();
  }

  async discardPrepared(): Promise<void> {
    await this.#directory.nextIndex.remove().catch((error) => this.#onFailure(error));
  }

  /** Removes the index files that use the space of the running rewrite. Neither may be being written. */
  async giveWay(): Promise<void> {
    for (const file of [this.#directory.index, this.#directory.nextIndex]) {
      if (this.#spareSize() < 0) await file.remove().catch((error) => this.#onFailure(error));
    }
  }

  /** Logs a disk error and delays the next attempt. Rethrows any other error. */
  #onFailure(error: unknown): void {
    if (!(error instanceof DiskError)) throw error;
    this.#retryAtMs = this.#options.clock.monotonicMs() + INDEX_RETRY_MS;
    this.#options.log.warn("cannot write the index file; no data is lost, but a restart takes longer", {
      "error": error.message,
      "advice": writeAdvice(error),
    });
  }

  async #update(index: IndexFile, store: Store, file: WrittenFile, pace: WritePace): Promise<void> {
    // Pin the rows that the index file lacks before the first await, since nothing else protects them from compaction.
    const pin = index.state === undefined ? undefined : store.retainBehind(index.state.revision);
    await this.#updatePinned(index, store, file, pace, pin).finally(() => pin?.release());
  }

  async #updatePinned(
    index: IndexFile,
    store: Store,
    file: WrittenFile,
    pace: WritePace,
    pin: Pin | undefined,
  ): Promise<void> {
    const { disk, clock, indexedSizeMin = INDEXED_SIZE_MIN } = this.#options;
    const { database, state: { revision, endRow, compactRevision }, locations, storedSize, finishedCompactRevision } =
      file;
    if (storedSize < indexedSizeMin || locations === undefined || locations.count === 0) return await index.remove();
    const before = index.state;
    if (before === undefined || !await describes(before, { database, finishedCompactRevision })) await index.remove();
    if (this.#spareSize() < 0) return await index.remove();
    if (clock.monotonicMs() < this.#retryAtMs) return;
    const fingerprint = fingerprintOf(database)!;
    const state = { format: ROW_BATCH_FORMAT, fingerprint, revision, storedSize, finishedCompactRevision };
    const indexedRows = index.state && store.indexedRows.get(index.state);
    const open = (cursor: RevisionCursor, numbers: RowNumbers): RowBatches => {
      store.indexedRows.set(state, numbers);
      return store.openBatches(cursor, locations, numbers);
    };
    if (indexedRows !== undefined && pin !== undefined && index.size <= 2 * INDEX_SHARE_MAX * storedSize) {
      const batches = open(store.openRevisions(index.state!.revision, endRow, 0), indexedRows.copy());
      return await write(index, state, batches, pace);
    }
    await index.remove();
    if (storedSize >= this.#refusedSize && storedSize < INDEX_ESTIMATE_GROWTH * this.#refusedSize) return;
    const size = await estimateSize(store, store.openRevisions(0, endRow, compactRevision), pace);
    this.#refusedSize = size > INDEX_SHARE_MAX * storedSize ? storedSize : 0;
    if (this.#refusedSize > 0 || size > this.#spareSize()) return;
    await requireSpace(disk, this.#directory.path, size);
    // The name of the rewrite's file must be durable first. A start that finds this index without that file assumes
    // that the rewrite completed, and drops the old index.
    if (index === this.#directory.nextIndex) await disk.syncDirectory(this.#directory.snapshots.path);
    await write(index, state, open(store.openRevisions(0, endRow, compactRevision), new RowNumbers()), pace);
  }
}

function write(index: IndexFile, state: IndexedState, batches: RowBatches, pace: WritePace): Promise<void> {
  return index.write(state, async () => {
    await pace.turn();
    pace.check();
    return batches.next();
  });
}

async function estimateSize(store: Store, cursor: RevisionCursor, pace: WritePace): Promise<number> {
  let size = 0;
  for (;;) {
    pace.check();
    for (let count = 0; count < JOB_STEP_BUDGET; count++) {
      if (!cursor.next()) return size;
      size += DESCRIPTOR_SIZE + (cursor.needsLocation ? store.stubSize(cursor.row) : cursor.valueSize);
    }
    await pace.turn();
  }
}
