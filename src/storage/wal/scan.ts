/**
 * Finds where to start reading a WAL: at its last committed snapshot record. The entries that follow the snapshot's
 * index may begin in an earlier segment than that record. So this scan looks for the record first, from the last
 * segment back, and skips the contents of entries. It verifies nothing, because the same records are read and verified
 * afterwards.
 */

import { WAL_READ_BLOCK_SIZE } from "./limits.ts";
import { WireError } from "../../base/varint.ts";
import type { Disk, File } from "../../io/disk.ts";
import { FRAME_SIZE, paddingSize, RecordError, RecordReader, RecordType, type WalSnapshot } from "./record.ts";
import { parseSegmentName } from "./segment.ts";

/** The largest size of a record's header, up to its data. */
const HEADER_SIZE_MAX = FRAME_SIZE + 2 + 6 + 6;

/** Returns the last committed snapshot record, or undefined if the whole WAL must be read. Rejects with DiskError. */
export async function findSnapshot(disk: Disk, directory: string): Promise<WalSnapshot | undefined> {
  const names = (await disk.list(directory)).filter((name) => parseSegmentName(name) !== undefined);
  let commit = 0;
  for (const name of names.reverse()) {
    const file = await disk.open(`${directory}/${name}`);
    try {
      const scan = await new SegmentScan(file).run();
      // The commit index of a later segment also covers the snapshots in earlier ones.
      commit = Math.max(commit, scan.commit);
      const found = scan.snapshots.findLast((snapshot) => snapshot.index <= commit);
      if (found !== undefined) return found.index > 0 ? found : undefined;
    } finally {
      await file.close();
    }
  }
  return undefined;
}

/** Scans one WAL segment for its commit index and snapshot records, up to the first record that it cannot parse. */
class SegmentScan {
  /** The greatest commit index found. It never decreases in a WAL, but a torn record could make it seem to. */
  commit = 0;
  readonly snapshots: WalSnapshot[] = [];
  readonly #file: File;
  readonly #records = new RecordReader();
  #block = new Uint8Array(0);
  /** The block is [#start, #end) of the file. */
  #start = 0;
  #end = 0;

  constructor(file: File) {
    this.#file = file;
  }

  async run(): Promise<this> {
    const size = await this.#file.size();
    this.#block = new Uint8Array(Math.min(WAL_READ_BLOCK_SIZE, size));
    for (let position = 0; position + FRAME_SIZE <= size;) {
      const header = Math.min(HEADER_SIZE_MAX, size - position);
      if (position + header > this.#end) await this.#read(position);
      const payload = this.#payloadSize(position);
      if (payload === 0) break;
      const next = position + FRAME_SIZE + payload + paddingSize(payload);
      if (next > size) break;
      const type = this.#block[position - this.#start + FRAME_SIZE + 1];
      if (type === RecordType.STATE || type === RecordType.SNAPSHOT) {
        if (next > this.#end) await this.#read(position, next - position);
        if (!this.#take(type, position, payload)) break;
      }
      position = next;
    }
    return this;
  }

  async #read(position: number, needed = 0): Promise<void> {
    if (needed > this.#block.length) this.#block = new Uint8Array(needed);
    const count = await this.#file.read(this.#block, position);
    this.#start = position;
    this.#end = position + count;
  }

  /** Returns the payload size of the record at `position`, or 0 if there is no record. */
  #payloadSize(position: number): number {
    const at = position - this.#start;
    const block = this.#block;
    const high = block[at + 4] | block[at + 5] | block[at + 6];
    if (high !== 0) return 0;
    return (block[at] | block[at + 1] << 8 | block[at + 2] << 16 | block[at + 3] << 24) >>> 0;
  }

  /**
   * Decodes a hard state or snapshot record. Returns false if it is unreadable: it is then the torn tail, or damage
   * that LogReader will report.
   */
  #take(type: number, position: number, payload: number): boolean {
    const block = this.#block;
    const end = position - this.#start + FRAME_SIZE + payload;
    let at = position - this.#start + FRAME_SIZE + 3;
    while (at < end && block[at] >= 0x80) at++;
    // Skip the last byte of the crc and the data's tag, and then the data's size.
    at += 2;
    while (at < end && block[at] >= 0x80) at++;
    at++;
    if (at > end) return false;
    try {
      if (type === RecordType.STATE) this.commit = Math.max(this.commit, this.#records.state(block, at, end).commit);
      else this.snapshots.push(this.#records.snapshot(block, at, end));
      return true;
    } catch (error) {
      if (error instanceof RecordError || error instanceof WireError) return false;
      throw error;
    }
  }
}
