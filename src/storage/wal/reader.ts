/**
 * Reads a WAL: verifies the chain of checksums record by record, and hands out each entry once a later hard state shows
 * that it is committed. Nothing of the log is kept but the entries that are not committed yet.
 *
 * It is stricter than etcd: anything that a correct writer would not produce is refused, with file and byte offset. The
 * one exception is the torn tail of the last segment (tail.ts).
 */

import { WireError } from "../../base/varint.ts";
import type { File } from "../../io/disk.ts";
import type { Entry, HardState } from "../../cluster/raft/mod.ts";
import { damage, WalError } from "./error.ts";
import { RecordError, RecordReader, RecordType, type WalMetadata, type WalSnapshot } from "./record.ts";
import { RecordScanner } from "./scanner.ts";
import { judgeTail, requireZeros } from "./tail.ts";

/** A position in the Raft log. A reader that starts from it skips the entries up to and including `index`. */
export interface WalPosition {
  readonly index: number;
  readonly term: number;
}

export interface WalVisitor {
  /** The member and cluster that the log belongs to. Called once, before the first entry. */
  metadata(metadata: WalMetadata): void;
  /** A committed entry, in the order of the log, each index once. */
  entry(entry: Entry): void;
}

export interface SegmentEnd {
  /** Where the next record goes. */
  readonly offset: number;
  readonly size: number;
  /** The end of a torn tail that follows `offset`, or undefined if there is none. */
  readonly tornEnd: number | undefined;
}

export class LogReader {
  metadata: WalMetadata | undefined;
  hardState: HardState = { term: 0, vote: 0n, commit: 0 };
  readonly snapshots: WalSnapshot[] = [];
  /** The index of the last entry read, or of the start position if no entry follows it. */
  lastIndex: number;
  /** The term of the last entry read. */
  #lastTerm = 0;

  readonly #from: WalPosition;
  readonly #visitor: WalVisitor;
  readonly #records = new RecordReader();
  readonly #scanner = new RecordScanner((type, crc, start, end, offset) => this.#record(type, crc, start, end, offset));

  /** Entries not yet committed, in order without gaps; those before #pendingHead have been handed out. */
  #pending: Entry[] = [];
  #pendingHead = 0;
  /** The index of the last committed entry passed to the visitor. Initially it is the index of the start position. */
  #committed: number;
  /** The term of entry `#committed`. It is 0 at the start position, whose term `#snapshot` checks. */
  #committedTerm = 0;
  #hasStart = false;
  /**
   * The term of the entry last read at the start position's index, or 0 if there is none. Once the snapshot at that
   * index is committed, this is the snapshot's term.
   */
  #startTerm = 0;

  // The segment being read.
  #path = "";
  #size = 0;
  #isFirst = true;
  #recordCount = 0;

  constructor(from: WalPosition, visitor: WalVisitor) {
    this.#from = from;
    this.#visitor = visitor;
    this.lastIndex = from.index;
    this.#committed = from.index;
  }

  /** The running checksum. */
  get crc(): number {
    return this.#scanner.crc;
  }

  /** Reads one whole segment; segments come in order. Throws WalError. */
  async readSegment(file: File, path: string, isLast: boolean): Promise<SegmentEnd> {
    this.#path = path;
    this.#size = await file.size();
    this.#recordCount = 0;
    const offset = await this.#scanner.scan(file, 0, this.#size);
    if (this.#recordCount < 2) {
      throw damage(path, offset, this.#scanner.found ?? "a segment without its first two records");
    }
    this.#isFirst = false;
    return { offset, size: this.#size, tornEnd: await this.#judgeEnd(file, offset, isLast) };
  }

  async #judgeEnd(file: File, offset: number, isLast: boolean): Promise<number | undefined> {
    const path = this.#path;
    const { found } = this.#scanner;
    if (isLast) {
      return await judgeTail({ path, file, offset, size: this.#size, found, nextIndex: this.lastIndex + 1 });
    }
    if (found !== undefined) throw damage(path, offset, found);
    await requireZeros(path, file, offset, this.#size);
    return undefined;
  }

  /**
   * Call it after the last segment. Checks that the WAL fits the start position, and returns the entries that are not
   * known to be committed.
   */
  finish(): Entry[] {
    const { index, term } = this.#from;
    if (!this.#hasStart) {
      throw new WalError(
        this.#path,
        this.#size,
        `the WAL has no snapshot record for index ${index}, term ${term}`,
        "the database and the WAL on this disk do not belong together: restore both from the same backup",
      );
    }
    if (this.hardState.commit > this.lastIndex) {
      throw damage(
        this.#path,
        this.#size,
        `the hard state commits entry ${this.hardState.commit} but the WAL ends with ${this.lastIndex}`,
      );
    }
    return this.#pending.slice(this.#pendingHead);
  }

  /** Handles a record with a valid checksum. Faults in it are not torn writes. */
  #record(type: number, crc: number, start: number, end: number, offset: number): void {
    const number = this.#recordCount++;
    if (number === 0 && type !== RecordType.CRC) {
      throw damage(this.#path, offset, "a segment that starts without a crc");
    }
    if ((number === 1) !== (type === RecordType.METADATA)) {
      throw damage(this.#path, offset, `a record of type ${type} ${number === 1 ? "instead of" : "or"} metadata`);
    }
    try {
      switch (type) {
        case RecordType.ENTRY:
          this.#entry(this.#records.entry(this.#scanner.bytes, start, end, this.#from.index), offset);
          return;
        case RecordType.STATE:
          this.#state(this.#records.state(this.#scanner.bytes, start, end));
          return;
        case RecordType.CRC:
          this.#chain(crc, number, offset);
          return;
        case RecordType.METADATA:
          this.#checkMetadata(this.#records.metadata(this.#scanner.bytes, start, end), offset);
          return;
        case RecordType.SNAPSHOT:
          this.#snapshot(this.#records.snapshot(this.#scanner.bytes, start, end), offset);
          return;
        default:
          throw new RecordError(`unknown record type ${type}`);
      }
    } catch (error) {
      if (!(error instanceof RecordError) && !(error instanceof WireError)) throw error;
      throw damage(this.#path, offset, error.message);
    }
  }

  #entry(entry: Entry, offset: number): void {
    const { index, term } = entry;
    if (index <= this.#from.index) return this.#earlierEntry(entry, offset);
    if (index <= this.#committed) {
      throw damage(this.#path, offset, `entry ${index} again, although entry ${this.#committed} is committed`);
    }
    if (index > this.lastIndex + 1) {
      throw damage(this.#path, offset, `entry ${index} behind entry ${this.lastIndex}: there is a gap`);
    }
    if (index <= this.lastIndex) this.#override(index);
    if (term < this.#lastTerm) {
      throw damage(this.#path, offset, `entry ${index} of term ${term} behind an entry of term ${this.#lastTerm}`);
    }
    this.#pending.push(entry);
    this.lastIndex = index;
    this.#lastTerm = term;
  }

  /**
   * Handles an entry at or before the start position. If entries after the start position were read before it, this
   * entry overwrote them in the Raft log, so they are discarded.
   */
  #earlierEntry({ index, term }: Entry, offset: number): void {
    this.#startTerm = index === this.#from.index ? term : 0;
    if (this.lastIndex > this.#from.index) this.#restart(offset, `entry ${index} again`);
  }

  /** Discards the entries read so far, so that the log continues right after the start position. */
  #restart(offset: number, found: string): void {
    if (this.#committed > this.#from.index) {
      throw damage(this.#path, offset, `${found}, although entry ${this.#committed} is committed`);
    }
    this.#pending = [];
    this.#pendingHead = 0;
    this.lastIndex = this.#from.index;
    this.#lastTerm = 0;
  }

  /**
   * Drops the pending entries from `index` on, which were never committed and are being overwritten (Raft paper, figure
   * 7).
   */
  #override(index: number): void {
    const kept = this.#pending.length - (this.lastIndex - index + 1);
    this.#pending.length = kept;
    this.#lastTerm = kept > this.#pendingHead ? this.#pending[kept - 1].term : this.#committedTerm;
  }

  #state(state: HardState): void {
    this.hardState = state;
    // A snapshot record at the start position discards the entries read so far if its term differs from `#startTerm`.
    // Once that snapshot is committed, adopt its term. Otherwise a second record for the same index, written by a later
    // checkpoint, would discard valid entries.
    if (this.#hasStart && state.commit >= this.#from.index) this.#startTerm = this.#from.term;
    const pending = this.#pending;
    let head = this.#pendingHead;
    for (; head < pending.length && pending[head].index <= state.commit; head++) {
      const entry = pending[head];
      this.#visitor.entry(entry);
      this.#committed = entry.index;
      this.#committedTerm = entry.term;
    }
    // The array is compacted only once half of it is consumed, so that the cost per entry is constant.
    if (head * 2 >= pending.length) {
      pending.copyWithin(0, head);
      pending.length -= head;
      head = 0;
    }
    this.#pendingHead = head;
  }

  #chain(crc: number, number: number, offset: number): void {
    // A segment's first record repeats the running checksum of the earlier segments. In the first segment that is read,
    // this value is taken on trust, since the earlier segments may have been purged.
    const isSeed = number === 0 && this.#isFirst;
    if (!isSeed && crc !== this.crc) {
      throw damage(
        this.#path,
        offset,
        `the WAL continues from crc ${crc.toString(16)}, but what is before it ends with ${this.crc.toString(16)}`,
      );
    }
    this.#scanner.crc = crc;
  }

  #checkMetadata(metadata: WalMetadata, offset: number): void {
    const known = this.metadata;
    if (known !== undefined && (known.memberId !== metadata.memberId || known.clusterId !== metadata.clusterId)) {
      throw damage(this.#path, offset, "metadata of another member or cluster than in the segment before");
    }
    if (known !== undefined) return;
    this.metadata = metadata;
    this.#visitor.metadata(metadata);
  }

  #snapshot(snapshot: WalSnapshot, offset: number): void {
    this.snapshots.push(snapshot);
    if (snapshot.index !== this.#from.index) return;
    if (snapshot.term !== this.#from.term) {
      throw damage(
        this.#path,
        offset,
        `the snapshot at index ${snapshot.index} has term ${snapshot.term}, the state on this disk has ${this.#from.term}`,
      );
    }
    this.#hasStart = true;
    // A snapshot that was received from another member replaces the log, so entries read so far do not continue it.
    if (snapshot.index > 0 && snapshot.term !== this.#startTerm && this.lastIndex > snapshot.index) {
      this.#restart(offset, `a snapshot of term ${snapshot.term} in the place of entry ${snapshot.index}`);
    }
  }
}
