/**
 * Loads bring values that have left memory back before they are copied, so that the thread does not wait for the disk.
 *
 * Most consumers use one of two forms. A ValueWindow holds the next rows of a long read, and its consumer waits for it.
 * A DeferredCopy fills the holes of a short message later, and its producer does not wait.
 *
 * A load holds all its rows until it is released, whatever the cache evicts meanwhile; its consumer limits how many
 * bytes that is. Loads of one row share its read and its bytes. A read knows the position and checksum of its rows and
 * retains its file, so it completes even if the rows are compacted, the file is rewritten or the store is replaced
 * meanwhile.
 */

import { assert } from "../../../base/assert.ts";
import { updateCrc32c } from "../../../base/crc32c.ts";
import { IdMap } from "../../../base/id_map.ts";
import { EVICTABLE, type HistoryChunk, HOT } from "../history_chunk.ts";
import type { HistoryRows } from "./history_rows.ts";
import { framedSize, RecordView, writeFrame } from "../record.ts";
import { allocate, FileRead, HeldRow, LoadBuffer } from "./file_read.ts";
import type { SourceFile } from "./value_files.ts";
import { CompactedError, type ValueCounts } from "../types.ts";
import type { ValueCache } from "./value_cache.ts";

/**
 * The maximum numbers of concurrent disk reads of one store. Reads by key and scans have separate limits, so that
 * neither queues behind the other.
 */
const POINT_READS_MAX = 32;
const SCAN_READS_MAX = 8;
/**
 * For a file read of at most this size, the system call and its planning cost more than the bytes. A list of keys that
 * were written at different times needs such a read for each key, which triples its CPU time.
 */
const SCATTERED_READ_SIZE_MAX = 32 * 1024;

/**
 * The values of a "point" load are read first, and may enter the cache. A "scan" load never causes an eviction. A "list"
 * load is the scan of a client's range, whose scattered values may also take the cache's free space. A "verify" load
 * reads the rows from the disk even if they are in memory, reports damage, and keeps nothing.
 */
export type LoadKind = "point" | "scan" | "list" | "verify";

export class Load {
  /** The total size in bytes of the evictable KeyValues that this load holds. */
  size = 0;
  /** Only `Loads` may change these fields. */
  readonly rows: HeldRow[] = [];
  waitCount = 0;
  readonly #onRelease: (load: Load) => void;
  #isReleased = false;

  constructor(onRelease: (load: Load) => void) {
    this.#onRelease = onRelease;
  }

  /** Whether every row can be copied without I/O. The copy of one that could not be read throws its error. */
  get isDone(): boolean {
    return this.waitCount === 0;
  }

  get isReleased(): boolean {
    return this.#isReleased;
  }

  /**
   * Why a row could not be read: what `ValueFile.onDamage` returned, or CompactedError if the store's files are closed.
   */
  get error(): Error | undefined {
    return this.rows.find(({ error }) => error !== undefined)?.error;
  }

  /**
   * Stops holding the rows' values in memory. Views of their records become invalid, and a pending `onDone` callback is
   * not called. A second call does nothing.
   */
  release(): void {
    if (this.#isReleased) return;
    this.#isReleased = true;
    this.#onRelease(this);
  }
}

export class Loads {
  readonly counts: ValueCounts = { hits: 0, misses: 0, blockingReads: 0 };
  /** Bytes of the KeyValues that loads hold. */
  heldSize = 0;
  readonly #history: HistoryRows;
  readonly #cache: ValueCache;
  readonly #held = new IdMap<HeldRow>();
  readonly #urgent = new ReadQueue(POINT_READS_MAX);
  readonly #background = new ReadQueue(SCAN_READS_MAX);
  /** The row of the last blocking read: a large record is copied in pieces, and must not be read for each. */
  #lastRead: HeldRow | undefined = undefined;
  readonly #view = new RecordView();
  readonly #onRelease = (load: Load): void => this.#release(load);

  constructor(history: HistoryRows, cache: ValueCache) {
    this.#cache = cache;
    this.#history = history;
  }

  /** Whether copying a row needs no disk read, because its value is in memory or a load has finished reading it. */
  isResident(row: number): boolean {
    const position = this.#history.find(row);
    if (position < 0 || this.#history.chunk.isInMemory(position)) return true;
    const held = this.#held.get(row);
    return held !== undefined && held.read === undefined;
  }

  /**
   * Reads the rows' values from disk if needed, and keeps them in memory until the returned load is released. If the
   * load is not done on return, `onDone` is called when it is, unless it has been released.
   */
  load(rows: ArrayLike<number>, kind: LoadKind, onDone: () => void): Load {
    const load = new Load(this.#onRelease);
    const missing: HeldRow[] = [];
    for (let i = 0; i < rows.length; i++) this.#hold(load, rows[i], kind, missing);
    for (const read of this.#plan(missing, kind === "verify")) {
      read.isScattered = kind === "list" && read.size <= SCATTERED_READ_SIZE_MAX;
      if (!read.isCheck && read.source.file.readCached(read.target, read.position)) this.#finish(read, undefined);
      else if (kind !== "point") this.#background.push(read);
    }
    const waiter = (): void => {
      if (--load.waitCount === 0 && !load.isReleased) onDone();
    };
    for (const { read } of load.rows) {
      if (read === undefined || read.waiters.at(-1) === waiter) continue;
      read.waiters.push(waiter);
      load.waitCount++;
      if (kind !== "point" || read.isUrgent) continue;
      read.isUrgent = true;
      this.#urgent.push(read);
    }
    this.#startReads(this.#urgent);
    this.#startReads(this.#background);
    return load;
  }

  /**
   * Returns the whole record of a row whose value is not in the cache. This blocks on the disk unless a load has
   * already read the record.
   */
  locate(chunk: HistoryChunk, position: number): HeldRow {
    let held = this.#held.get(chunk.rowAt(position));
    if (held === undefined || held.read !== undefined) held = this.#readBlocking(chunk, position);
    if (held.error !== undefined) throw held.error;
    return held;
  }

  /** Counts a copy from the cache as a hit, unless the load that read the record from the disk still holds it. */
  countHit(row: number): void {
    if (this.#held.get(row)?.buffer === undefined) this.counts.hits++;
  }

  /** Copies a record that is about to leave the cache, if a load still depends on the cached bytes. */
  onEvicting(row: number, bytes: Uint8Array, start: number, size: number): void {
    const held = this.#held.get(row);
    if (held === undefined || held.buffer !== undefined || held.read !== undefined) return;
    held.buffer = new LoadBuffer(size);
    held.buffer.retain();
    held.buffer.bytes.set(bytes.subarray(start, start + size));
    held.checksum = updateCrc32c(0, bytes, start + size - held.size, start + size);
  }

  #hold(load: Load, row: number, kind: LoadKind, missing: HeldRow[]): void {
    const history = this.#history;
    const position = history.find(row);
    const { chunk } = history;
    if (position < 0 || (chunk.flagsAt(position) & EVICTABLE) === 0) return;
    let held = kind === "verify" ? undefined : this.#held.get(row);
    if (held === undefined) {
      held = new HeldRow(row, history.keyValueSize(chunk, position));
      this.heldSize += held.size;
      if (kind !== "verify") this.#held.add(held);
      if (kind === "verify" || !chunk.isInMemory(position)) missing.push(held);
    }
    held.userCount++;
    load.rows.push(held);
    load.size += held.size;
    if (kind !== "point" || held.isPoint) return;
    held.isPoint = true;
    if (chunk.isInMemory(position)) chunk.setFlags(position, chunk.flagsAt(position) | HOT);
    else if (held.buffer !== undefined) this.#cache.admit(chunk, position, held.buffer.bytes, held.offset);
  }

  #release(load: Load): void {
    for (const held of load.rows) {
      if (--held.userCount > 0) continue;
      if (this.#held.get(held.id) === held) this.#held.delete(held.id);
      this.heldSize -= held.size;
      held.buffer?.release();
    }
  }

  /** Returns the file reads that fetch the rows' values, in file order. Neighbouring rows share one read. */
  #plan(rows: HeldRow[], isCheck: boolean): FileRead[] {
    const reads: FileRead[] = [];
    if (rows.length === 0) return reads;
    const { files } = this.#history;
    for (const held of isCheck ? rows : this.#inRowOrder(rows)) {
      if (files.isClosed) held.error = new CompactedError();
      const source = files.find(held.id);
      assert(source !== undefined || isCheck || files.isClosed, "a file has the value of each stub");
      if (source === undefined) continue;
      const index = source.locations.indexOf(held.id);
      held.position = source.locations.positionAt(index);
      held.checksum = source.locations.checksumAt(index);
      if (reads.at(-1)?.tryToAdd(source, held) !== true) reads.push(new FileRead(source, held, isCheck));
      held.read = reads.at(-1);
      if (!isCheck) this.counts.misses++;
    }
    allocate(reads);
    return reads;
  }

  /** Sorts held rows by their IDs. A sort with a comparator would cost as much as all the rest of planning. */
  #inRowOrder(rows: HeldRow[]): HeldRow[] {
    if (rows.every(({ id }, i) => i === 0 || rows[i - 1].id < id)) return rows;
    const ids = new Float64Array(rows.map(({ id }) => id)).sort();
    return rows.map((_, i) => this.#held.get(ids[i])!);
  }

  #startReads(queue: ReadQueue): void {
    while (queue.flightCount < queue.flightsMax) {
      const read = queue.shift();
      if (read === undefined) return;
      // The other queue may have started this read: a scan's read is in both if a "point" load needs one of its rows.
      if (read.isStarted) continue;
      read.isStarted = true;
      if (read.isWanted) this.#start(read, queue);
      else this.#finish(read, undefined);
    }
  }

  #start(read: FileRead, queue: ReadQueue): void {
    queue.flightCount++;
    read.source.file.readLater(read.target, read.position, (error) => {
      queue.flightCount--;
      this.#finish(read, error);
      this.#startReads(queue);
      for (const waiter of read.waiters) waiter();
    });
  }

  /**
   * Completes a file read. For each row that a load still holds, it verifies the checksum and records any failure.
   * Unless the read was only a check, intact records become available to the loads and may enter the cache.
   */
  #finish(read: FileRead, error: Error | undefined): void {
    const history = this.#history;
    const { buffer, source } = read;
    const areAllIntact = error === undefined && read.isWanted && read.areAllIntact();
    for (const held of read.rows) {
      held.read = undefined;
      if (held.userCount === 0) continue;
      if (error !== undefined || !(areAllIntact || read.isIntact(held))) {
        held.error = this.#fail(source, held, error);
        continue;
      }
      if (read.isCheck) continue;
      held.buffer = buffer;
      held.offset = read.offset + read.startOf(held) + held.size - framedSize(held.size);
      buffer.retain();
      writeFrame(buffer.bytes, held.offset, held.size);
      const isWanted = held.isPoint || this.#cache.wantsScanned(framedSize(held.size), read.isScattered);
      const position = isWanted && !history.files.isClosed ? history.find(held.id) : -1;
      if (position >= 0) this.#cache.admit(history.chunk, position, buffer.bytes, held.offset);
    }
    buffer.release();
    source.release();
  }

  /** Reports the damage, unless the row is not needed any more, and returns the error for its readers. */
  #fail(source: SourceFile, { id: row, position, size }: HeldRow, error: Error | undefined): Error {
    const history = this.#history;
    const at = history.files.isClosed || error instanceof CompactedError ? -1 : history.find(row);
    if (at < 0) return new CompactedError();
    const { chunk } = history;
    history.files.damaged.add(row);
    history.readHeadAt(chunk, at, this.#view);
    return source.file.onDamage({
      row,
      key: this.#view.key(),
      main: chunk.mainAt(at),
      sub: chunk.subAt(at),
      position,
      size,
      reason: error?.message ?? "it is not what was written there",
      hasCopy: chunk.isInMemory(at),
    });
  }

  #readBlocking(chunk: HistoryChunk, position: number): HeldRow {
    if (this.#history.files.isClosed) throw new CompactedError();
    const row = chunk.rowAt(position);
    if (this.#lastRead?.id === row) return this.#lastRead;
    // This row's buffer is never released for reuse, because the caller may have views of several such records.
    const held = new HeldRow(row, this.#history.keyValueSize(chunk, position));
    held.userCount++;
    const [read] = this.#plan([held], false);
    this.counts.blockingReads++;
    let error: Error | undefined;
    try {
      read.source.file.read(read.target, read.position);
    } catch (thrown) {
      error = thrown as Error;
    }
    this.#finish(read, error);
    this.#lastRead = held.error === undefined ? held : undefined;
    return held;
  }
}

/** A FIFO queue of disk reads. It needs no length limit, because each consumer loads a limited batch at a time. */
class ReadQueue {
  readonly flightsMax: number;
  flightCount = 0;
  #incoming: FileRead[] = [];
  #outgoing: FileRead[] = [];

  constructor(flightsMax: number) {
    this.flightsMax = flightsMax;
  }

  push(read: FileRead): void {
    this.#incoming.push(read);
  }

  shift(): FileRead | undefined {
    if (this.#outgoing.length === 0 && this.#incoming.length > 0) {
      [this.#incoming, this.#outgoing] = [this.#outgoing, this.#incoming.reverse()];
    }
    return this.#outgoing.pop();
  }
}
