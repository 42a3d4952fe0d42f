/**
 * A *value file* is a database file with the *locations* of the evictable rows in it: where each begins, and its
 * checksum. Once a row is written its value may leave memory (value_cache.ts), and is then read from the file
 * (loads.ts).
 *
 * A row's checksum is computed once, in memory, when a checkpoint writes the row or a start reads it, and every read
 * is verified against it: whatever is wrong with a file or a location, no other bytes are ever served.
 */
import type { Pins } from "../pin.ts";
import type { ValueLocations } from "./value_locations.ts";

/** Describes a value that is unreadable or corrupt in a database file. */
export interface ValueDamage {
  readonly row: number;
  readonly key: Uint8Array;
  readonly main: number;
  readonly sub: number;
  /** Where the KeyValue is in the file. */
  readonly position: number;
  readonly size: number;
  /** The read's error, or that the checksum does not match. */
  readonly reason: string;
  /** The value is still in memory, and stays there until the database file has been rewritten. */
  readonly hasCopy: boolean;
}

/** A file whose bytes do not change while it is held. A read fails with CompactedError if the member has stopped. */
export interface ValueFile {
  /** Returns the value cache's limit in bytes, given that `otherSize` bytes of memory cannot be evicted. */
  cacheSizeMax(otherSize: number, tombstonesSize: number): number;
  /** Fills `target`, or throws. It blocks the thread. */
  read(target: Uint8Array, position: number): void;
  /** Fills `target` if that needs no disk I/O, and returns whether it did. It never throws. */
  readCached(target: Uint8Array, position: number): boolean;
  /** Fills `target` and calls `onEnd` in a later event-loop iteration. Reads may overlap, and end in any order. */
  readLater(target: Uint8Array, position: number, onEnd: (error?: Error) => void): void;
  /**
   * Called for every failed read of a row. Returns the error that its readers get; it must not throw or change the
   * store.
   */
  onDamage(damage: ValueDamage): Error;
  /** Called once, when no read is in flight. */
  release(): void;
}

export class SourceFile {
  readonly file: ValueFile;
  /** The offsets and checksums of the file's evictable rows. A compaction that removes many of them replaces it. */
  locations: ValueLocations;
  /** The file lacks the rows that a compaction at this revision removes; -1: none. */
  readonly compactRevision: number;
  /** The file is needed until a compaction at this revision has finished. A newer file has all rows that survive it. */
  neededUntil = Infinity;
  /** The reference count: one for the store, and one for each read that is queued or in flight. */
  #userCount = 1;

  constructor(file: ValueFile, locations: ValueLocations, compactRevision: number) {
    this.file = file;
    this.locations = locations;
    this.compactRevision = compactRevision;
  }

  retain(): void {
    this.#userCount++;
  }

  release(): void {
    if (--this.#userCount === 0) this.file.release();
  }
}

export class ValueFiles {
  /** Bytes by which evicted records are larger than their stubs. */
  size = 0;
  stubCount = 0;
  /** Rows of which a read has failed since they were last written. */
  readonly damaged: Set<number> = new Set();
  /** The files, newest first. */
  #files: SourceFile[] = [];
  #isClosed = false;

  get newest(): SourceFile | undefined {
    return this.#files[0];
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** The revision of the compaction that releases all replaced files. It is -Infinity if there is none. */
  get releaseRevision(): number {
    return Math.max(...this.#files.slice(1).map(({ neededUntil }) => neededUntil));
  }

  /** Bytes of memory that the locations take. */
  get locationsSize(): number {
    return this.#files.reduce((sum, { locations }) => sum + locations.size, 0);
  }

  /** The newest value file that has the row. */
  find(row: number): SourceFile | undefined {
    for (const source of this.#files) if (source.locations.indexOf(row) >= 0) return source;
    return undefined;
  }

  /** Adds a file that has all rows so far, except those that a compaction at `compactRevision` removes. */
  add(file: ValueFile, locations: ValueLocations, compactRevision: number): void {
    for (const source of this.#files) {
      const isNeeded = this.stubCount > 0 && source.compactRevision !== compactRevision;
      source.neededUntil = isNeeded ? Math.min(source.neededUntil, compactRevision) : -Infinity;
    }
    this.#files.unshift(new SourceFile(file, locations, compactRevision));
  }

  /** Adds the locations of rows that were appended to the newest file. */
  extend(added: ValueLocations): void {
    const { locations } = this.#files[0];
    for (let i = 0; i < added.count; i++) locations.add(added.rowAt(i), added.positionAt(i), added.checksumAt(i));
  }

  /** Releases the files that are not needed after a compaction at this revision. They take disk space until then. */
  prune(finishedCompactRevision: number): void {
    const isNeeded = ({ neededUntil }: SourceFile) => neededUntil > finishedCompactRevision;
    for (const source of this.#files) if (!isNeeded(source)) source.release();
    this.#files = this.#files.filter(isNeeded);
  }

  /** See Store.retire. The returned function does not keep the rest of the store in memory. */
  retire(pins: Pins): () => boolean {
    if (this.stubCount === 0) this.close();
    return () => {
      pins.breakIdle(Infinity);
      if (pins.count === 0) this.close();
      return this.#isClosed;
    };
  }

  /** Releases all files. Reads in progress complete, but later reads of evicted values fail with CompactedError. */
  close(): void {
    this.#isClosed = true;
    this.prune(Infinity);
  }
}
