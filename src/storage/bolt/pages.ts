/**
 * Reads nodes (a page and those it overflows into) of one state of a file. Our own files have their leaves in order,
 * and are read up to 1 MiB at a time, with the next part ahead. etcd reuses free pages, so the leaves of a long-used
 * file are scattered. For scattered leaves, nothing is read ahead in file order. After a miss in the page cache, the
 * other children of their parent branch are prefetched instead. All bytes are compared with their checksums before they
 * are returned.
 *
 * One reader serves one caller at a time. A node is valid until the next one is asked for.
 */

import { assert } from "../../base/assert.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { updateCrc32c } from "../../base/crc32c.ts";
import { BOLT_NODE_SIZE_MAX } from "./limits.ts";
import type { File } from "../../io/disk.ts";
import { type Checksums, CHUNK_SIZE } from "./checksums.ts";
import { BoltError } from "./error.ts";
import { FIRST_PAGE, PAGE_HEADER_SIZE, readUint64, viewOf } from "./format.ts";
import { Node } from "./node.ts";

/**
 * The size limit of one sequential read. It also limits the total bytes that are read from the page cache in one
 * event-loop iteration.
 */
const BOLT_READ_SIZE = 1 << 20;
/** Read-ahead is at most this fraction of the bytes read sequentially so far, which limits wasted reads. */
const AHEAD_SHARE = 1 / 8;
/** The number of scattered nodes that are prefetched together. */
const FETCH_COUNT = 128;
/** The most bytes that are prefetched of one node. */
const FETCH_SIZE_MAX = 256 * 1024;

/** The properties of a database state that are needed to read its pages. */
export interface PageSource {
  readonly file: File;
  readonly pageSize: number;
  readonly highWater: number;
  readonly size: number;
  readonly compared: Checksums | undefined;
}

/** Tracks how many bytes of leaves have been sequential in the file, to size the read-ahead. Gaps reduce the count. */
class LeafOrder {
  #size = 0;
  #end = 0;

  add(position: number, size: number): void {
    this.#size = Math.min(this.aheadSize(position), 2 * BOLT_READ_SIZE) / AHEAD_SHARE + size;
    this.#end = position + size;
  }

  /** Returns how many bytes to read ahead from `position`, based on how sequential the leaves have been so far. */
  aheadSize(position: number): number {
    return position < this.#end ? 0 : Math.max(0, AHEAD_SHARE * this.#size - (position - this.#end));
  }
}

/** Bytes [start, end) of the file, in memory. In a checksummed read, they begin at a chunk boundary. */
interface Run {
  readonly start: number;
  readonly end: number;
  readonly bytes: Uint8Array;
  readonly view: DataView;
}

const NO_RUN: Run = { start: 0, end: 0, bytes: EMPTY_BYTES, view: viewOf(EMPTY_BYTES) };

export class PageReader {
  /** The node that `open` or `tryOpen` found. */
  readonly node: Node;
  /** The pages that will be opened next, in that order, as far as the caller knows. */
  expected: Float64Array = new Float64Array(0);
  readonly #source: PageSource;
  readonly #runSizeMax: number;
  readonly #order = new LeafOrder();
  /** The result of the last sequential read. */
  #run = NO_RUN;
  /** The pending read-ahead. */
  #ahead: Promise<Run | Error> | undefined;
  /** The last checksummed chunk that was read for a scattered node. */
  #chunk = NO_RUN;
  /**
   * Per-page checksums of the chunks that were verified for scattered nodes. Without them, each further node in such a
   * chunk would need the whole chunk to be read again.
   */
  readonly #pageChecksums = new Map<number, Uint32Array>();
  #scratch = NO_RUN;
  #cachedSize = 0;
  #hasMissed = false;

  constructor(source: PageSource, runSizeMax = BOLT_READ_SIZE) {
    this.#source = source;
    this.#runSizeMax = runSizeMax;
    this.node = new Node(source.file.path);
  }

  /** Loads the page into `node`, or returns false if that would have to wait for the disk. Throws BoltError. */
  tryOpen(page: number): boolean {
    const source = this.#source;
    const run = this.#run;
    const { pageSize } = source;
    const position = page * pageSize;
    requirePage(source, page);
    if (page === this.node.page) return true;
    if (position >= run.start && position + PAGE_HEADER_SIZE <= run.end) {
      const size = nodeSizeAt(source, page, run.view, position - run.start);
      return position + size <= run.end && this.#setNode(page, run, position - run.start, size);
    }
    if (source.compared !== undefined || !this.#isScattered(position) || this.#mustFetch(page)) return false;
    if (!this.#readCached(this.#scratchAt(0, pageSize), position)) return false;
    const size = nodeSizeAt(source, page, this.#scratch.view, 0);
    if (size > pageSize && !this.#readCached(this.#scratchAt(pageSize, size), position + pageSize)) return false;
    return this.#setNode(page, this.#scratch, 0, size);
  }

  /** Loads the page into `node`. Throws BoltError and DiskError. */
  async open(page: number): Promise<void> {
    if (this.tryOpen(page)) return;
    const { pageSize } = this.#source;
    const position = page * pageSize;
    const isScattered = this.#isScattered(position);
    const read = (start: number, end: number): Promise<void> =>
      isScattered
        ? this.#readScattered(this.#scratchAt(start, end), position + start)
        : this.read(this.#scratchAt(start, end), position + start, this.#order.aheadSize(position));
    if (isScattered && this.#mustFetch(page)) await this.#fetchExpected(page);
    await read(0, pageSize);
    const size = nodeSizeAt(this.#source, page, this.#scratch.view, 0);
    if (size > pageSize) await read(pageSize, size);
    this.#setNode(page, this.#scratch, 0, size);
  }

  /** Like `open`, but blocks the thread. Offline tools call it after `tryOpen` has failed. */
  openNow(page: number): void {
    const position = page * this.#source.pageSize;
    this.#cover(position, this.#source.pageSize);
    const size = nodeSizeAt(this.#source, page, this.#run.view, position - this.#run.start);
    this.#cover(position, size);
    this.#setNode(page, this.#run, position - this.#run.start, size);
  }

  /** Copies bytes of the state for a sequential reader. Do not use it for the meta pages, which have no checksums. */
  async read(target: Uint8Array, position: number, aheadSize = Infinity): Promise<void> {
    assert(position + target.length <= this.#source.size, "reading ends at the high-water mark");
    for (let done = 0; done < target.length;) {
      const at = position + done;
      if (at < this.#run.start || at >= this.#run.end) await this.#advance(at, aheadSize);
      done += copyFrom(this.#run, at, target.subarray(done));
    }
  }

  /** Reads all bytes of the state, and so verifies their checksums. */
  async readAll(): Promise<void> {
    while (this.#run.end < this.#source.size) await this.#advance(this.#run.end, Infinity);
  }

  #setNode(page: number, { bytes, view }: Run, start: number, size: number): true {
    this.node.set(page, bytes, view, start, start + size);
    if (this.node.isLeaf) this.#order.add(page * this.#source.pageSize, size);
    return true;
  }

  #isScattered(position: number): boolean {
    return this.#order.aheadSize(position) < CHUNK_SIZE;
  }

  #mustFetch(page: number): boolean {
    return this.#hasMissed && this.expected.includes(page);
  }

  /**
   * Returns the bytes [start, end) of the scratch buffer into which the next node is read, and grows it if necessary.
   */
  #scratchAt(start: number, end: number): Uint8Array {
    const kept = this.#scratch.bytes;
    this.node.page = 0;
    if (kept.length < end) (this.#scratch = runOf(0, end, EMPTY_BYTES)).bytes.set(kept);
    return this.#scratch.bytes.subarray(start, end);
  }

  /** Makes `#run` contain these bytes, with a blocking read if necessary. */
  #cover(position: number, size: number): void {
    if (position >= this.#run.start && position + size <= this.#run.end) return;
    const source = this.#source;
    const blockSize = source.compared === undefined ? source.pageSize : CHUNK_SIZE;
    const start = position - position % blockSize;
    const wantedEnd = position + Math.max(size, Math.min(this.#order.aheadSize(position), this.#runSizeMax));
    const run = runOf(start, Math.min(source.size, Math.ceil(wantedEnd / blockSize) * blockSize), this.#run.bytes);
    this.#run = NO_RUN;
    this.node.page = 0;
    this.#cachedSize = 0;
    for (let at = start; at < run.end;) {
      at += this.#checked(source.file.readNow(run.bytes.subarray(at - start, run.end - start), at), at);
    }
    verifyChunks(source, run.bytes, start / CHUNK_SIZE, Math.ceil((run.end - start) / CHUNK_SIZE));
    this.#run = run;
  }

  /** Replaces `#run` by a buffered part of the file that contains `position`. */
  async #advance(position: number, aheadSize: number): Promise<void> {
    const source = this.#source;
    const spare = this.#run.bytes;
    const awaited = this.#ahead;
    const size = Math.ceil(Math.min(aheadSize, this.#runSizeMax) / CHUNK_SIZE) * CHUNK_SIZE;
    const load = async (start: number, buffer: Uint8Array): Promise<Run> => {
      const run = runOf(start, Math.min(start + size, source.size), buffer);
      await this.#readFile(run.bytes.subarray(0, run.end - start), start);
      return run;
    };
    this.#run = NO_RUN;
    this.#ahead = undefined;
    this.node.page = 0;
    const ahead = await awaited;
    const isRight = ahead !== undefined && !(ahead instanceof Error) &&
      ahead.start <= position && position < ahead.end;
    const run = isRight ? ahead : await load(position - position % CHUNK_SIZE, EMPTY_BYTES);
    verifyChunks(source, run.bytes, run.start / CHUNK_SIZE, Math.ceil((run.end - run.start) / CHUNK_SIZE));
    this.#run = run;
    // This read may never be awaited, and then its error must not be an unhandled rejection.
    if (run.end < source.size) this.#ahead = load(run.end, spare).catch((error: Error) => error);
  }

  /**
   * Prefetches the expected nodes. Only a node's header tells its size, so all headers are requested first, and then
   * all overflow pages. That takes two rounds of disk requests instead of two per node.
   */
  async #fetchExpected(page: number): Promise<void> {
    const { file, pageSize, highWater, compared } = this.#source;
    const first = this.expected.indexOf(page);
    const pages = this.expected.subarray(first, first + FETCH_COUNT).filter((one) => one < highWater);
    this.expected = this.expected.subarray(first + FETCH_COUNT);
    if (file.advise === undefined) return;
    for (const one of pages) {
      const position = one * pageSize;
      const chunk = Math.floor(position / CHUNK_SIZE);
      if (compared === undefined || this.#pageChecksums.has(chunk)) file.advise("cache", position, pageSize);
      else file.advise("cache", chunk * CHUNK_SIZE, CHUNK_SIZE);
    }
    const header = runOf(0, PAGE_HEADER_SIZE, EMPTY_BYTES);
    for (const one of pages) {
      if (!this.#readCached(header.bytes, one * pageSize)) await this.#readFile(header.bytes, one * pageSize);
      const restSize = Math.min(header.view.getUint32(12, true) * pageSize, FETCH_SIZE_MAX);
      if (restSize > 0) file.advise("cache", (one + 1) * pageSize, restSize);
    }
  }

  /** Reads and verifies whole pages without read-ahead. */
  async #readScattered(target: Uint8Array, position: number): Promise<void> {
    const source = this.#source;
    const { compared, pageSize } = source;
    const checksumsOf = (bytes: Uint8Array): Uint32Array =>
      new Uint32Array(Math.floor(bytes.length / pageSize))
        .map((_, i) => updateCrc32c(0, bytes, i * pageSize, (i + 1) * pageSize));
    for (let done = 0; done < target.length;) {
      const at = position + done;
      const start = at - at % CHUNK_SIZE;
      const known = this.#pageChecksums.get(start / CHUNK_SIZE);
      const part = compared === undefined ? target : target.subarray(done, start + CHUNK_SIZE - position);
      done += part.length;
      if (at < this.#chunk.start || at >= this.#chunk.end) {
        if (compared === undefined || known !== undefined) {
          if (!this.#readCached(part, at)) await this.#readFile(part, at);
          if (known === undefined || checksumsOf(part).every((sum, i) => sum === known[(at - start) / pageSize + i])) {
            continue;
          }
        }
        const chunk = runOf(start, Math.min(start + CHUNK_SIZE, source.size), this.#chunk.bytes);
        const bytes = chunk.bytes.subarray(0, chunk.end - start);
        this.#chunk = NO_RUN;
        if (!this.#readCached(bytes, start)) await this.#readFile(bytes, start);
        verifyChunks(source, bytes, start / CHUNK_SIZE, 1);
        if (CHUNK_SIZE % pageSize === 0) this.#pageChecksums.set(start / CHUNK_SIZE, checksumsOf(bytes));
        this.#chunk = chunk;
      }
      copyFrom(this.#chunk, at, part);
    }
  }

  /**
   * Tries to read from the page cache, which takes a tenth of the CPU time of an asynchronous read. It declines after
   * BOLT_READ_SIZE bytes, so that an asynchronous read lets the event loop run.
   */
  #readCached(target: Uint8Array, position: number): boolean {
    this.#cachedSize += target.length;
    if (this.#cachedSize >= BOLT_READ_SIZE) return false;
    const isCached = this.#source.file.readCached(target, position) === target.length;
    this.#hasMissed ||= !isCached;
    return isCached;
  }

  async #readFile(target: Uint8Array, position: number): Promise<void> {
    this.#cachedSize = 0;
    for (let done = 0; done < target.length;) {
      done += this.#checked(await this.#source.file.read(target.subarray(done), position + done), position + done);
    }
  }

  /** Returns a read's byte count. Throws BoltError if it is 0, which means that the file is truncated. */
  #checked(count: number, position: number): number {
    if (count > 0) return count;
    const { path } = this.#source.file;
    throw new BoltError(path, undefined, `the file ends at byte ${position}, in the middle of its pages`);
  }
}

/** Creates a Run, and reuses `buffer` if it is large enough. */
function runOf(start: number, end: number, buffer: Uint8Array): Run {
  const bytes = buffer.length >= end - start ? buffer : new Uint8Array(end - start);
  return { start, end, bytes, view: viewOf(bytes) };
}

/** Copies the run's bytes from the file offset `position` into `target`, and returns how many were copied. */
function copyFrom({ start, end, bytes }: Run, position: number, target: Uint8Array): number {
  const size = Math.min(target.length, end - position);
  target.set(bytes.subarray(position - start, position - start + size));
  return size;
}

/** Throws BoltError unless a node may begin at this page. */
function requirePage({ file, highWater }: PageSource, page: number): void {
  if (page >= FIRST_PAGE && page < highWater) return;
  throw new BoltError(file.path, page, `there is no such page: the high-water mark is at ${highWater}`);
}

/** Checks the header of the node at `offset`; returns the node's size. Throws BoltError. */
function nodeSizeAt(source: PageSource, page: number, view: DataView, offset: number): number {
  const { file: { path }, pageSize, highWater } = source;
  const id = readUint64(view, offset);
  if (id !== page) throw new BoltError(path, page, `it says that it is page ${id}`);
  const overflow = view.getUint32(offset + 12, true);
  if (page + overflow >= highWater) {
    throw new BoltError(path, page, `it spans ${overflow} pages, beyond the high-water mark at ${highWater}`);
  }
  const size = (overflow + 1) * pageSize;
  if (size > BOLT_NODE_SIZE_MAX) throw new BoltError(path, page, `it spans ${overflow} pages, more than can be read`);
  return size;
}

/**
 * Verifies the `count` chunks in `bytes`, if the file has checksums. `first` is the number of the first of these chunks
 * in the file. Throws BoltError.
 */
function verifyChunks(source: PageSource, bytes: Uint8Array, first: number, count: number): void {
  const { file, compared, pageSize, size } = source;
  if (compared === undefined) return;
  for (let i = 0; i < count; i++) {
    if (compared.matches(first + i, bytes, i * CHUNK_SIZE)) continue;
    const position = (first + i) * CHUNK_SIZE;
    const end = Math.min(position + CHUNK_SIZE, size);
    throw new BoltError(
      file.path,
      Math.max(FIRST_PAGE, position / pageSize),
      `the checksum of bytes ${position} to ${end} of the file does not match: they have changed since they were written`,
    );
  }
}
