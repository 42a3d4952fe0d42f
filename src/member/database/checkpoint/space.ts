/**
 * Tracks the database's capacity: the disk space that it already uses plus the space that it can still grow into. The
 * member's own writes do not change that capacity, so it is measured only between checkpoints, and the capacity model
 * uses the last measurement until the next one.
 */

import { freeSpace } from "../../../storage/free_space.ts";
import { SEGMENT_SIZE } from "../../../storage/wal/mod.ts";
import {
  type Core,
  type FileSizes,
  neededCapacity,
  rewriteCapacity,
  walGrowthCount,
  withMargin,
} from "../../core/mod.ts";
import type { CheckpointFile } from "./file.ts";

export interface DatabaseSpaceParts extends Pick<Core, "options" | "replica" | "directory"> {
  readonly file: CheckpointFile;
  /** Removes released WAL segments beyond this count. Never rejects. */
  readonly purge: (countMax: number) => Promise<void>;
}

export class DatabaseSpace {
  readonly #parts: DatabaseSpaceParts;
  #measured = { capacity: Infinity, reserveSize: 0, walGrowthSize: 0 };
  #measureCount = 0;

  constructor(parts: DatabaseSpaceParts) {
    this.#parts = parts;
  }

  get sizes(): FileSizes {
    const { replica: { keyspace: { quota } }, directory: { database: { size } }, file } = this.#parts;
    const { pendingSize, pendingRowsSize, freshSize, runningRewrite: rewrite } = file;
    const { grossSize: usedSize, limit: quotaSize } = quota;
    return { size, pendingSize, pendingRowsSize, freshSize, rewrite, usedSize, quotaSize, ...this.#measured };
  }

  /**
   * Measures the disk. Call it while the database is not being written. If calls overlap, only the last one's result is
   * kept. Never rejects.
   */
  async measure(): Promise<void> {
    const { options: { disk, walsMax, walSegmentSize = SEGMENT_SIZE }, directory } = this.#parts;
    const count = ++this.#measureCount;
    const walSpace = await freeSpace(disk, directory.walPath);
    let space = await freeSpace(disk, directory.path);
    // The WAL is assumed to share the database's volume if both volumes have the same size. If that is wrong, space is
    // needlessly set aside for the WAL's growth, and nothing worse happens.
    const isShared = walSpace.totalSize === space.totalSize;
    const measured = () => ({
      capacity: this.#capacity(space.freeSize),
      reserveSize: space.reserveSize,
      walGrowthSize: isShared ? walGrowthCount(walsMax) * walSegmentSize : 0,
    });
    const sizes = { ...this.sizes, ...measured() };
    if (rewriteCapacity(sizes) < neededCapacity(sizes)) {
      await this.reclaim(sizes);
      space = await freeSpace(disk, directory.path);
    }
    if (count === this.#measureCount) this.#measured = measured();
  }

  /** Whether the next write lacks space that a replaced file is about to free. */
  awaitsFreeing(isRewrite: boolean): boolean {
    const { database: { replacedSize }, index } = this.#parts.directory;
    return replacedSize > 0 && replacedSize + index.size > this.#spareSize(isRewrite);
  }

  /** Removes the index file, which is only a cache, if it uses the disk's reserve or the space of the next write. */
  async makeSpace(isRewrite: boolean): Promise<void> {
    const { database: { size, replacedSize }, index } = this.#parts.directory,
      { capacity, reserveSize } = this.#measured;
    const isInWay = replacedSize + index.size > Math.min(this.#spareSize(isRewrite), capacity - size - reserveSize);
    // If the removal fails, the following write runs out of space and reports that.
    if (index.size > 0 && isInWay) await index.remove().catch(() => {});
  }

  /** The bytes that the index files may still take without using the space of the running rewrite, if there is one. */
  get indexSpareSize(): number {
    const { index, nextIndex } = this.#parts.directory, { sizes } = this, { size, rewrite } = sizes;
    if (rewrite === undefined) return Infinity;
    return rewriteCapacity(sizes) - size - withMargin(rewrite.size) - index.size - nextIndex.size;
  }

  /** Removes the WAL segments that a restart does not need. Never rejects. */
  async reclaim({ walGrowthSize }: FileSizes = this.sizes): Promise<void> {
    const { options: { walsMax }, purge } = this.#parts;
    if (walsMax > 0 && walGrowthSize > 0) await purge(1);
  }

  /** Returns the space that the next write would leave for the index file and for replaced files. */
  #spareSize(isRewrite: boolean): number {
    const { sizes } = this, { size, capacity, freshSize, pendingSize } = sizes;
    return (isRewrite ? rewriteCapacity(sizes) - withMargin(freshSize) : capacity - withMargin(pendingSize)) - size;
  }

  #capacity(freeSize: number): number {
    const { database, index } = this.#parts.directory;
    const capacity = freeSize + database.size + index.size;
    // A replaced database file is freed gradually. Its space counts as available, but `freeSize` may include all of it,
    // or none yet. So keep the last measured capacity, clamped between the results for those two cases.
    return Math.max(capacity, Math.min(this.#measured.capacity, capacity + database.replacedSize));
  }
}
