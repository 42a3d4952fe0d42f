/**
 * Reads committed entries back from the WAL of a running member, a block at a time.
 *
 * The WAL also holds entries that a later leader overwrote. The caller tells them apart: it knows the term of every
 * committed entry, and index and term identify an entry (Raft, section 5.3). So hard states and snapshot records are
 * skipped, and no entry waits in memory for its commit.
 */

import { WireError } from "../../base/varint.ts";
import type { Disk, File } from "../../io/disk.ts";
import type { Entry } from "../../cluster/raft/mod.ts";
import { damage } from "./error.ts";
import { RecordError, RecordReader, RecordType } from "./record.ts";
import { RecordScanner } from "./scanner.ts";
import { parseSegmentName, type SegmentName } from "./segment.ts";

export interface WalCursorOptions {
  readonly disk: Disk;
  readonly directory: string;
  /** The first entry to read. */
  readonly index: number;
  /** The term of a committed entry. */
  readonly termAt: (index: number) => number;
}

export class WalCursor {
  readonly #options: WalCursorOptions;
  readonly #records = new RecordReader();
  readonly #scanner = new RecordScanner((type, crc, start, end, offset) => this.#record(type, crc, start, end, offset));
  #segment: { readonly sequence: number; readonly file: File } | undefined;
  /** Where the next record begins, and the running checksum there. */
  #offset = 0;
  #crc = 0;
  #nextIndex: number;
  // The result and the last wanted index of the read in progress.
  #entries: Entry[] = [];
  #lastIndex = 0;
  /** The record at which the next read continues; the rest of the block is ignored. */
  #stopOffset: number | undefined;

  constructor(options: WalCursorOptions) {
    this.#options = options;
    this.#nextIndex = options.index;
  }

  /** The first entry that has not been read. */
  get nextIndex(): number {
    return this.#nextIndex;
  }

  /**
   * Returns the entries of the next block, up to `lastIndex`, which must be committed and durable. The result is empty
   * while the cursor seeks its first entry. Reads must not overlap. Rejects with WalError for a damaged or missing
   * segment, and with DiskError.
   */
  async read(lastIndex: number): Promise<Entry[]> {
    if (this.#nextIndex > lastIndex) return [];
    const { file, sequence } = this.#segment ??
      await this.#open((segments) => segments.findLast(({ firstIndex }) => firstIndex <= this.#nextIndex));
    const scanner = this.#scanner;
    const entries: Entry[] = this.#entries = [];
    this.#lastIndex = lastIndex;
    this.#stopOffset = undefined;
    scanner.crc = this.#crc;
    const start = this.#offset;
    const end = await scanner.scan(file, start, await file.size(), start + 1);
    this.#offset = this.#stopOffset ?? end;
    // Bytes after the wanted entries may belong to a write in progress, so they are not reported as damage.
    if (end > start) return entries;
    if (scanner.found !== undefined) throw damage(file.path, end, scanner.found);
    await this.#open((segments) => segments.find((segment) => segment.sequence === sequence + 1));
    return entries;
  }

  /** Must not be called while a read is in progress. */
  async close(): Promise<void> {
    const segment = this.#segment;
    this.#segment = undefined;
    await segment?.file.close();
  }

  async #open(choose: (segments: SegmentName[]) => SegmentName | undefined) {
    const { disk, directory } = this.#options;
    await this.close();
    const chosen = choose((await disk.list(directory)).map(parseSegmentName).filter((name) => name !== undefined));
    if (chosen === undefined) throw damage(directory, 0, `no segment holds entry ${this.#nextIndex}`);
    this.#offset = 0;
    return this.#segment = { sequence: chosen.sequence, file: await disk.open(`${directory}/${chosen.name}`) };
  }

  #record(type: number, crc: number, start: number, end: number, offset: number): void {
    if (this.#stopOffset !== undefined) return;
    if (this.#nextIndex > this.#lastIndex) {
      this.#stopOffset = offset;
      return;
    }
    this.#crc = crc;
    if (type === RecordType.CRC) this.#scanner.crc = crc;
    if (type !== RecordType.ENTRY) return;
    const entry = this.#decode(start, end, offset);
    if (entry.index < this.#nextIndex || entry.index > this.#lastIndex) return;
    if (entry.term !== this.#options.termAt(entry.index)) return;
    if (entry.index > this.#nextIndex) {
      throw damage(this.#segment!.file.path, offset, `entry ${this.#nextIndex} is missing before entry ${entry.index}`);
    }
    this.#entries.push(entry);
    this.#nextIndex++;
  }

  #decode(start: number, end: number, offset: number): Entry {
    try {
      return this.#records.entry(this.#scanner.bytes, start, end);
    } catch (error) {
      if (!(error instanceof RecordError) && !(error instanceof WireError)) throw error;
      throw damage(this.#segment!.file.path, offset, error.message);
    }
  }
}
