/**
 * The WAL of one member. It is read once at the start and appended to afterwards.
 *
 * Appending is one write and one sync per call. A hard state that needs no sync stays in the buffer and is written with
 * the next append: it is a hint, and losing it loses nothing. (It is never written on its own without a sync: the next
 * durable write would cover its own range only, and a hole before it would end the log there.)
 *
 * The steps of each operation, and what a crash between them leaves:
 *
 *   create    Write the first segment in <wal>.tmp/, sync it and that directory, rename the directory, and sync its
 *             parent. A crash before the rename leaves a directory that the next start removes; after it, a complete
 *             log. An existing WAL directory is kept, since it may be a mount point or a link, or have a prepared owner
 *             and mode. In that case the segment itself is written under a temporary name and renamed.
 *   append    Write at the end of the last segment, and sync. A crash leaves a torn tail (tail.ts).
 *   cut       Write the append that fills a segment, truncate the file to its end, and sync. Write the first three
 *             records of the next segment, preallocated as N.tmp, and sync it. Only then rename it, and sync the
 *             directory before the append resolves. So a segment with a successor is complete, and every file with a
 *             segment's name has its first three records.
 *   open      Write the end of the log again and sync it, since after a killed process or a failed sync it may be only
 *             in the page cache. Then copy a torn tail aside, and durably cut it off before anything is appended.
 *             A segment that was cut short is refused instead (truncation.ts). The mark that proves such a cut is
 *             removed before the segment is shortened, and set only once its full size is durable.
 *
 * The file is long so that the order of all these steps can be read in one place.
 */

import { assert } from "../../base/assert.ts";
import { WAL_WRITE_SIZE_MAX } from "./limits.ts";
import type { Clock } from "../../io/clock.ts";
import { type Disk, DiskError, type File, isDiskFull } from "../../io/disk.ts";
import type { Logger } from "../../io/log.ts";
import type { Entry, HardState } from "../../cluster/raft/mod.ts";
import { type Stage, StageMemory } from "../../io/stages/mod.ts";
import { parentOf } from "../../io/path.ts";
import { LOST_AND_FOUND, syncParent } from "../path.ts";
import { appendSizeMax, packAppend, WAL_APPEND_JOB } from "./append_job.ts";
import { listSegments, selectSegments } from "./directory.ts";
import { WalError } from "./error.ts";
import { clearPreallocationMark, setPreallocationMark } from "./preallocation_mark.ts";
import { LogReader, type SegmentEnd, type WalPosition, type WalVisitor } from "./reader.ts";
import { RecordWriter, type WalMetadata, type WalSnapshot } from "./record.ts";
import { SEGMENT_SIZE, type SegmentName, segmentName } from "./segment.ts";
import { readFully, SECTOR_SIZE } from "./tail.ts";
import { findTruncation, type Truncation, truncationError, type TruncationOptions } from "./truncation.ts";

/** The size of the encoding buffer for ordinary appends. It grows for larger ones. */
const WAL_BUFFER_SIZE = 1 << 20;
/** Records that need no sync (commit indexes) are buffered until the next append, or until they reach this size. */
const WAL_UNSYNCED_SIZE_MAX = 128 << 10;

/**
 * A write that reaches a preallocated block for the first time makes the file system sync its own metadata too. Every
 * append of some kilobytes does so, which nearly doubles its latency on ext4. So such an append also writes this many
 * zeros after its end, over the zeros that are there, and the next ones find their blocks initialized.
 */
const ZERO_AHEAD_SIZE = 128 << 10;
/**
 * Only appends between these sizes write zeros ahead. Smaller ones share blocks, and for larger ones writing every byte
 * twice costs more than syncing the metadata.
 */
const ZERO_AHEAD_APPEND_SIZE_MIN = 1024;
const ZERO_AHEAD_APPEND_SIZE_MAX = 32 << 10;

/**
 * An append with more bytes of entries goes to the stage, if there is one. For a smaller one, the way to another thread
 * costs more than encoding it, and it may have to write zeros ahead.
 */
const STAGED_APPEND_SIZE_MIN = ZERO_AHEAD_APPEND_SIZE_MAX;

/** A sync that takes longer is worth a warning (etcd's threshold). */
const SLOW_SYNC_MS = 1000;
/**
 * If the next segment cannot be allocated, the current one keeps growing. The allocation is retried once it has grown
 * by the segment size divided by this number.
 */
const CUT_RETRY_FRACTION = 16;
const COPY_BLOCK_SIZE = 1 << 20;
/** The first segment while it is written into an existing directory. */
const FIRST_TEMPORARY = "first.tmp";
/** Holds a segment that begins with entries. etcd reuses `0.tmp` and `1.tmp` after a crash without emptying them. */
const ENTRIES_TEMPORARY = "entries.tmp";

/** Told about every sync and write, for metrics. */
export interface WalObserver {
  /** Reports the duration of a WAL sync, including the write if both are one operation. */
  synced(durationMs: number): void;
  written(size: number): void;
}

export interface WalOptions extends TruncationOptions {
  /** The directory of the segments, their temporary files, and the `.broken` copies that repairs leave. */
  readonly directory: string;
  readonly clock: Clock;
  readonly log: Logger;
  readonly observer?: WalObserver;
  /** The thread that encodes and writes large appends. Default: this one does. */
  readonly stage?: Stage;
}

export interface WalCreateOptions extends WalOptions {
  readonly metadata: WalMetadata;
}

export interface WalOpenOptions extends WalOptions {
  /**
   * The log position after which reading starts, because the database already includes the entries up to it. {0, 0}
   * reads everything. The WAL must have a snapshot record for it.
   */
  readonly from: WalPosition;
}

/** What a WAL holds besides its committed entries. */
interface WalContents {
  readonly metadata: WalMetadata;
  /** The newest hard state; all zero if none was ever written. */
  readonly hardState: HardState;
  /** Entries that may not be committed. They follow those that the visitor was given. */
  readonly tail: Entry[];
  readonly lastIndex: number;
  /** Every snapshot record read, in the order written. */
  readonly snapshots: readonly WalSnapshot[];
}

export interface OpenedWal extends WalContents {
  /** The WAL, ready for appends. */
  readonly wal: Wal;
}

interface SyncedWal extends WalContents {
  /** Set if the last segment has lost its end. */
  readonly truncation: Truncation | undefined;
}

interface Segment {
  readonly name: SegmentName;
  readonly file: File;
}

interface WalState {
  readonly metadata: WalMetadata;
  readonly segments: Segment[];
  readonly hardState: HardState;
  readonly lastIndex: number;
  readonly offset: number;
  readonly crc: number;
}

export class Wal {
  readonly #disk: Disk;
  readonly #options: WalOptions;
  readonly #segmentSize: number;
  readonly #metadata: WalMetadata;
  readonly #writer: RecordWriter;
  /** The locked segments, oldest first. Appends go to the last. */
  readonly #segments: Segment[];
  /** The end of the data in the last segment, at which the writer's buffer will be written. */
  #offset: number;
  #hardState: HardState;
  /** The commit index of the last hard state record, including buffered ones, and that of the last durable record. */
  #recordedCommit: number;
  #durableCommit: number;
  #lastIndex: number;
  /** The offset that the current segment must reach before the WAL tries to switch to a new segment. */
  #cutOffset: number;
  /** The offset up to which zeros were written ahead in the last segment. See ZERO_AHEAD_SIZE. */
  #zeroedOffset = 0;
  /** Whether the last write was too large to write zeros ahead. The next ones would probably overwrite any at once. */
  #wasLastWriteLarge = false;
  #writtenSize = 0;
  /** The preallocated next segment, or the error of its allocation, which is handled when the segment is needed. */
  #next: Promise<File | DiskError>;
  /** The number of segments preallocated so far. It is used to alternate between two temporary file names. */
  #nextCount = 0;
  /** The memory in which large appends go to the stage. */
  #stageMemory: StageMemory | undefined;
  #isBusy = false;
  #failure: Error | undefined;

  private constructor(disk: Disk, options: WalOptions, state: WalState) {
    this.#disk = disk;
    this.#options = options;
    this.#segmentSize = options.segmentSize ?? SEGMENT_SIZE;
    this.#metadata = state.metadata;
    this.#segments = state.segments;
    this.#hardState = state.hardState;
    this.#recordedCommit = state.hardState.commit;
    this.#durableCommit = state.hardState.commit;
    this.#lastIndex = state.lastIndex;
    this.#offset = state.offset;
    this.#cutOffset = this.#segmentSize;
    this.#writer = new RecordWriter(state.crc, WAL_BUFFER_SIZE);
    this.#next = this.#allocateNext();
  }

  /** Whether a log exists in `directory`. */
  static async exists(disk: Disk, directory: string): Promise<boolean> {
    if (await disk.stat(directory) === undefined) return false;
    const names = await disk.list(directory);
    return names.some((name) => name.endsWith(".wal"));
  }

  /**
   * Creates a log; the parent of its directory exists. Rejects with WalError if the directory is there and not empty
   * (etcd would remove what is in it), or if the disk fails.
   */
  static async create(disk: Disk, options: WalCreateOptions): Promise<Wal> {
    const { directory, metadata, log } = options;
    const name = segmentName(0, 0);
    const writer = new RecordWriter(0, 4096);
    let file: File | undefined;
    try {
      const exists = await disk.stat(directory) !== undefined;
      const temporary = exists ? directory : `${directory}.tmp`;
      const path = `${temporary}/${exists ? FIRST_TEMPORARY : name}`;
      if (exists) {
        if ((await disk.list(directory)).some((found) => found !== FIRST_TEMPORARY && found !== LOST_AND_FOUND)) {
          throw new WalError(
            directory,
            0,
            "files in the way of a new log",
            "the WAL needs an empty directory of its own",
          );
        }
        await disk.remove(path);
      } else {
        await disk.removeDirectory(temporary);
        await disk.makeDirectory(temporary);
      }
      file = await disk.open(path, { write: true, create: true });
      await lock(file, path);
      await file.allocate(options.segmentSize ?? SEGMENT_SIZE);
      writer.chain();
      writer.metadata(metadata);
      writer.snapshot({ index: 0, term: 0, confState: undefined });
      await file.writeDurable(writer.bytes.subarray(0, writer.length), 0);
      if (exists) await disk.rename(path, `${directory}/${name}`);
      await disk.syncDirectory(temporary);
      if (exists) await syncParent(disk, directory);
      else {
        // Windows and SMB do not rename a directory in which a file is open.
        await file.close();
        file = undefined;
        await disk.rename(temporary, directory);
        file = await disk.open(`${directory}/${name}`, { write: true });
        await lock(file, `${directory}/${name}`);
        await disk.syncDirectory(parentOf(directory));
      }
      file.onRenamed?.(`${directory}/${name}`);
      await setPreallocationMark(disk, options.snapDirectory, file);
    } catch (error) {
      await file?.close();
      if (!(error instanceof DiskError)) throw error;
      throw new WalError(error.path, 0, `cannot create the WAL: ${error.message}`, adviceFor(error), { cause: error });
    }
    log.debug("created WAL", { "path": `${directory}/${name}` });
    return new Wal(disk, options, {
      metadata,
      segments: [{ name: { name, sequence: 0, firstIndex: 0 }, file }],
      hardState: { term: 0, vote: 0n, commit: 0 },
      lastIndex: 0,
      offset: writer.length,
      crc: writer.crc,
    });
  }

  /**
   * Locks and reads the log: `visitor` gets the committed entries after `from`. Rejects with WalError if the log is
   * locked, damaged, cut short or does not fit `from`, or if the disk fails.
   */
  static open(disk: Disk, options: WalOpenOptions, visitor: WalVisitor): Promise<OpenedWal> {
    return readAndSync(disk, options, visitor, async (segments, { truncation, ...contents }, end, crc) => {
      if (truncation?.isCertain) throw truncationError(truncation);
      if (truncation !== undefined) {
        options.log.warn("if this WAL is an interrupted copy, it may lack acknowledged writes", {
          "path": truncation.path,
          "reason": truncation.found,
        });
      }
      const { metadata, hardState, lastIndex } = contents;
      const last = segments[segments.length - 1];
      const isAllocated = await prepareTail(disk, options, last, end);
      if (isAllocated) await setPreallocationMark(disk, options.snapDirectory, last.file);
      const wal = new Wal(disk, options, { metadata, segments, hardState, lastIndex, offset: end.offset, crc });
      // If preallocation failed, write no zeros ahead of appends: on a full disk they would take the space of entries.
      if (!isAllocated) wal.#zeroedOffset = Infinity;
      return { wal, ...contents };
    });
  }

  /** The index of the last appended entry, or of a snapshot recorded since then if that is higher. */
  get lastIndex(): number {
    return this.#lastIndex;
  }

  /** A commit index that a restart is sure to find. It can be lower than the last one appended: see `append`. */
  get durableCommit(): number {
    return this.#durableCommit;
  }

  /** Sequence of the oldest segment that is not released. */
  get firstSequence(): number {
    return this.#segments[0].name.sequence;
  }

  /** Bytes written since this log was opened. */
  get writtenSize(): number {
    return this.#writtenSize;
  }

  /** Bytes that can still be appended to the preallocated part of the last segment. */
  get unusedSize(): number {
    return Math.max(0, this.#segmentSize - this.#offset);
  }

  /**
   * Appends `entries`, then `hardState` where there is one. With `mustSync` (entries, or a changed term or vote), the
   * entries, term and vote are durable once this resolves. A commit index that covers any of these entries may become
   * durable only with the next sync, as may a hard state appended without `mustSync`. Calls must not overlap, and the
   * arguments must not change until this resolves.
   *
   * Rejects with WalError when the write or the sync failed, and on every later call. The contents of the disk are then
   * unknown, so the process must stop. The next start finds everything that was acknowledged.
   */
  async append(hardState: HardState | undefined, entries: readonly Entry[], mustSync: boolean): Promise<void> {
    assert(entries.length === 0 || mustSync, "entries are always synced");
    this.#begin();
    try {
      // On a full disk the entries are appended as usual, which is right for every reader but etcd's.
      if (shortensLog(this.#lastIndex, entries) && !(await this.#next instanceof DiskError)) {
        return await this.#beginSegmentWith(hardState ?? this.#hardState, withoutReplaced(entries));
      }
      const writer = this.#writer;
      let firstIndex = Infinity;
      let dataSize = 0;
      for (let i = 0; i < entries.length; i++) {
        const { index, data } = entries[i];
        // Later entries may replace earlier ones of the same write and begin at a lower index.
        if (index < firstIndex) firstIndex = index;
        dataSize += data.length;
      }
      // A hard state never commits an entry of its own write, because recovery relies on that to recognise a torn tail
      // (tail.ts). A follower may learn of an entry and its commit at once; then the next write carries the commit
      // index.
      const waiting = hardState !== undefined && hardState.commit >= firstIndex ? hardState : undefined;
      const recorded = waiting === undefined ? hardState : { ...waiting, commit: firstIndex - 1 };
      this.#hardState = hardState ?? this.#hardState;
      if (entries.length > 0) this.#lastIndex = entries[entries.length - 1].index;
      if (this.#isForStage(entries.length, dataSize)) await this.#appendOnStage(entries, recorded);
      else {
        for (let i = 0; i < entries.length; i++) writer.entry(entries[i]);
        if (recorded !== undefined) this.#recordState(recorded);
        if (!mustSync && writer.length < WAL_UNSYNCED_SIZE_MAX) return;
        await this.#flush(this.#zeroAhead(entries.length));
      }
      if (waiting !== undefined) this.#recordState(waiting);
    } catch (error) {
      throw this.#fail(error);
    } finally {
      this.#isBusy = false;
    }
  }

  /**
   * Appends `entries` and a hard state that may commit them, so that a crash leaves all of it or nothing. They begin a
   * new segment, which is renamed into place, so the disk must have space for one. Otherwise it is like `append`.
   */
  async appendAtomically(hardState: HardState, entries: readonly Entry[]): Promise<void> {
    this.#begin();
    try {
      await this.#beginSegmentWith(hardState, entries);
    } catch (error) {
      throw this.#fail(error);
    } finally {
      this.#isBusy = false;
    }
  }

  /**
   * Durably records that the state at `snapshot.index` is saved outside the WAL. Like `append`, it must not overlap
   * other calls, and it fails in the same ways.
   */
  async saveSnapshot(snapshot: WalSnapshot): Promise<void> {
    assert(snapshot.index === 0 || snapshot.confState !== undefined, "a snapshot has a configuration");
    this.#begin();
    try {
      this.#writer.snapshot(snapshot);
      if (this.#lastIndex < snapshot.index) this.#lastIndex = snapshot.index;
      await this.#flush();
    } catch (error) {
      throw this.#fail(error);
    } finally {
      this.#isBusy = false;
    }
  }

  /**
   * Gives up the locks of the segments that are not needed to read the log from `index` on, so that they may be purged.
   * As etcd, the last segment that may hold earlier entries is kept.
   */
  async releaseTo(index: number): Promise<void> {
    for (const { file } of this.#segments.splice(0, this.releasableCount(index))) await file.close();
  }

  /** Returns the number of segments that `releaseTo` would unlock. */
  releasableCount(index: number): number {
    const later = this.#segments.findIndex((segment) => segment.name.firstIndex >= index);
    return Math.max(0, (later === -1 ? this.#segments.length : later) - 1);
  }

  /** Writes buffered records, removes the preallocated segment and gives up the locks. */
  async close(): Promise<void> {
    assert(!this.#isBusy, "the WAL is closed when no append is under way");
    try {
      if (this.#failure === undefined) {
        this.#begin();
        await this.#flush();
      }
    } catch (error) {
      throw this.#fail(error);
    } finally {
      this.#failure ??= new Error("the WAL is closed");
      this.#isBusy = false;
      const next = await this.#next;
      if (!(next instanceof DiskError)) {
        await next.close();
        await this.#disk.remove(next.path);
      }
      for (const { file } of this.#segments) await file.close();
    }
  }

  get #tail(): Segment {
    return this.#segments[this.#segments.length - 1];
  }

  #begin(): void {
    assert(!this.#isBusy, "one append at a time");
    if (this.#failure !== undefined) throw this.#failure;
    this.#isBusy = true;
  }

  #fail(cause: unknown): unknown {
    if (!(cause instanceof DiskError)) {
      this.#failure ??= cause as Error;
      return cause;
    }
    const path = `${this.#options.directory}/${this.#tail.name.name}`;
    // The error names the temporary file under which the segment was opened, so the text has to be corrected.
    const reason = cause.path === this.#tail.file.path ? cause.message.replace(cause.path, path) : cause.message;
    this.#failure = new WalError(path, this.#offset, `cannot append: ${reason}`, adviceFor(cause), { cause });
    return this.#failure;
  }

  #recordState(hardState: HardState): void {
    this.#writer.state(hardState);
    this.#recordedCommit = hardState.commit;
  }

  /** Whether an append is worth the way to the stage, and is one write that does not fill the segment. */
  #isForStage(entryCount: number, dataSize: number): boolean {
    const { stage } = this.#options;
    if (stage === undefined || dataSize <= STAGED_APPEND_SIZE_MIN) return false;
    const sizeMax = appendSizeMax(this.#writer.length, entryCount, dataSize);
    return sizeMax <= WAL_WRITE_SIZE_MAX && this.#offset + sizeMax < this.#cutOffset && stage.takes(this.#tail.file);
  }

  /** Makes the buffer, the entries and the hard state durable at the end of the log. */
  async #appendOnStage(entries: readonly Entry[], hardState: HardState | undefined): Promise<void> {
    const writer = this.#writer;
    const memory = this.#stageMemory ??= new StageMemory(WAL_WRITE_SIZE_MAX);
    packAppend(memory.bytes, writer, entries);
    const input = {
      position: this.#offset,
      bufferedSize: writer.length,
      crc: writer.crc,
      entryCount: entries.length,
      hardState,
    };
    const { size, crc } = await this.#timed(this.#options.stage!.run(WAL_APPEND_JOB, input, memory, this.#tail.file));
    writer.crc = crc;
    this.#onWritten(size);
    this.#durableCommit = this.#recordedCommit = hardState?.commit ?? this.#recordedCommit;
  }

  /** Moves the end of the log past `size` bytes that have become durable, and empties the buffer. */
  #onWritten(size: number): void {
    this.#wasLastWriteLarge = size > ZERO_AHEAD_APPEND_SIZE_MAX;
    this.#writtenSize += size;
    this.#options.observer?.written(size);
    this.#offset += size;
    this.#writer.reset(WAL_BUFFER_SIZE);
  }

  /** How many zeros to write after the buffer. They never extend the segment. */
  #zeroAhead(entryCount: number): number {
    const { length } = this.#writer;
    if (entryCount === 0 || length < ZERO_AHEAD_APPEND_SIZE_MIN || this.#wasLastWriteLarge) return 0;
    const end = this.#offset + length;
    if (length > ZERO_AHEAD_APPEND_SIZE_MAX || end <= this.#zeroedOffset || end >= this.#segmentSize) return 0;
    this.#zeroedOffset = Math.min(end + ZERO_AHEAD_SIZE, this.#segmentSize);
    // The range is read into the page cache first. Otherwise the write would cache its range as large folios, and Linux
    // accounts a whole folio for each append that changes it.
    this.#tail.file.advise?.("cache", this.#offset, this.#zeroedOffset - this.#offset);
    return this.#zeroedOffset - end;
  }

  /** Makes the buffer durable at the end of the log, and starts a new segment if the current one is full. */
  async #flush(zeroCount = 0): Promise<void> {
    const writer = this.#writer;
    if (writer.length === 0) return;
    const { file } = this.#tail;
    let start = 0;
    while (writer.length - start > WAL_WRITE_SIZE_MAX) {
      const position = this.#offset + start;
      // Each part ends at a sector boundary, so that a power failure in the next part loses only whole sectors. A
      // half-written sector would look like damage to durable data, and the member would refuse to start.
      const size = WAL_WRITE_SIZE_MAX - (position + WAL_WRITE_SIZE_MAX) % SECTOR_SIZE;
      await this.#timed(file.writeDurable(writer.bytes.subarray(start, start + size), position));
      start += size;
    }
    const rest = writer.withZeros(start, zeroCount);
    const end = this.#offset + writer.length;
    const next = end < this.#cutOffset ? undefined : await this.#takeNext(end);
    if (next === undefined) {
      await this.#timed(file.writeDurable(rest, this.#offset + start));
    } else {
      await file.write(rest, this.#offset + start);
      await file.truncate(end);
      await this.#timed(file.syncData());
    }
    this.#onWritten(writer.length);
    if (next !== undefined) await this.#cut(next);
    this.#durableCommit = this.#recordedCommit;
  }

  /** Measures a sync, and warns of a slow one as etcd does. */
  async #timed<Result>(sync: Promise<Result>): Promise<Result> {
    const { clock, log, observer } = this.#options;
    const startMs = clock.monotonicMs();
    const result = await sync;
    const durationMs = clock.monotonicMs() - startMs;
    observer?.synced(durationMs);
    if (durationMs > SLOW_SYNC_MS) {
      log.warn("slow fdatasync", { "took": `${durationMs.toFixed(0)}ms`, "expected-duration": "1s" });
    }
    return result;
  }

  /**
   * Returns the preallocated next segment, or undefined if the disk has no space for one. The current segment then
   * grows beyond its normal size.
   */
  async #takeNext(end: number): Promise<File | undefined> {
    let next = await this.#next;
    if (next instanceof DiskError) {
      // Retry the failed allocation once, now that no append needs disk space at the same time.
      next = await (this.#next = this.#allocateNext());
    }
    if (!(next instanceof DiskError)) return next;
    if (!isDiskFull(next)) throw next;
    this.#cutOffset = end + Math.ceil(this.#segmentSize / CUT_RETRY_FRACTION);
    return undefined;
  }

  /**
   * Writes `entries` into a new segment that is named after the first of them. etcd's reader ignores the entries up to the
   * last snapshot record, and so would not see that they replace a longer tail. It does not read the earlier segment if
   * that record is at or after the new one's name.
   */
  async #beginSegmentWith(hardState: HardState, entries: readonly Entry[]): Promise<void> {
    await this.#flush();
    const next = await this.#next;
    if (next instanceof DiskError) throw next;
    const previous = this.#tail.file;
    const previousSize = this.#offset;
    const path = `${this.#options.directory}/${ENTRIES_TEMPORARY}`;
    await this.#rename(next, path);
    this.#hardState = hardState;
    await this.#cut(next, entries);
    // This only frees space. Before the cut, a crash would leave a last segment that seems to have been cut short.
    await previous.truncate(previousSize);
    this.#lastIndex = entries.at(-1)?.index ?? this.#lastIndex;
    this.#recordedCommit = hardState.commit;
    this.#durableCommit = hardState.commit;
  }

  /** Makes `next` the current segment, with `entries` in it. The previous segment must be complete and durable. */
  async #cut(next: File, entries: readonly Entry[] = []): Promise<void> {
    const { directory, log } = this.#options;
    const { name } = this.#tail;
    const writer = this.#writer;
    writer.chain();
    writer.metadata(this.#metadata);
    for (const entry of entries) writer.entry(entry);
    if (this.#hardState.term !== 0) writer.state(this.#hardState);
    await this.#timed(next.writeDurable(writer.bytes.subarray(0, writer.length), 0));

    const sequence = name.sequence + 1;
    const firstIndex = entries[0]?.index ?? this.#lastIndex + 1;
    const path = `${directory}/${segmentName(sequence, firstIndex)}`;
    await this.#rename(next, path);

    this.#segments.push({ name: { name: segmentName(sequence, firstIndex), sequence, firstIndex }, file: next });
    this.#offset = writer.length;
    this.#zeroedOffset = 0;
    this.#cutOffset = this.#segmentSize;
    writer.reset(WAL_BUFFER_SIZE);
    this.#next = this.#allocateNext();
    log.info("created a new WAL segment", { "path": path });
  }

  async #rename(file: File, path: string): Promise<void> {
    await this.#disk.rename(file.path, path);
    file.onRenamed?.(path);
    await this.#timed(this.#disk.syncDirectory(this.#options.directory));
  }

  /** Preallocates the next segment under a temporary name. Never rejects. */
  async #allocateNext(): Promise<File | DiskError> {
    const path = `${this.#options.directory}/${this.#nextCount % 2}.tmp`;
    let file: File | undefined;
    try {
      // A crash may have left this file with a segment header in it, or another temporary file, which wastes space.
      await this.#disk.remove(path);
      if (this.#nextCount === 0) {
        for (const name of ["1.tmp", ENTRIES_TEMPORARY]) await this.#disk.remove(`${this.#options.directory}/${name}`);
      }
      file = await this.#disk.open(path, { write: true, create: true });
      await lock(file, path);
      await file.allocate(this.#segmentSize);
      this.#nextCount++;
      return file;
    } catch (error) {
      const cause = error instanceof DiskError ? error : new DiskError("EIO", "allocate", path, String(error));
      this.#options.log.error("failed to preallocate space when creating a new WAL", {
        "size": this.#segmentSize,
        "error": cause.message,
      });
      await this.#discard(file, path);
      return cause;
    }
  }

  /** Removes the file of a failed allocation. Errors here are ignored, because the first one is reported. */
  async #discard(file: File | undefined, path: string): Promise<void> {
    try {
      await file?.close();
      await this.#disk.remove(path);
    } catch (error) {
      this.#options.log.warn("cannot remove a temporary WAL file", { "path": path, "error": String(error) });
    }
  }
}

/** Whether the log ends at a lower index after `entries` than it did before or among them. */
function shortensLog(lastIndex: number, entries: readonly Entry[]): boolean {
  if (entries.length === 0) return false;
  const endIndex = entries[entries.length - 1].index;
  for (let i = 0; i < entries.length; i++) if (entries[i].index > endIndex) return true;
  return lastIndex > endIndex;
}

/** Leaves out the entries that later ones of the same write replace. */
function withoutReplaced(entries: readonly Entry[]): Entry[] {
  const kept: Entry[] = [];
  for (const entry of entries) {
    while (kept.length > 0 && kept[kept.length - 1].index >= entry.index) kept.pop();
    kept.push(entry);
  }
  return kept;
}

function adviceFor(error: DiskError): string {
  if (error.code === "EACCES" || error.code === "EPERM") return "give this user write access to the WAL directory";
  return isDiskFull(error)
    ? "free some space and restart; no acknowledged write is lost"
    : "check the disk before starting again, nothing that was acknowledged is lost if it can still be read";
}

async function lock(file: File, path: string): Promise<void> {
  if (await file.tryLock()) return;
  throw new WalError(path, 0, "locked by another process", "stop it, or choose another data directory");
}

const NO_VISITOR: WalVisitor = { metadata() {}, entry() {} };

/**
 * Reads the WAL, and makes all that it shows durable. It rejects as `Wal.open` does, except that it only reports a
 * truncation. It only writes over existing bytes, and neither repairs a torn tail nor preallocates, so it also works on a
 * full disk, unless the file system is copy-on-write.
 */
export function syncWal(disk: Disk, options: WalOpenOptions, visitor = NO_VISITOR): Promise<SyncedWal> {
  return readAndSync(disk, options, visitor, async (segments, synced) => {
    for (const { file } of segments) await file.close();
    return synced;
  });
}

/** Takes over the locked segments of a log that has been read. `crc` is the running checksum at its `end`. */
type Use<T> = (segments: Segment[], synced: SyncedWal, end: SegmentEnd, crc: number) => Promise<T>;

/** Locks and reads the log, makes what it has read durable, and calls `use`. On a failure, it closes the segments. */
async function readAndSync<T>(disk: Disk, options: WalOpenOptions, visitor: WalVisitor, use: Use<T>): Promise<T> {
  const { directory, from } = options;
  const names = selectSegments(directory, await listSegments(disk, directory, options.log), from.index);
  const segments: Segment[] = [];
  try {
    for (const name of names) {
      const file = await disk.open(`${directory}/${name.name}`, { write: true, awaitsUnlock: true });
      segments.push({ name, file });
      await lock(file, `${directory}/${name.name}`);
    }
    const reader = new LogReader(from, visitor);
    let end: SegmentEnd = { offset: 0, size: 0, tornEnd: undefined };
    for (const [position, { name, file }] of segments.entries()) {
      end = await reader.readSegment(file, `${directory}/${name.name}`, position === segments.length - 1);
    }
    const tail = reader.finish();
    const { file } = segments[segments.length - 1];
    // If a sync failed before this start, the page cache may hold pages that never reached the disk and count as clean.
    // Later syncs do not write them; only writing them again does. The failed write had at most WAL_WRITE_SIZE_MAX
    // bytes.
    const start = Math.max(0, end.offset - WAL_WRITE_SIZE_MAX);
    const last = new Uint8Array(end.offset - start);
    await readFully(file, last, start);
    await file.writeDurable(last, start);
    await disk.syncDirectory(directory);
    await syncParent(disk, directory);
    const { metadata, hardState, lastIndex, snapshots, crc } = reader;
    assert(metadata !== undefined, "every segment has metadata");
    const truncation = await findTruncation(disk, file, end, options);
    return await use(segments, { metadata, hardState, tail, lastIndex, snapshots, truncation }, end, crc);
  } catch (error) {
    for (const { file } of segments) await file.close();
    if (!(error instanceof DiskError)) throw error;
    throw new WalError(error.path, 0, `cannot open the WAL: ${error.message}`, adviceFor(error), { cause: error });
  }
}

/** Cuts off a torn tail, and preallocates the rest of the last segment. Returns false if it could not preallocate. */
async function prepareTail(disk: Disk, options: WalOptions, segment: Segment, end: SegmentEnd): Promise<boolean> {
  const { directory, log } = options;
  const { file, name } = segment;
  const path = `${directory}/${name.name}`;
  const segmentSize = options.segmentSize ?? SEGMENT_SIZE;
  if (end.tornEnd !== undefined) {
    log.info("repairing", { "path": path, "offset": end.offset });
    await copyAside(disk, file, `${path}.broken`, end.tornEnd);
    await disk.syncDirectory(directory);
  }
  // A short segment loses its zeros too. An append could cross their end, and a power failure could keep the old size,
  // which would look as if the file had been cut short (truncation.ts).
  if (end.tornEnd !== undefined || (end.offset < end.size && end.size < segmentSize)) {
    await clearPreallocationMark(disk, options.snapDirectory);
    await file.truncate(end.offset);
    await file.syncData();
  }
  // Drop the segment's unused part from the page cache. The search for a torn tail has cached it as large folios, each
  // of which Linux would account as a whole for every append (see `#zeroAhead`).
  if (end.size > end.offset) file.advise?.("drop", end.offset, end.size - end.offset);
  if (end.tornEnd !== undefined) log.info("repaired", { "path": path, "offset": end.offset, "size": end.size });

  if (end.offset >= segmentSize || (end.tornEnd === undefined && end.size >= segmentSize)) return true;
  try {
    await file.allocate(segmentSize);
    return true;
  } catch (error) {
    // A disk error is not fatal here, since the next append reports a full disk itself.
    if (!(error instanceof DiskError)) throw error;
    log.warn("cannot preallocate the WAL segment", { "path": path, "error": error.message });
    await file.truncate(end.offset);
    return false;
  }
}

/** Keeps a copy of the torn tail, as etcd's repair does, without the zeros behind it. */
async function copyAside(disk: Disk, source: File, path: string, size: number): Promise<void> {
  await disk.remove(path);
  const copy = await disk.open(path, { write: true, create: true });
  try {
    const block = new Uint8Array(Math.min(size, COPY_BLOCK_SIZE));
    for (let position = 0; position < size; position += block.length) {
      const part = block.subarray(0, Math.min(block.length, size - position));
      await readFully(source, part, position);
      await copy.write(part, position);
    }
    await copy.syncData();
  } finally {
    await copy.close();
  }
}
