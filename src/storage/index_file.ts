/**
 * The index file, `member/index`: a cache of the database's rows, so that startup can skip the values that need not
 * stay in memory. This is the container; mvcc/restore/row_batch.ts defines the payloads. Integers are little endian.
 *
 *   file    | header, 512 bytes | block | block | ... | beyond the header's end: ignored
 *
 *   header   0  8 bytes "keelindx"
 *            8  u32 format of the payloads; a reader accepts only its own
 *           12  u32 seed of the blocks' checksums
 *           16  u64 end of the last block
 *           24  u64 transaction id | u64 size | u64 digest: the state of the database (bolt/fingerprint.ts)
 *           48  u64 revision of that state | u64 bytes of the revisions in it
 *           64  i64 its finished compaction; -1: none
 *           72  zeros
 *          508  u32 CRC-32C of bytes 0 to 508
 *
 *   block   u32 size | payload | u32 CRC-32C of size and payload, continued from the block before (the first: the seed)
 *
 * The file is only a cache. A reader may use the blocks up to the first one that is damaged or missing, provided that
 * the database is the state that the header names, or has only been appended to since. The reader finds all later rows
 * in the database. So nothing depends on the order in which the two files are written, and neither the header nor the
 * name needs to be durable.
 *
 * Blocks are durable before the header that counts them is written. Otherwise, after a power loss, it could count the
 * remains of an earlier attempt at the same offsets.
 *
 * A rewrite of the database prepares its index as `member/index.tmp`, which is renamed into place once the database has
 * been.
 */

import { updateCrc32c } from "../base/crc32c.ts";
import { type Disk, DiskError, type File, isDiskFull } from "../io/disk.ts";
import type { Fingerprint } from "./bolt/mod.ts";
import { cleanPath, parentOf } from "../io/path.ts";

const MAGIC = 0x78646e696c65656bn;
const HEADER_SIZE = 512;
const WORD_SIZE = 4;

/** The state of the database that an index describes. */
export interface IndexedState {
  readonly format: number;
  readonly fingerprint: Fingerprint;
  readonly revision: number;
  readonly storedSize: number;
  readonly finishedCompactRevision: number;
}

/** The end of an index file: the offset for the next block, and the running checksum that the block continues. */
interface IndexEnd {
  readonly seed: number;
  readonly position: number;
  readonly crc: number;
}

/** Returns the next payload, undefined after the last. The bytes need to stay valid only until the next call. */
export type PayloadSource = () => Promise<Uint8Array | undefined>;

/** The index file does not hold what was written. */
export class IndexDamage extends Error {}

export interface IndexFiles {
  readonly index: IndexFile;
  /** The index file for the new database while a rewrite is in progress. */
  readonly nextIndex: IndexFile;
}

/** The index files that belong to the database at `databasePath`, which ends in `member/snap/db`. */
export function indexFilesOf(disk: Disk, databasePath: string): IndexFiles {
  const member = cleanPath(`${parentOf(parentOf(parentOf(databasePath)))}/member`);
  return { index: new IndexFile(disk, `${member}/index`), nextIndex: new IndexFile(disk, `${member}/index.tmp`) };
}

export class IndexFile {
  readonly path: string;
  readonly #disk: Disk;
  #contents: { readonly state: IndexedState; readonly end: IndexEnd } | undefined;
  #mayExist = true;

  constructor(disk: Disk, path: string) {
    this.#disk = disk;
    this.path = path;
  }

  /** The database state that the file describes, if this process has read all of the file or written it. */
  get state(): IndexedState | undefined {
    return this.#contents?.state;
  }

  /** Bytes of the file; 0 without a `state`. */
  get size(): number {
    return this.#contents?.end.position ?? 0;
  }

  /**
   * Visits the verified payloads in order, unless there is no file or `accept` declines its state. The bytes are valid
   * until `visit` returns. Rejects with IndexDamage or DiskError at the first part that cannot be used.
   */
  async read(accept: (state: IndexedState) => Promise<boolean>, visit: (payload: Uint8Array) => void): Promise<void> {
    this.#contents = undefined;
    this.#mayExist = await this.#disk.stat(this.path) !== undefined;
    if (!this.#mayExist) return;
    const file = await this.#disk.open(this.path);
    try {
      const header = new Uint8Array(HEADER_SIZE);
      if (await file.read(header, 0) < HEADER_SIZE) throw new IndexDamage("it ends inside its header");
      const reader = new IndexReader(file, await file.size(), header);
      if (await accept(reader.state)) this.#contents = { state: reader.state, end: await reader.read(visit) };
    } finally {
      await file.close();
    }
  }

  /**
   * Appends the payloads from `next`, and then records `state` in the header. It starts a new file if `this.state` is
   * undefined. After a rejection (DiskError, or what `next` throws) the file describes the old state, the new one, or
   * none.
   */
  async write(state: IndexedState, next: PayloadSource): Promise<void> {
    const before = this.#contents;
    if (before === undefined) await this.remove();
    this.#mayExist = true;
    // After an I/O error the contents are unknown, and the next write starts a new file.
    this.#contents = undefined;
    const file = await this.#disk.open(this.path, { write: true, create: before === undefined });
    const seed = Number(BigInt.asUintN(32, state.fingerprint.digest));
    try {
      const end = await writeBlocks(file, before?.end ?? { seed, position: HEADER_SIZE, crc: seed }, next);
      await file.syncData();
      await file.write(encodeHeader(state, end), 0);
      this.#contents = { state, end };
    } catch (error) {
      if (!(error instanceof DiskError) || isDiskFull(error)) this.#contents = before;
      // Remove the partly written blocks, since on a full disk the WAL needs their space.
      await file.truncate(before?.end.position ?? 0).catch(() => {});
      throw error;
    } finally {
      await file.close();
    }
  }

  /** Durably renames `other` over this file. After a rejection (DiskError), `state` is undefined. */
  async replaceBy(other: IndexFile): Promise<void> {
    this.#contents = undefined;
    this.#mayExist = true;
    await this.#disk.rename(other.path, this.path);
    const contents = other.#contents;
    other.#contents = undefined;
    await this.#disk.syncDirectory(parentOf(this.path));
    this.#contents = contents;
  }

  /**
   * Removes the file, if there is one. The removal is synced, because the file holds keys and small values. Rejects
   * with DiskError.
   */
  async remove(): Promise<void> {
    this.#contents = undefined;
    if (this.#mayExist && await this.#disk.stat(this.path) !== undefined) {
      await this.#disk.remove(this.path);
      await this.#disk.syncDirectory(parentOf(this.path));
    }
    this.#mayExist = false;
  }
}

class IndexReader {
  readonly state: IndexedState;
  readonly #file: File;
  readonly #fileSize: number;
  readonly #seed: number;
  readonly #end: number;

  constructor(file: File, fileSize: number, header: Uint8Array) {
    const view = new DataView(header.buffer);
    const crcOffset = HEADER_SIZE - WORD_SIZE;
    const isValid = view.getUint32(crcOffset, true) === updateCrc32c(0, header, 0, crcOffset);
    if (!isValid || view.getBigUint64(0, true) !== MAGIC) throw new IndexDamage("its header is not valid");
    const number = (offset: number): number => Number(view.getBigUint64(offset, true));
    this.#file = file;
    this.#fileSize = fileSize;
    this.#seed = view.getUint32(12, true);
    this.#end = number(16);
    this.state = {
      format: view.getUint32(8, true),
      fingerprint: { txid: number(24), size: number(32), digest: view.getBigUint64(40, true) },
      revision: number(48),
      storedSize: number(56),
      finishedCompactRevision: Number(view.getBigInt64(64, true)),
    };
  }

  async read(visit: (payload: Uint8Array) => void): Promise<IndexEnd> {
    const buffers = [new Uint8Array(0), new Uint8Array(0)];
    // A block is read together with the size of the next, so that the next can be read while this one is visited.
    const read = async (position: number, size: number): Promise<Uint8Array | Error> => {
      const length = size + (position + size < this.#end ? WORD_SIZE : 0);
      if (position + length > Math.min(this.#end, this.#fileSize)) return damageAt(position);
      buffers.reverse();
      if (buffers[0].length < length) buffers[0] = new Uint8Array(length + (length >>> 3));
      const bytes = buffers[0].subarray(0, length);
      const count = await this.#file.read(bytes, position).catch((error: DiskError) => error);
      return count instanceof Error ? count : count < length ? damageAt(position) : bytes;
    };
    let position = HEADER_SIZE;
    let size = 0;
    let crc = this.#seed;
    let reading = read(position, size);
    try {
      for (;;) {
        const bytes = await reading;
        if (bytes instanceof Error) throw bytes;
        const view = new DataView(bytes.buffer);
        if (size > 0) {
          crc = updateCrc32c(crc, bytes, 0, size - WORD_SIZE);
          if (crc !== view.getUint32(size - WORD_SIZE, true)) throw damageAt(position);
        }
        position += size;
        const nextSize = position < this.#end ? view.getUint32(size, true) + 2 * WORD_SIZE : 0;
        if (nextSize > 0) reading = read(position, nextSize);
        if (size > 0) visit(bytes.subarray(WORD_SIZE, size - WORD_SIZE));
        if (nextSize === 0) return { seed: this.#seed, position, crc };
        size = nextSize;
      }
    } finally {
      await reading;
    }
  }
}

function damageAt(position: number): IndexDamage {
  return new IndexDamage(`the block at byte ${position} is damaged or incomplete`);
}

async function writeBlocks(file: File, { seed, position, crc }: IndexEnd, next: PayloadSource): Promise<IndexEnd> {
  let block = new Uint8Array(0);
  for (let payload = await next(); payload !== undefined; payload = await next()) {
    const crcOffset = WORD_SIZE + payload.length;
    const size = crcOffset + WORD_SIZE;
    if (block.length < size) block = new Uint8Array(size + (size >>> 3));
    const view = new DataView(block.buffer);
    view.setUint32(0, payload.length, true);
    block.set(payload, WORD_SIZE);
    crc = updateCrc32c(crc, block, 0, crcOffset);
    view.setUint32(crcOffset, crc, true);
    await file.write(block.subarray(0, size), position);
    position += size;
  }
  return { seed, position, crc };
}

function encodeHeader(state: IndexedState, end: IndexEnd): Uint8Array {
  const { format, fingerprint, revision, storedSize } = state;
  const header = new Uint8Array(HEADER_SIZE);
  const view = new DataView(header.buffer);
  view.setBigUint64(0, MAGIC, true);
  view.setUint32(8, format, true);
  view.setUint32(12, end.seed, true);
  const numbers = [end.position, fingerprint.txid, fingerprint.size, fingerprint.digest, revision, storedSize];
  numbers.forEach((number, i) => view.setBigUint64(16 + 8 * i, BigInt(number), true));
  view.setBigInt64(64, BigInt(state.finishedCompactRevision), true);
  view.setUint32(HEADER_SIZE - WORD_SIZE, updateCrc32c(0, header, 0, HEADER_SIZE - WORD_SIZE), true);
  return header;
}
