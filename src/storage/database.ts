/**
 * The member's database, `snap/db`: a locked file and the newest state in it. It is written in three ways:
 *
 *   append    adds a transaction at the end of the same file. A crash leaves the old state or the new one.
 *   rewrite   a new file under a temporary name, durable and locked before it takes the place of the old one; then the
 *             directory is synced. A crash leaves one file or the other under the name, and maybe the temporary one,
 *             which the next start removes (etcd removes it too, by its prefix).
 *   seal      gives a file that another program wrote our checksums, so that it can be appended to (bolt/seal.ts).
 *
 * A write that does not fit on the disk is refused, or given up midway, before it takes the space of the WAL.
 *
 * Readers of a state keep the file open in which they found it. A replaced file has no name any more, but exists until
 * its last reader closes it; its space is then freed in steps.
 */

import { assert } from "../base/assert.ts";
import { type Disk, type File, isDiskFull, WriteGivenUp } from "../io/disk.ts";
import type { Stage } from "../io/stages/mod.ts";
import {
  BoltDatabase,
  BoltError,
  type BoltSnapshot,
  BoltWriter,
  type BucketSource,
  PageBuffers,
  Seal,
} from "./bolt/mod.ts";
import { DataDirectoryError } from "./error.ts";
import { closeRemoved, NO_RESERVE, NoSpace, requireRestSpace, trim, WriteBack } from "./free_space.ts";
import { parentOf } from "../io/path.ts";

/** etcd removes files with this prefix when it starts. */
export const TEMPORARY_PREFIX = "tmp";
export const TEMPORARY_NAME = `${TEMPORARY_PREFIX}-db`;
export const DATABASE_NAME = "db";
/** The size of each read while `seal` computes the checksums of a database file that has none. */
const SEAL_BLOCK_SIZE = 1024 * 1024;

/** Callbacks that pace a database write between its steps. */
export interface WritePace {
  /** Yields to other work. */
  turn(): Promise<void>;
  /** Throws to abort the write, which leaves the old state in place. */
  check(): void;
  /** Runs the part of a step that takes CPU time. */
  measure?<Result>(work: () => Result): Result;
  onProgress?(size: number, totalSize: number): void;
  /** Whether the latency of the WAL matters more than the speed of this write. The file is then synced more often. */
  isGentle?(): boolean;
}

/**
 * The contents of an appended transaction. The rows of `growing` are added after the last row of their bucket. The
 * buckets in `others` are written whole, unless their version is unchanged.
 */
export interface Appendix {
  readonly growing: BucketSource;
  readonly others: readonly BucketSource[];
}

/** The result of an append or a rewrite. */
export interface Written {
  /** Bytes written. */
  readonly size: number;
  readonly isRewrite: boolean;
}

export interface HeldFile {
  /** Reads synchronously, like `File.readNow`. Returns undefined once the file is released. */
  readNow(target: Uint8Array, position: number): number | undefined;
  /**
   * Reads only from the page cache, like `File.readCached`. Returns undefined on a miss, or once the file is released.
   */
  readCached(target: Uint8Array, position: number): number | undefined;
  /**
   * Reads asynchronously, like `File.readLater`. The result is undefined once the file is released, but a read that has
   * already begun completes.
   */
  readLater(target: Uint8Array, position: number): Promise<number | undefined>;
  /** Like `readLater`, but bypasses the page cache if the disk supports that. */
  readUncached(target: Uint8Array, position: number): Promise<number | undefined>;
  release(): Promise<void>;
}

export class Database {
  readonly path: string;
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #buffers: PageBuffers;
  #file: SharedFile;
  readonly #held = new Set<HeldFile>();
  #size = 0;
  /** Replaced files that still take space, with their sizes. */
  readonly #replaced = new Map<SharedFile, number>();
  #state: BoltDatabase | undefined;
  /** After a failure the contents of the file are unknown. The next checkpoint writes a new file. */
  #needsRewrite = false;

  private constructor(disk: Disk, directory: string, file: File, stage: Stage | undefined) {
    this.#disk = disk;
    this.#buffers = new PageBuffers(stage);
    this.#directory = directory;
    this.path = `${directory}/${DATABASE_NAME}`;
    this.#file = new SharedFile(file);
  }

  /**
   * Opens the file in `directory`, or creates it empty, and locks it. `stage` computes the checksums of large
   * transactions and writes their pages. Rejects with DataDirectoryError or DiskError.
   */
  static async open(disk: Disk, directory: string, stage?: Stage): Promise<Database> {
    return new Database(disk, directory, await openLocked(disk, `${directory}/${DATABASE_NAME}`), stage);
  }

  /** The newest state, once one has been read or written. */
  get state(): BoltDatabase | undefined {
    return this.#state;
  }

  /** Bytes of the file. */
  get size(): number {
    return this.#size;
  }

  /** The bytes of the replaced files: those in use that can be taken back, the other ones in use, and the unused. */
  get replacedSizes(): Readonly<Record<"heldSize" | "keptSize" | "freeingSize", number>> {
    const sizes = { heldSize: 0, keptSize: 0, freeingSize: 0 };
    for (const [file, size] of this.#replaced) {
      sizes[file.isKept ? "keptSize" : file.isUsed ? "heldSize" : "freeingSize"] += size;
    }
    return sizes;
  }

  /** Ends the views that hold the files counted in `heldSize`, and returns their number. */
  endClientViews(missingSize: number): number {
    const views = [...this.#replaced.keys()].flatMap((file) => file.isKept ? [] : [...file.views]);
    for (const view of views) view.end(new NoSpace(this.path, missingSize, 0, 0));
    return views.length;
  }

  /** Whether new rows can be appended. That needs a file that we wrote and whose contents are known. */
  get isAppendable(): boolean {
    return this.#state !== undefined && !this.#needsRewrite && this.#state.checksums === "verified" &&
      this.#state.damage === undefined;
  }

  /** Whether `seal` would make it appendable. */
  get isSealable(): boolean {
    return this.#state !== undefined && !this.#needsRewrite && Seal.isPossible(this.#state);
  }

  /**
   * Reads the newest state, or undefined if the file is empty. Rejects with BoltError if it is not a valid database.
   */
  async read(): Promise<BoltDatabase | undefined> {
    const { file } = this.#file;
    this.#size = await file.size();
    this.#state = this.#size === 0 ? undefined : await BoltDatabase.open(file);
    return this.#state;
  }

  /** Puts another file of the directory in the place of this one, durably. */
  async replaceBy(name: string): Promise<void> {
    const file = await openLocked(this.#disk, `${this.#directory}/${name}`);
    try {
      await this.#renameIntoPlace(`${this.#directory}/${name}`, file, undefined, 0);
    } catch (error) {
      if (this.#file.file !== file) await file.close();
      throw error;
    }
  }

  /**
   * Appends a transaction. `growing` holds only rows after the last one of its bucket, `others` are written whole.
   * After a rejection the old state can still be read; a restart finds the old state or the new one.
   */
  async append(growing: BucketSource, others: readonly BucketSource[], pace: WritePace): Promise<Written> {
    assert(this.isAppendable, "only a file of ours is appended to");
    const { file } = this.#file;
    let writer: BoltWriter | undefined;
    try {
      writer = await BoltWriter.append(this.#state!, growing, others, this.#buffers);
      await this.#run(writer, file, pace);
    } catch (error) {
      // If the disk filled or the write was aborted before the commit began, the old state is intact. After any other
      // failure the file's contents are unknown.
      const isUnchanged = writer?.isCommitting !== true && (isDiskFull(error) || error instanceof WriteGivenUp);
      if (!isUnchanged) this.#needsRewrite = true;
      else await file.truncate(this.#size).catch(() => void (this.#needsRewrite = true));
      throw error;
    }
    this.#state = writer.written;
    this.#size = writer.fileSize;
    return { size: writer.writeSize, isRewrite: false };
  }

  /**
   * Adds checksums to the file, which reads all of it once. The state is unchanged, even after a failure or a crash.
   */
  async seal(pace: WritePace): Promise<void> {
    assert(this.isSealable, "only a file without checksums is sealed");
    const state = this.#state!;
    const { file } = this.#file;
    const block = new Uint8Array(SEAL_BLOCK_SIZE);
    let seal: Seal | undefined;
    try {
      for (let position = 0; position < state.size;) {
        const wanted = block.subarray(0, state.size - position);
        const count = await file.read(wanted, position);
        seal ??= Seal.begin(wanted);
        if (seal === undefined || count < wanted.length) {
          throw new BoltError(this.path, undefined, "it has changed since it was opened");
        }
        seal.add(wanted);
        position += count;
        pace.onProgress?.(position, state.size);
        await pace.turn();
        pace.check();
      }
      const [area, ...metas] = seal!.finish(state);
      await file.writeDurable(area.bytes, area.position);
      for (const { bytes, position } of metas) await file.writeDurable(bytes, position);
      // Drop the space that etcd preallocates at the end of the file.
      await file.truncate(area.position + area.bytes.length);
      await this.read();
    } catch (error) {
      if (!isDiskFull(error) && !(error instanceof WriteGivenUp)) this.#needsRewrite = true;
      throw error;
    }
  }

  /**
   * Writes a whole new file, and then appends each transaction that `next` returns. When `next` returns undefined, the
   * new file replaces the old one. Until then, the caller may still append to the old file. After a rejection the old
   * state can still be read, and a restart finds either it or the new one.
   */
  async rewrite(
    buckets: readonly BucketSource[],
    pace: WritePace,
    next?: (written: BoltDatabase) => Promise<Appendix | undefined>,
  ): Promise<Written> {
    const path = `${this.#directory}/${TEMPORARY_NAME}`;
    await this.#disk.remove(path);
    const file = await openLocked(this.#disk, path);
    try {
      let writer = BoltWriter.create(file, buckets, this.#buffers);
      let size = 0;
      for (;;) {
        await this.#run(writer, file, pace);
        size += writer.writeSize;
        const appendix = await next?.(writer.written);
        if (appendix === undefined) break;
        writer = await BoltWriter.append(writer.written, appendix.growing, appendix.others, this.#buffers);
      }
      await this.#renameIntoPlace(path, file, writer.written, writer.fileSize);
      return { size, isRewrite: true };
    } catch (error) {
      if (this.#file.file !== file) {
        await file.close();
        await this.#disk.remove(path).catch(() => {});
      }
      throw error;
    }
  }

  /** Opens the newest state for reading. */
  openView(): DatabaseView {
    assert(this.#state !== undefined, "there is a state to be read");
    return new DatabaseView(this.#file, this.#state.snapshot());
  }

  /** Keeps the current file open even if it is replaced, until the result is released or this database is closed. */
  hold(): HeldFile {
    this.#file.retain();
    return this.#hold(this.#file);
  }

  /** Like `hold`, for a file that the caller has opened. Releasing it closes the file. */
  adopt(file: File): HeldFile {
    return this.#hold(new SharedFile(file));
  }

  #hold(shared: SharedFile): HeldFile {
    const held: HeldFile = {
      readNow: (target, position) => this.#held.has(held) ? shared.file.readNow(target, position) : undefined,
      readCached: (target, position) => this.#held.has(held) ? shared.file.readCached(target, position) : undefined,
      readLater: async (target, position) =>
        this.#held.has(held) ? await shared.file.readLater(target, position) : undefined,
      readUncached: async (target, position) =>
        this.#held.has(held)
          ? await (shared.file.readUncached?.(target, position) ?? held.readLater(target, position))
          : undefined,
      release: async () => {
        if (this.#held.delete(held)) await shared.release();
      },
    };
    this.#held.add(held);
    return held;
  }

  /** Closes the database. The file stays open and locked until its last view is closed. */
  async close(): Promise<void> {
    for (const held of this.#held) await held.release();
    await this.#file.release();
  }

  /** Settles only when no job uses `file`, so the caller may truncate or close it after a failure. */
  #run(writer: BoltWriter, file: File, pace: WritePace): Promise<void> {
    const checkSpace = (size: number): Promise<void> => requireRestSpace(this.#disk, file, size, NO_RESERVE);
    return run(writer, file, pace, checkSpace).finally(() => writer.close());
  }

  /**
   * Gives the file at `path` the database's name. The file is locked already, so no other process finds it unlocked.
   */
  async #renameIntoPlace(path: string, file: File, state: BoltDatabase | undefined, size: number): Promise<void> {
    await this.#disk.rename(path, this.path);
    file.onRenamed?.(this.path);
    const previous = this.#file;
    const previousSize = this.#size;
    this.#file = new SharedFile(file);
    this.#state = state;
    this.#size = size;
    // Until the rename is durable, the next checkpoint must rewrite the database instead of appending to it.
    this.#needsRewrite = true;
    try {
      await this.#disk.syncDirectory(this.#directory);
      // Freeing truncates the old file, so it must wait until the rename is durable. A crash could otherwise leave a
      // truncated file as the database.
      this.#replaced.set(previous, previousSize);
      previous.onFreed = () => void this.#replaced.delete(previous);
    } finally {
      await previous.release();
    }
    this.#needsRewrite = false;
  }
}

/** A read-only view of one state. It keeps the file open for as long as a slow reader needs. */
export class DatabaseView {
  readonly size: number;
  /** Whether the view may be ended when the space of its file is needed. */
  isOfClient = false;
  readonly #file: SharedFile;
  readonly #snapshot: BoltSnapshot;
  #reading: Promise<number> = Promise.resolve(0);
  #ending: NoSpace | undefined;

  constructor(file: SharedFile, snapshot: BoltSnapshot) {
    file.retain();
    file.views.add(this);
    this.#file = file;
    this.#snapshot = snapshot;
    this.size = snapshot.size;
  }

  read(target: Uint8Array, position: number): Promise<number> {
    return this.#ending === undefined
      ? this.#reading = this.#snapshot.read(target, position)
      : Promise.reject(this.#ending);
  }

  /** Releases the file without waiting for the reader, whose next read fails with `reason`. */
  end(reason: NoSpace): void {
    this.#ending = reason;
    // Nothing was written through this view, so nothing is lost if it cannot be closed.
    this.close().catch(() => {});
  }

  /** Releases the database file, which is closed once it has no other user. A second call does nothing. */
  async close(): Promise<void> {
    if (!this.#file.views.delete(this)) return;
    await this.#reading.catch(() => {});
    await this.#file.release();
  }
}

/** An open file with several users, closed by the last. */
class SharedFile {
  readonly file: File;
  /** This is set once the file has been durably replaced, and called when its space has been freed. */
  onFreed: (() => void) | undefined;
  readonly views = new Set<DatabaseView>();
  #users = 1;

  constructor(file: File) {
    this.file = file;
  }

  get isUsed(): boolean {
    return this.#users > 0;
  }

  /** Whether the file has a view that must not be ended. */
  get isKept(): boolean {
    return this.views.values().some(({ isOfClient }) => !isOfClient);
  }

  retain(): void {
    this.#users++;
  }

  async release(): Promise<void> {
    if (--this.#users > 0) return;
    await (this.onFreed ? closeRemoved(this.file, this.onFreed) : this.file.close());
  }
}

/** Runs a writer to its end. `checkSpace` rejects if the disk lacks space for `size` more bytes. */
async function run(
  writer: BoltWriter,
  file: File,
  pace: WritePace,
  checkSpace: (size: number) => Promise<void>,
): Promise<void> {
  const measure = <Result>(work: () => Result): Result => pace.measure === undefined ? work() : pace.measure(work);
  while (!measure(() => writer.plan())) {
    await pace.turn();
    pace.check();
  }
  await checkSpace(writer.writeSize);
  const writeBack = new WriteBack(file);
  for (;;) {
    if (!writer.isCommitting) pace.check();
    const loading = measure(() => writer.prepare());
    if (loading !== undefined) {
      await loading;
      continue;
    }
    if (await measure(() => writer.step())) return await trim(file);
    const { flushedSize, writeSize } = writer;
    pace.onProgress?.(flushedSize, writeSize);
    if (writeBack.isDue(flushedSize) || (writeBack.isDueEarly(flushedSize) && pace.isGentle?.() === true)) {
      await writeBack.sync(flushedSize);
      await writer.settle();
      await checkSpace(writeSize - flushedSize);
    }
    await pace.turn();
  }
}

async function openLocked(disk: Disk, path: string): Promise<File> {
  const file = await disk.open(path, { write: true, create: true, awaitsUnlock: true });
  try {
    if (await file.tryLock()) return file;
  } catch (error) {
    await file.close();
    throw error;
  }
  await file.close();
  throw new DataDirectoryError(
    `data directory ${dataDirectoryOf(path)} is in use by another process (${path} is locked); ` +
      "stop that process, or choose another data directory",
  );
}

/** Returns the data directory for a path such as `<data-dir>/member/snap/db`. */
function dataDirectoryOf(path: string): string {
  return parentOf(parentOf(parentOf(path)));
}
