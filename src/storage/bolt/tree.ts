/**
 * Writes one bucket in two passes. The first uses only the rows' sizes to count pages, and the second writes them.
 *
 * Leaves are filled to the last row that fits. If large rows would leave more than an eighth of a leaf unused, it is
 * extended by overflow pages. A leaf with a single row may span any number of pages, and its value is copied in pieces.
 */

import { assert } from "../../base/assert.ts";
import { BOLT_KEY_SIZE_MAX } from "../../base/limits.ts";
import { copyBytes } from "../../base/memory/native_bytes.ts";
import { compareRanges, EMPTY_BYTES } from "../../base/bytes.ts";
import { BOLT_NODE_SIZE_MAX } from "./limits.ts";
import { type Branch, Branches, type BranchWriter } from "./branches.ts";
import {
  BRANCH_FLAG,
  BUCKET_HEADER_SIZE,
  ELEMENT_SIZE,
  LEAF_FLAG,
  PAGE_HEADER_SIZE,
  viewOf,
  writePageHeader,
  writeUint64,
} from "./format.ts";
import type { Output } from "./output.ts";
import type { RowCursor } from "./rows.ts";

/** The most rows that one step plans. */
const BOLT_STEP_ROWS_MAX = 4096;
/** The approximate bytes that one step writes. */
const BOLT_STEP_SIZE = 256 * 1024;

/** A leaf of several rows is not larger than this; it is put together in one piece of the output's buffer. */
const SHARED_LEAF_SIZE_MAX = 64 * 1024;

/** The result of a step of writing. */
export const Progress = { MORE: 0, FULL: 1, DONE: 2 } as const;

/** Returns whether a leaf with `used` bytes is full enough to be closed, instead of extended by overflow pages. */
export function isFilled(used: number, pageSize: number): boolean {
  return used >= Math.ceil(used / pageSize) * pageSize * 7 / 8;
}

/** The division of rows into leaves: each leaf's number of rows and, if it has several rows, its number of pages. */
class LeafPlan {
  length = 0;
  counts = new Uint16Array(16);
  pages = new Uint8Array(16);

  push(count: number, pages: number): void {
    if (this.length === this.counts.length) {
      const counts = new Uint16Array(2 * this.length);
      counts.set(this.counts);
      this.counts = counts;
      const grown = new Uint8Array(2 * this.length);
      grown.set(this.pages);
      this.pages = grown;
    }
    this.counts[this.length] = count;
    this.pages[this.length++] = count > 1 ? pages : 0;
  }
}

export interface TreeOptions {
  readonly pageSize: number;
  /** The flags of its rows, which tell whether they are buckets. */
  readonly elementFlags: number;
  /** Whether the bucket, if it is small, may be stored inline in its parent. */
  readonly mayBeInline: boolean;
  open(): RowCursor;
  /** Loads the rows of the next `size` bytes, so that copying them does not block. See `BucketSource.prepare`. */
  prepare?(size: number): Promise<void> | undefined;
  /** Returns the right edge of the existing tree that is extended. Each pass needs a new copy. */
  levels(): Branch[];
  /** The greatest key of the existing rows that stay in place, or empty if there are none. */
  readonly lastKey: Uint8Array;
}

export class Tree implements BranchWriter {
  /** These are set once `plan` has returned true. */
  rowCount = 0;
  pageCount = 0;
  isInline = false;
  /** The root's page, once `write` is done. For an inline bucket it is 0, and `inline` holds the leaf. */
  rootPage = 0;
  inline: Uint8Array = EMPTY_BYTES;

  readonly #options: TreeOptions;
  readonly #pageSize: number;
  readonly #leaves = new LeafPlan();
  #cursor: RowCursor;
  #branches: Branches;
  /** The destination of the pages. It is undefined during the first pass, which only counts them. */
  #output: Output | undefined;

  // The state of the first pass: the leaf being filled, and the total size of all rows.
  #count = 0;
  #used = PAGE_HEADER_SIZE;
  #firstKeySize = 0;
  #rowsSize = 0;
  #mayBeInline: boolean;

  // The state of the second pass.
  #nextLeaf = 0;
  #writtenRowsSize = 0;
  #lastKey: Uint8Array;
  #lastKeySize: number;
  /** The page of the leaf whose large value is being copied in pieces, or 0 if there is none. */
  #largePage = 0;
  /** How many bytes of the large value have been copied. */
  #largeCopied = 0;
  #largeTicket: number | undefined;

  constructor(options: TreeOptions) {
    this.#options = options;
    this.#pageSize = options.pageSize;
    this.#mayBeInline = options.mayBeInline;
    this.#cursor = options.open();
    this.#branches = new Branches(options.pageSize, this, options.levels());
    this.#lastKey = options.lastKey;
    this.#lastKeySize = options.lastKey.length;
  }

  /** The size of the bucket's value in its parent. */
  get valueSize(): number {
    return BUCKET_HEADER_SIZE + (this.isInline ? PAGE_HEADER_SIZE + this.#rowsSize : 0);
  }

  /** Runs one step of the first pass, which counts the pages that the rows need. Returns true when it is done. */
  plan(): boolean {
    const cursor = this.#cursor;
    for (let i = 0; i < BOLT_STEP_ROWS_MAX; i++) {
      if (!cursor.next()) {
        this.#finishPlan();
        return true;
      }
      const { keySize, valueSize } = cursor;
      assert(keySize > 0 && keySize <= BOLT_KEY_SIZE_MAX, "a key has 1 to 32768 bytes");
      const size = ELEMENT_SIZE + keySize + valueSize;
      assert(PAGE_HEADER_SIZE + size <= BOLT_NODE_SIZE_MAX, "a row is not larger than what can be read");
      if (this.#count > 0 && !this.#hasRoom(size)) this.#closeLeaf();
      if (this.#count === 0) this.#firstKeySize = keySize;
      if (cursor.needsLocation) this.#mayBeInline = false;
      this.#count++;
      this.#used += size;
      this.#rowsSize += size;
      this.rowCount++;
    }
    return false;
  }

  #hasRoom(size: number): boolean {
    const used = this.#used + size;
    if (used <= Math.ceil(this.#used / this.#pageSize) * this.#pageSize) return used <= SHARED_LEAF_SIZE_MAX;
    return used <= SHARED_LEAF_SIZE_MAX && !isFilled(this.#used, this.#pageSize);
  }

  #closeLeaf(): void {
    const pages = Math.ceil(this.#used / this.#pageSize);
    this.#leaves.push(this.#count, pages);
    this.pageCount += pages;
    this.#branches.add(1, this.#firstKeySize, undefined, 0);
    this.#branches.settle();
    this.#count = 0;
    this.#used = PAGE_HEADER_SIZE;
  }

  #finishPlan(): void {
    const isOnlyLeaf = this.#leaves.length === 0 && this.#options.levels().length === 0;
    this.isInline = isOnlyLeaf && this.#mayBeInline && this.#used <= this.#pageSize / 4;
    if (this.isInline) return;
    if (this.#count > 0 || isOnlyLeaf) this.#closeLeaf();
    this.#branches.finish();
  }

  /** Loads the rows that the next `write` may copy. See `BucketSource.prepare`. */
  prepare(output: Output): Promise<void> | undefined {
    if (this.#output === undefined) this.#rewind(output);
    return this.#options.prepare?.(BOLT_STEP_SIZE + SHARED_LEAF_SIZE_MAX);
  }

  /**
   * Runs one step of the second pass, which writes the pages. Returns DONE at the end, FULL if `output` has no space,
   * and otherwise MORE.
   */
  write(output: Output): number {
    if (this.#output === undefined) this.#rewind(output);
    if (this.isInline) {
      this.#writeInline();
      return Progress.DONE;
    }
    const branches = this.#branches;
    for (let size = 0; size < BOLT_STEP_SIZE;) {
      if (!branches.settle()) return Progress.FULL;
      if (this.#nextLeaf === this.#leaves.length) {
        if (!branches.finish()) return Progress.FULL;
        this.rootPage = branches.rootPage;
        this.#finishWriting();
        return Progress.DONE;
      }
      const written = this.#largePage !== 0 ? this.#continueLarge(output) : this.#writeLeaf(output);
      if (written === 0) return Progress.FULL;
      size += written;
    }
    return Progress.MORE;
  }

  #rewind(output: Output): void {
    this.#output = output;
    this.#cursor = this.#options.open();
    this.#branches = new Branches(this.#pageSize, this, this.#options.levels());
  }

  /**
   * Writes the next leaf, or only its headers and key if it has a single row. Returns the bytes written, or 0 if the
   * output buffer has too little space.
   */
  #writeLeaf(output: Output): number {
    const count = this.#leaves.counts[this.#nextLeaf];
    // This much space is enough for any leaf of several rows, and for the header and key of a single-row leaf.
    if (output.room < SHARED_LEAF_SIZE_MAX) return 0;
    if (count === 1) return this.#writeSingle(output);
    const { bytes, view, offset, page } = output;
    const pages = count === 0 ? 1 : this.#leaves.pages[this.#nextLeaf];
    const size = pages * this.#pageSize;
    writePageHeader(view, offset, page, LEAF_FLAG, count, pages - 1);
    const end = this.#writeRows(bytes, view, offset, count, offset + size);
    bytes.fill(0, end, offset + size);
    output.offset += size;
    const keySize = count === 0 ? 0 : view.getUint32(offset + PAGE_HEADER_SIZE + 8, true);
    this.#endLeaf(page, bytes, offset + PAGE_HEADER_SIZE + count * ELEMENT_SIZE, keySize);
    return size;
  }

  /** Writes rows into the leaf at `offset`, behind its header. Returns the end of the last one. */
  #writeRows(bytes: Uint8Array, view: DataView, offset: number, count: number, limit: number): number {
    const cursor = this.#cursor;
    const output = this.#output!;
    let before = this.#lastKey;
    let beforeStart = 0;
    let beforeSize = this.#lastKeySize;
    let element = offset + PAGE_HEADER_SIZE;
    let start = element + count * ELEMENT_SIZE;
    for (let i = 0; i < count; i++) {
      this.#nextRow();
      const { keySize, valueSize } = cursor;
      assert(start + keySize + valueSize <= limit, "the rows are as long as they were in the first pass");
      cursor.copyKey(bytes, start);
      cursor.copyValue(bytes, start + keySize, 0, valueSize);
      const ticket = this.isInline ? undefined : cursor.onPlaced?.(output.positionOf(start + keySize));
      if (ticket !== undefined) output.addPiece(cursor, ticket, start + keySize, valueSize);
      assert(compareRanges(before, beforeStart, beforeSize, bytes, start, keySize) < 0, "the rows are in order");
      this.#writeElement(view, element, start - element, keySize, valueSize);
      before = bytes;
      beforeStart = start;
      beforeSize = keySize;
      start += keySize + valueSize;
      element += ELEMENT_SIZE;
    }
    this.#keepKey(before, beforeStart, beforeSize);
    return start;
  }

  /** Begins a leaf with a single row, which may be larger than the buffer. `#continueLarge` copies its value. */
  #writeSingle(output: Output): number {
    const cursor = this.#cursor;
    this.#nextRow();
    const { keySize, valueSize } = cursor;
    const { bytes, view, offset, page } = output;
    const pages = Math.ceil((PAGE_HEADER_SIZE + ELEMENT_SIZE + keySize + valueSize) / this.#pageSize);
    writePageHeader(view, offset, page, LEAF_FLAG, 1, pages - 1);
    this.#writeElement(view, offset + PAGE_HEADER_SIZE, ELEMENT_SIZE, keySize, valueSize);
    const start = offset + PAGE_HEADER_SIZE + ELEMENT_SIZE;
    cursor.copyKey(bytes, start);
    assert(
      compareRanges(this.#lastKey, 0, this.#lastKeySize, bytes, start, keySize) < 0,
      "the rows are in order",
    );
    this.#keepKey(bytes, start, keySize);
    this.#largePage = page;
    this.#largeCopied = 0;
    output.offset = start + keySize;
    this.#largeTicket = cursor.onPlaced?.(output.positionOf(output.offset));
    return start + keySize - offset;
  }

  /** Copies the next piece of the present row's value. Returns its size, or 0 if the output buffer is full. */
  #continueLarge(output: Output): number {
    const { keySize, valueSize } = this.#cursor;
    if (output.room === 0) return 0;
    const from = this.#largeCopied;
    const end = Math.min(valueSize, from + output.room, from + BOLT_STEP_SIZE);
    this.#cursor.copyValue(output.bytes, output.offset, from, end);
    if (this.#largeTicket !== undefined) output.addPiece(this.#cursor, this.#largeTicket, output.offset, end - from);
    output.offset += end - from;
    this.#largeCopied = end;
    if (end === valueSize) {
      output.padPage();
      this.#endLeaf(this.#largePage, this.#lastKey, 0, keySize);
      this.#largePage = 0;
    }
    return Math.max(1, end - from);
  }

  #writeInline(): void {
    const bytes = new Uint8Array(PAGE_HEADER_SIZE + this.#rowsSize);
    const view = viewOf(bytes);
    writePageHeader(view, 0, 0, LEAF_FLAG, this.rowCount, 0);
    this.#writeRows(bytes, view, 0, this.rowCount, bytes.length);
    this.inline = bytes;
    this.#finishWriting();
  }

  #endLeaf(page: number, bytes: Uint8Array, keyStart: number, keySize: number): void {
    this.#nextLeaf++;
    this.#branches.add(page, keySize, bytes, keyStart);
  }

  #finishWriting(): void {
    const isSame = !this.#cursor.next() && this.#writtenRowsSize === this.#rowsSize;
    assert(isSame, "the rows are those of the first pass");
  }

  /**
   * Advances the cursor in the second pass, and adds the row's size to a total that is later compared with the first
   * pass.
   */
  #nextRow(): void {
    const cursor = this.#cursor;
    assert(cursor.next(), "there are as many rows as in the first pass");
    this.#writtenRowsSize += ELEMENT_SIZE + cursor.keySize + cursor.valueSize;
  }

  #writeElement(view: DataView, offset: number, pos: number, keySize: number, valueSize: number): void {
    view.setUint32(offset, this.#options.elementFlags, true);
    view.setUint32(offset + 4, pos, true);
    view.setUint32(offset + 8, keySize, true);
    view.setUint32(offset + 12, valueSize, true);
  }

  #keepKey(bytes: Uint8Array, start: number, size: number): void {
    if (this.#lastKey === bytes) return;
    if (this.#lastKey === this.#options.lastKey || this.#lastKey.length < size) {
      this.#lastKey = new Uint8Array(2 * size);
    }
    copyBytes(bytes, start, start + size, this.#lastKey, 0);
    this.#lastKeySize = size;
  }

  /** Counts the branch's pages in the first pass, and writes them in the second. */
  writeBranch(branch: Branch): number {
    const pages = Math.ceil(branch.size / this.#pageSize);
    const output = this.#output;
    if (output === undefined) {
      this.pageCount += pages;
      return 1;
    }
    const size = pages * this.#pageSize;
    if (output.room < size) return 0;
    const { bytes, view, offset, page } = output;
    const count = branch.pages.length;
    writePageHeader(view, offset, page, BRANCH_FLAG, count, pages - 1);
    let element = offset + PAGE_HEADER_SIZE;
    let start = element + count * ELEMENT_SIZE;
    const keysSize = branch.size - PAGE_HEADER_SIZE - count * ELEMENT_SIZE;
    bytes.set(branch.keys.subarray(0, keysSize), start);
    for (let i = 0; i < count; i++) {
      view.setUint32(element, start - element, true);
      view.setUint32(element + 4, branch.keySizes[i], true);
      writeUint64(view, element + 8, branch.pages[i]);
      start += branch.keySizes[i];
      element += ELEMENT_SIZE;
    }
    bytes.fill(0, start, offset + size);
    output.offset += size;
    return page;
  }
}
