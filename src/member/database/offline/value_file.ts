/**
 * Where an `OfflineState` keeps its evictable values: those of its database stay in that file, and those of later
 * entries are spilled to a temporary one. To the store both are one value file, in which the spill file follows the
 * database.
 */

import { JOB_STEP_BUDGET } from "../../../base/limits.ts";
import { DAMAGED_VALUE, type Disk, DiskError, type File } from "../../../io/disk.ts";
import type { Store, ValueDamage, ValueFile } from "../../../state/mvcc/mod.ts";
import type { BoltDatabase } from "../../../storage/bolt/mod.ts";
import { NO_RESERVE, requireSpace } from "../../../storage/free_space.ts";
import { damagedValueText } from "../damaged_value.ts";

/** Memory limits, in bytes, for cached values and for values that wait to be spilled. */
const OFFLINE_CACHE_SIZE = 8 * 1024 * 1024;
const SPILL_SIZE = 16 * 1024 * 1024;
/** Bytes per write to the spill file. */
const SPILL_WRITE_SIZE = 1024 * 1024;

/** Where to create the spill file, if one is needed. */
export interface SpillPlace {
  readonly disk: Disk;
  /** The temporary file's path. It must be unpredictable, because its directory may be writable by all users. */
  readonly path: string;
  /** Bytes of values in memory at which they are spilled. Default: SPILL_SIZE. */
  readonly size?: number | undefined;
}

export class OfflineValueFile implements ValueFile {
  /** The error of the last read that failed. */
  error: Error | undefined;
  readonly #database: BoltDatabase;
  readonly #place: SpillPlace | undefined;
  #spill: File | undefined;
  #spilledSize = 0;
  #buffer = new Uint8Array(0);

  constructor(database: BoltDatabase, place: SpillPlace | undefined) {
    this.#database = database;
    this.#place = place;
  }

  cacheSizeMax(): number {
    return Math.min(OFFLINE_CACHE_SIZE, this.#place?.size ?? Infinity);
  }

  read(target: Uint8Array, position: number): void {
    const { file, start } = this.#fileAt(position);
    if (file.readNow(target, position - start) < target.length) throw new Error("the file ends too early");
  }

  /** Reads synchronously even if the bytes are not cached, since no other work waits for this thread. */
  readCached(target: Uint8Array, position: number): boolean {
    try {
      this.read(target, position);
      return true;
    } catch {
      // The caller falls back to a regular read, which reports the error.
      return false;
    }
  }

  readLater(target: Uint8Array, position: number, onEnd: (error?: Error) => void): void {
    void Promise.resolve().then(() => this.read(target, position)).then(() => onEnd(), onEnd);
  }

  onDamage(damage: ValueDamage): Error {
    const { file, start } = this.#fileAt(damage.position);
    const text = damagedValueText({ ...damage, position: damage.position - start });
    return this.error = new DiskError(DAMAGED_VALUE, "read", file.path, text);
  }

  /** Does nothing, because `OfflineState.close` closes the files. */
  release(): void {}

  isSpillDue(store: Store): boolean {
    return this.#place !== undefined && store.unwrittenSize >= (this.#place.size ?? SPILL_SIZE);
  }

  /**
   * Appends the evictable values newer than `revision` to the temporary file, and then evicts values from memory.
   * Values up to `revision` must already be on disk. Rejects with DiskError.
   */
  async spill(store: Store, revision: number): Promise<void> {
    const { disk, path } = this.#place!;
    const file = this.#spill ??= await openNameless(disk, path);
    const cursor = store.openRevisions(revision, store.endRow, 0);
    let filled = 0;
    const flush = async (): Promise<void> => {
      await file.write(this.#buffer.subarray(0, filled), this.#spilledSize);
      this.#spilledSize += filled;
      filled = 0;
    };
    while (cursor.next()) {
      if (!cursor.needsLocation) continue;
      const { valueSize } = cursor;
      if (filled + valueSize > this.#buffer.length) {
        await flush();
        if (valueSize > this.#buffer.length) this.#buffer = new Uint8Array(Math.max(valueSize, SPILL_WRITE_SIZE));
      }
      cursor.copyValue(this.#buffer, filled, 0, valueSize);
      cursor.onWritten(this.#database.size + this.#spilledSize + filled);
      filled += valueSize;
    }
    await flush();
    store.addLocations(cursor.locations);
    for (const job = store.evict(store.revision); !job.step(JOB_STEP_BUDGET););
  }

  async close(): Promise<void> {
    await this.#spill?.close();
  }

  #fileAt(position: number): { file: File; start: number } {
    const { file, size } = this.#database;
    return position < size ? { file, start: 0 } : { file: this.#spill!, start: size };
  }
}

/**
 * Creates a temporary file with space for `size` bytes, and removes its name: it holds every secret of the cluster, and
 * must not outlive a process that is killed. A file or link that exists already is refused. Rejects with DiskError.
 */
export async function openNameless(disk: Disk, path: string, size = 0): Promise<File> {
  const file = await disk.open(path, { write: true, create: true, exclusive: true });
  try {
    await requireSpace(disk, path, size, NO_RESERVE).finally(() => disk.remove(path));
    return file;
  } catch (error) {
    await file.close();
    throw error;
  }
}
