/**
 * Follows a WAL that another process is writing. Unlike LogReader, which recovers after a crash, it returns the entries
 * that are committed so far, and can be polled for more.
 *
 * - Unreadable bytes at the end of the newest segment may be a write in progress, so reading stops there.
 * - Reading may begin in any segment. The position before its first entry may then be unknown (`Run.previous`).
 * - If the member has received a snapshot, its log continues after the snapshot's index, and a new Run begins.
 *
 * An entry is known to be committed once a later hard state says so. For the last entry, that hard state is written
 * only with the next append, so `confirm` also accepts the member's own report of its applied index.
 */

import { assert } from "../../base/assert.ts";
import { WireError } from "../../base/varint.ts";
import { type Disk, DiskError, type File } from "../../io/disk.ts";
import type { Entry } from "../../cluster/raft/mod.ts";
import { damage, WalError } from "./error.ts";
import type { WalPosition } from "./reader.ts";
import { RecordError, RecordReader, RecordType, type WalMetadata } from "./record.ts";
import { RecordScanner } from "./scanner.ts";
import { parseSegmentName, type SegmentName } from "./segment.ts";

/** Committed entries without a gap. */
export interface Run {
  /** The committed position just before `entries`, if the part of the WAL that was read shows it. */
  readonly previous: WalPosition | undefined;
  readonly entries: readonly Entry[];
}

/** Entries in order without a gap, of which the first ones are committed. */
interface Stretch {
  previous: WalPosition | undefined;
  entries: Entry[];
}

/** The segment to be read next was purged. The reader has to start again, and has missed entries. */
export class LogGoneError extends Error {
  constructor(directory: string, sequence: number) {
    super(`segment ${sequence} of the WAL in ${directory} was purged before it was read`);
    this.name = "LogGoneError";
  }
}

interface FoundSegment extends SegmentName {
  readonly path: string;
}

export class LogFollower {
  /** The member and cluster that the log belongs to. */
  metadata: WalMetadata | undefined;
  readonly #disk: Disk;
  readonly #directories: readonly string[];
  readonly #records = new RecordReader();
  readonly #scanner = new RecordScanner((type, crc, start, end, offset) => this.#record(type, crc, start, end, offset));
  #segment: FoundSegment;
  #file: File;
  /** Where the next record of the segment begins. */
  #offset = 0;
  #isFirst = true;
  #recordCount = 0;

  /** The gapless sequences of entries that have been read, oldest first. New entries are added to the last one. */
  #stretches: Stretch[] = [{ previous: undefined, entries: [] }];
  /** Position of the last entry read; undefined before the first. */
  #last: WalPosition | undefined;
  /** The newest snapshot record before the first entry. */
  #mark: WalPosition | undefined;
  /** A snapshot that the member has received, until later records show whether it replaced the log. */
  #received: WalPosition | undefined;
  /** The index up to which the entries in the last of `#stretches` are committed. */
  #commit = 0;
  /** The index up to which entries have been returned by `take`, or were replaced by a snapshot. */
  #taken = 0;

  private constructor(disk: Disk, directories: readonly string[], segment: FoundSegment, file: File) {
    this.#disk = disk;
    this.#directories = directories;
    this.#segment = segment;
    this.#file = file;
  }

  /**
   * Starts at the segment that has entry `index`, or at the oldest if that one was purged. Segments may be in any of
   * `directories`. Rejects with DiskError, and with WalError if there is no WAL.
   */
  static async open(disk: Disk, directories: readonly string[], index: number): Promise<LogFollower> {
    const segments = await listSegments(disk, directories);
    if (segments.length === 0) {
      throw new WalError(directories[0], 0, "no segment", "name the data directory of a member that has been started");
    }
    // Skip the segments before a gap in the sequence, since reading could not continue past it.
    let first = segments.length - 1;
    while (first > 0 && segments[first].sequence === segments[first - 1].sequence + 1) first--;
    const start = segments.findLastIndex((segment) => segment.firstIndex <= index);
    const segment = segments[Math.max(first, start)];
    return new LogFollower(disk, directories, segment, await disk.open(segment.path));
  }

  /** Sequence of the segment that is being read. */
  get sequence(): number {
    return this.#segment.sequence;
  }

  /** Index of the last entry read; 0 before the first. */
  get lastIndex(): number {
    return this.#last?.index ?? 0;
  }

  /**
   * Reads about `sizeMax` more bytes. Returns false at the end of what is written. Rejects with WalError for damage,
   * with LogGoneError and with DiskError.
   */
  async read(sizeMax: number): Promise<boolean> {
    // Look for the next segment before reading, because only a segment that already has a successor is complete.
    const next = await this.#findNext();
    const size = await this.#file.size();
    const until = this.#offset + sizeMax;
    this.#offset = await this.#scanner.scan(this.#file, this.#offset, size, until);
    if (this.#offset >= until) return true;
    if (next === undefined) return false;
    if (this.#scanner.found !== undefined) throw damage(this.#segment.path, this.#offset, this.#scanner.found);
    const file = await this.#disk.open(next.path);
    await this.#file.close();
    this.#file = file;
    this.#segment = next;
    this.#offset = 0;
    this.#isFirst = false;
    this.#recordCount = 0;
    return true;
  }

  /**
   * Takes the member's report that it is in `term` and has applied all entries up to `index`. An entry of that term at
   * or below `index` is then committed, with all before it, because the term's leader had every committed entry. An
   * entry of an older term proves nothing: it may have been replaced between the report and the read of the WAL.
   */
  confirm({ index, term }: WalPosition): void {
    const { entries } = this.#stretches[this.#stretches.length - 1];
    if (entries.length === 0) return;
    const entry = entries[Math.min(index - entries[0].index, entries.length - 1)];
    if (entry?.term === term) this.#commit = Math.max(this.#commit, entry.index);
  }

  /** Returns the next committed entries that have not been returned yet, or undefined if there are none. */
  take(): Run | undefined {
    while (this.#stretches.length > 1) {
      const { previous, entries } = this.#stretches.shift()!;
      if (entries.length > 0) return { previous, entries };
    }
    const [stretch] = this.#stretches;
    const { previous, entries } = stretch;
    if (entries.length === 0) return undefined;
    const count = Math.min(this.#commit - entries[0].index + 1, entries.length);
    if (count <= 0) return undefined;
    const taken = entries.splice(0, count);
    const { index, term } = taken[taken.length - 1];
    stretch.previous = { index, term };
    this.#taken = index;
    return { previous, entries: taken };
  }

  async close(): Promise<void> {
    await this.#file.close();
  }

  async #findNext(): Promise<FoundSegment | undefined> {
    const later = (await listSegments(this.#disk, this.#directories))
      .filter(({ sequence }) => sequence > this.#segment.sequence);
    if (later.length === 0) return undefined;
    if (later[0].sequence === this.#segment.sequence + 1) return later[0];
    throw new LogGoneError(this.#directories[0], this.#segment.sequence + 1);
  }

  #record(type: number, crc: number, start: number, end: number, offset: number): void {
    const number = this.#recordCount++;
    const { bytes } = this.#scanner;
    try {
      if (type === RecordType.ENTRY) this.#entry(this.#records.entry(bytes, start, end), offset);
      else if (type === RecordType.STATE) this.#commitTo(this.#records.state(bytes, start, end).commit);
      else if (type === RecordType.SNAPSHOT) this.#snapshot(this.#records.snapshot(bytes, start, end));
      else if (type === RecordType.METADATA) this.#checkMetadata(this.#records.metadata(bytes, start, end), offset);
      else if (type === RecordType.CRC) this.#chain(crc, number, offset);
      else throw new RecordError(`unknown record type ${type}`);
    } catch (error) {
      if (!(error instanceof RecordError) && !(error instanceof WireError)) throw error;
      throw damage(this.#segment.path, offset, error.message);
    }
  }

  #entry(entry: Entry, offset: number): void {
    const { index, term } = entry;
    if (this.#received !== undefined) {
      // If the entry does not follow the snapshot, the member crashed before installing it, and the old log continues.
      if (index === this.#received.index + 1) this.#continueAfterSnapshot(this.#received);
      else this.#received = undefined;
    }
    const stretch = this.#stretches[this.#stretches.length - 1];
    const last = this.#last;
    if (last === undefined) {
      if (this.#mark?.index === index - 1) stretch.previous = this.#mark;
    } else if (index > last.index + 1) {
      throw damage(this.#segment.path, offset, `entry ${index} behind entry ${last.index}: there is a gap`);
    } else if (index <= last.index) {
      if (index <= Math.max(this.#taken, Math.min(this.#commit, last.index))) {
        throw damage(this.#segment.path, offset, `entry ${index} again, although it is committed`);
      }
      // The entry replaces uncommitted ones. If it precedes all that were read, the previous position is unknown.
      const kept = index - stretch.entries[0].index;
      stretch.entries.length = Math.max(0, kept);
      if (kept < 0) stretch.previous = undefined;
    }
    stretch.entries.push(entry);
    this.#last = { index, term };
  }

  #commitTo(commit: number): void {
    if (this.#received !== undefined && commit >= this.#received.index) this.#continueAfterSnapshot(this.#received);
    // A hard state before the first entry refers to entries that were not read, and is ignored.
    if (this.#last !== undefined) this.#commit = Math.max(this.#commit, Math.min(commit, this.#last.index));
  }

  /** Handles a snapshot record, which marks either the member's own checkpoint or a snapshot that it received. */
  #snapshot({ index, term }: WalPosition): void {
    if (index === 0) return;
    if (this.#last === undefined) {
      this.#mark = { index, term };
      return;
    }
    const { entries } = this.#stretches[this.#stretches.length - 1];
    if (index <= Math.max(this.#taken, this.#commit) || index < (entries[0]?.index ?? 0)) return;
    if (index <= this.#last.index && entries[index - entries[0].index].term === term) return;
    this.#received = { index, term };
  }

  /** Starts a new stretch after a received snapshot, and drops the uncommitted entries before it. */
  #continueAfterSnapshot(position: WalPosition): void {
    const { entries } = this.#stretches[this.#stretches.length - 1];
    if (entries.length > 0) entries.length = Math.max(0, Math.min(this.#commit - entries[0].index + 1, entries.length));
    this.#stretches.push({ previous: position, entries: [] });
    this.#last = position;
    this.#commit = this.#taken = position.index;
    this.#received = undefined;
  }

  #checkMetadata(metadata: WalMetadata, offset: number): void {
    const known = this.metadata;
    if (known !== undefined && (known.memberId !== metadata.memberId || known.clusterId !== metadata.clusterId)) {
      throw damage(this.#segment.path, offset, "metadata of another member or cluster than in the segment before");
    }
    this.metadata = metadata;
  }

  #chain(crc: number, number: number, offset: number): void {
    assert(number === 0 || crc === this.#scanner.crc, "a crc record stands at the beginning of a segment");
    if (!this.#isFirst && crc !== this.#scanner.crc) {
      throw damage(this.#segment.path, offset, "the segment does not continue the previous one");
    }
    this.#scanner.crc = crc;
  }
}

/** All segments in order, each once. */
async function listSegments(disk: Disk, directories: readonly string[]): Promise<FoundSegment[]> {
  const found = new Map<number, FoundSegment>();
  for (const directory of directories) {
    for (const name of await namesIn(disk, directory)) {
      const segment = parseSegmentName(name);
      if (segment !== undefined) found.set(segment.sequence, { ...segment, path: `${directory}/${name}` });
    }
  }
  return [...found.values()].sort((a, b) => a.sequence - b.sequence);
}

async function namesIn(disk: Disk, directory: string): Promise<string[]> {
  try {
    return await disk.list(directory);
  } catch (error) {
    if (error instanceof DiskError && error.code === "ENOENT") return [];
    throw error;
  }
}
