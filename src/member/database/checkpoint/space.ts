/**
 * Keeps the ledger of the member's disk, and frees the space that its plan needs. The disk is measured only between
 * checkpoints, since a write in progress would count as another program's use of it.
 */

import { formatSize } from "../../../base/text/size.ts";
import { BACKUP_DIRECTORY_NAME, BASE_COPY_NAME } from "../../../storage/data_directory.ts";
import { baseReserve, freeSpace, isSameVolume } from "../../../storage/free_space.ts";
import { SEGMENT_SIZE } from "../../../storage/wal/mod.ts";
import { blocksBase, type Ledger, neededCapacity, planOf, rewriteCapacity } from "./ledger.ts";
import { type Common, walGrowthCount } from "../../common/mod.ts";
import type { CheckpointFile } from "./file.ts";

/** A rewrite that ran out of space is tried again once this share of its size has been freed. */
const REWRITE_RETRY_SHARE = 1 / 32;

export interface DatabaseSpaceParts extends Pick<Common, "options" | "replica" | "directory"> {
  readonly file: CheckpointFile;
  /** Removes released WAL segments beyond this count. Never rejects. */
  readonly purge: (countMax: number) => Promise<void>;
  /** Pins were released, so jobs that waited for them may continue. */
  readonly onReleased: () => void;
}

export class DatabaseSpace {
  readonly #parts: DatabaseSpaceParts;
  /** This capacity includes all replaced files, since a reader may begin or end between two measurements. */
  #measured = { capacity: Infinity, reserveSize: 0, baseReserveSize: Infinity, walGrowthSize: 0, copySize: 0 };
  #measureCount = 0;
  #putOff = { untilMs: 0, overheadSize: 0 };

  constructor(parts: DatabaseSpaceParts) {
    this.#parts = parts;
  }

  get ledger(): Ledger {
    const { replica: { keyspace: { quota } }, directory: { database, index, nextIndex }, file } = this.#parts;
    const { pendingSize, pendingRowsSize, freshSize, runningRewrite: rewrite } = file;
    const files = { size: database.size, ...database.replacedSizes, indexSize: index.size + nextIndex.size, rewrite };
    const needs = { pendingSize, pendingRowsSize, freshSize, usedSize: quota.grossSize, quotaSize: quota.limit };
    const capacity = this.#measured.capacity - files.keptSize;
    const keptSize = files.keptSize + this.#measured.copySize;
    const overheadSize = this.isPutOff ? this.#putOff.overheadSize : 0;
    return { ...this.#measured, ...files, ...needs, capacity, keptSize, overheadSize };
  }

  /** Whether a rewrite has recently run out of space. */
  get isPutOff(): boolean {
    return this.#parts.options.clock.monotonicMs() < this.#putOff.untilMs;
  }

  /** Records that a rewrite does not fit, for `durationMs` or until more space is free. 0 lifts that. */
  putOff(durationMs: number): void {
    const { capacity, size, usedSize, freshSize } = this.ledger;
    const overheadSize = Math.max(0, capacity - size - usedSize) + REWRITE_RETRY_SHARE * freshSize;
    this.#putOff = { untilMs: this.#parts.options.clock.monotonicMs() + durationMs, overheadSize };
  }

  /**
   * Measures the disk. Call it while the database is not being written. If calls overlap, only the last one's result is
   * kept. Never rejects.
   */
  async measure(): Promise<void> {
    const { options: { disk, walsMax, walSegmentSize = SEGMENT_SIZE }, directory } = this.#parts;
    const count = ++this.#measureCount;
    const copySize = await this.#measureCopy();
    const walSpace = await freeSpace(disk, directory.walPath);
    let space = await freeSpace(disk, directory.path);
    const measured = () => ({
      capacity: this.#capacity(space.freeSize),
      reserveSize: space.reserveSize,
      baseReserveSize: copySize === undefined ? Infinity : baseReserve(space, walSpace, walSegmentSize),
      walGrowthSize: isSameVolume(space, walSpace) ? walGrowthCount(walsMax) * walSegmentSize : 0,
      copySize: copySize ?? 0,
    });
    // The measured capacity includes the replaced files, but not the backup's copy.
    const ledger = { ...this.ledger, ...measured(), keptSize: copySize ?? 0 };
    const { heldSize, keptSize } = directory.database.replacedSizes;
    const isShort = rewriteCapacity(ledger) - heldSize - keptSize < neededCapacity(ledger);
    if (isShort || blocksBase(ledger.size, ledger, ledger.walGrowthSize)) {
      await this.reclaim(ledger);
      space = await freeSpace(disk, directory.path);
    }
    if (count === this.#measureCount) this.#measured = measured();
  }

  /**
   * Ends the clients that read replaced files, if no checkpoint fits beside those files, since puts would soon be
   * refused. Call it right after `measure`, which has freed all other space.
   */
  endReaders(): void {
    const { options: { log }, replica: { keyspace: { store } }, directory: { database }, file, onReleased } =
      this.#parts;
    const { missingSize, endsReaders } = planOf(this.ledger, !file.canAppend);
    const readerCount = endsReaders ? database.endClientViews(missingSize) + store.endClientReads() : 0;
    if (readerCount > 0) {
      const fields = { "readers": readerCount, "missing": formatSize(missingSize), "advice": "enlarge the volume" };
      log.warn("ended slow reads of a replaced database file, because puts need its disk space", fields);
      onReleased();
    }
  }

  /** Removes the WAL segments that a restart does not need. Never rejects. */
  async reclaim({ walGrowthSize }: Ledger = this.ledger): Promise<void> {
    const { options: { walsMax }, purge } = this.#parts;
    if (walsMax > 0 && walGrowthSize > 0) await purge(1);
  }

  /** Returns the size of the copy that the backup is uploading, or 0. Undefined means that no backup uses this volume. */
  async #measureCopy(): Promise<number | undefined> {
    const { options: { disk }, directory } = this.#parts;
    const path = `${directory.path}/${BACKUP_DIRECTORY_NAME}`;
    const sizeOf = (path: string) => disk.stat(path).then((stat) => stat?.size, () => undefined);
    const isHere = await sizeOf(path) !== undefined &&
      isSameVolume(await freeSpace(disk, path), await freeSpace(disk, directory.path));
    return isHere ? await sizeOf(`${path}/${BASE_COPY_NAME}`) ?? 0 : undefined;
  }

  #capacity(freeSize: number): number {
    const { database, index } = this.#parts.directory;
    const { heldSize, keptSize, freeingSize } = database.replacedSizes;
    const capacity = freeSize + database.size + heldSize + keptSize + index.size;
    // A replaced file is freed gradually. Its space counts as available, but `freeSize` may include all of it, or none
    // yet. So keep the last measured capacity, clamped between the results for those two cases.
    return Math.max(capacity, Math.min(this.#measured.capacity, capacity + freeingSize));
  }
}
