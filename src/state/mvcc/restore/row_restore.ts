/** Appends the rows of a database to an empty store, with their values or as stubs. */

import { assert } from "../../../base/assert.ts";
import { updateCrc32c } from "../../../base/crc32c.ts";
import { WireError } from "../../../base/varint.ts";
import { CREATE, EVICTABLE, STUB, TOMBSTONE } from "../history_chunk.ts";
import { checkKeyValue, framedSize, recordSizeAt, RecordView, writeFrame } from "../record.ts";
import {
  BATCH_FLAGS,
  DESCRIPTOR_FLAGS,
  DESCRIPTOR_LINK,
  DESCRIPTOR_MAIN,
  DESCRIPTOR_POSITION,
  DESCRIPTOR_SIZE,
  DESCRIPTOR_SUB,
  LEASE_SIZE_SHIFT,
  ORDER_MARK,
  ROW_COUNT_SIZE,
} from "./row_batch.ts";
import { RowLinks } from "./row_links.ts";
import { FRESH, FRESH_VALUES, MOVED } from "../slab.ts";
import type { StoreState } from "../state.ts";
import { STUB_CHECKSUM_OFFSET, STUB_VALUE_SIZE, stubSize, writeStub } from "../values/stub.ts";
import { NO_ROW } from "../types.ts";

export class RowRestore {
  readonly #state: StoreState;
  /** A view of the row that is being added, in the caller's buffer. */
  readonly #view = new RecordView();
  /** This is set during a bulk restore, in which rows are not indexed until `endBulk`. */
  #links: RowLinks | undefined;

  constructor(state: StoreState) {
    this.#state = state;
  }

  /** Starts a bulk restore, which takes rows through `addBatch` and builds the key index at the end. */
  beginBulk(): void {
    assert(this.#state.history.rowCount === 0, "a bulk restore begins with an empty store");
    this.#links = new RowLinks(this.#state);
  }

  endBulk(compactRevision: number): void {
    this.#links!.finish(compactRevision);
    this.#links = undefined;
  }

  /** Appends one revision from a database and returns its row id. `Store.restoreRow` describes the parameters. */
  addRow(
    main: number,
    sub: number,
    isTombstone: boolean,
    source: Uint8Array,
    start: number,
    size: number,
    position: number,
    fillsCache: boolean,
  ): number {
    assert(this.#links === undefined, "a bulk restore takes only batches");
    const { history, slabs } = this.#state;
    const view = this.#view;
    checkKeyValue(source, start, start + size);
    view.readKeyValue(source, start, size);
    const flags = isTombstone ? TOMBSTONE : this.#state.putFlags(view.version, view.lease, view.valueSize);
    const isEvictable = (flags & EVICTABLE) !== 0;
    const isPlaced = isEvictable && position !== 0 && history.files.newest !== undefined;
    const checksum = isPlaced ? updateCrc32c(0, source, start, start + size) : 0;
    if (isPlaced && !(fillsCache && history.cache.fits(framedSize(size)))) {
      const keptSize = framedSize(stubSize(view));
      slabs.reserve(keptSize, MOVED);
      writeStub(slabs.buffers[slabs.slab], slabs.offset, view, checksum);
      const row = this.#append(main, sub, flags | STUB);
      this.#addStub(row, framedSize(size) - keptSize, position, checksum);
      return row;
    }
    slabs.reserve(framedSize(size), isEvictable ? FRESH_VALUES : FRESH);
    const bytes = slabs.buffers[slabs.slab];
    bytes.set(source.subarray(start, start + size), writeFrame(bytes, slabs.offset, size));
    const row = this.#append(main, sub, flags);
    if (!isPlaced) return row;
    history.files.newest!.locations.add(row, position, checksum);
    history.cache.markWritten(row);
    return row;
  }

  /** Restores one payload of the index file (row_batch.ts), and returns the number of rows that it added. */
  addBatch(batch: Uint8Array): number {
    const links = this.#links;
    assert(links !== undefined, "batches are restored in bulk");
    const { history, slabs } = this.#state;
    const words = new DataView(batch.buffer, batch.byteOffset, batch.length);
    const end = batch.length - ROW_COUNT_SIZE;
    if (end >= 0 && words.getUint32(end, true) === ORDER_MARK) {
      checkOrder(words, end, history.nextRow);
      for (let at = 0; at < end; at += ROW_COUNT_SIZE) links.putBefore(words.getUint32(at, true));
      return 0;
    }
    const recordsSize = end < 0 ? 0 : end - words.getUint32(end, true) * DESCRIPTOR_SIZE;
    checkBatch(batch, words, recordsSize, history.lastMain, history.nextRow);
    const firstRow = history.nextRow;
    slabs.reserve(recordsSize, MOVED);
    const { slab, offset } = slabs;
    slabs.buffers[slab].set(batch.subarray(0, recordsSize), offset);
    for (let descriptor = recordsSize, at = 0; descriptor < end; descriptor += DESCRIPTOR_SIZE) {
      at += this.#addCopied(batch, words, descriptor, at, slab, offset + at);
    }
    // Linking a row to an earlier one causes a CPU cache miss. A separate, short loop lets the CPU overlap the misses.
    for (let row = firstRow, at = recordsSize; row < history.nextRow; row++, at += DESCRIPTOR_SIZE) {
      this.#link(links, words, at, row);
    }
    return history.nextRow - firstRow;
  }

  /**
   * Adds the record at `batch[at]`, of which `slab` has a copy at `offset`, and returns its size. This is a separate
   * function because the engine recompiles code only after 100 calls that break its assumptions. Inside the caller's
   * loop, it would stay slow for 100 batches.
   */
  #addCopied(batch: Uint8Array, words: DataView, descriptor: number, at: number, slab: number, offset: number): number {
    const { history, slabs } = this.#state;
    const size = recordSizeAt(batch, at);
    const main = words.getFloat64(descriptor + DESCRIPTOR_MAIN, true);
    const sub = words.getUint32(descriptor + DESCRIPTOR_SUB, true);
    const flags = words.getInt32(descriptor + DESCRIPTOR_FLAGS, true);
    const link = words.getInt32(descriptor + DESCRIPTOR_LINK, true);
    const previous = link > 0 ? link : NO_ROW;
    let row: number;
    if ((flags & (EVICTABLE | STUB)) === EVICTABLE) {
      // A whole evictable record must be in a slab of the value cache, so it is copied there.
      slabs.reserve(size, FRESH_VALUES);
      slabs.buffers[slabs.slab].set(batch.subarray(at, at + size), slabs.offset);
      row = history.append(main, sub, flags & BATCH_FLAGS, previous, slabs.slab, slabs.offset);
      slabs.markDead(slab, size);
    } else row = history.append(main, sub, flags & BATCH_FLAGS, previous, slab, offset);
    const liveChange = (flags & TOMBSTONE) !== 0 ? (link > 0 ? -1 : 0) : (link <= 0 || (flags & CREATE) !== 0 ? 1 : 0);
    if (liveChange !== 0) {
      history.locateKey(row);
      this.#state.liveKeySize += liveChange * history.keySize;
    }
    if ((flags & STUB) === 0) return size;
    const value = at + size - (flags >> LEASE_SIZE_SHIFT & 0xff) - STUB_VALUE_SIZE;
    const position = words.getFloat64(descriptor + DESCRIPTOR_POSITION, true);
    const checksum = words.getUint32(value + STUB_CHECKSUM_OFFSET, true);
    this.#addStub(row, framedSize(words.getUint32(value, true)) - size, position, checksum);
    return size;
  }

  #link(links: RowLinks, words: DataView, descriptor: number, row: number): void {
    const link = words.getInt32(descriptor + DESCRIPTOR_LINK, true);
    links.add((words.getInt32(descriptor + DESCRIPTOR_FLAGS, true) & TOMBSTONE) === 0 ? row : -row, link);
    if (link > 0) this.#state.history.end(link, words.getFloat64(descriptor + DESCRIPTOR_MAIN, true));
  }

  #addStub(row: number, savedSize: number, position: number, checksum: number): void {
    const { files } = this.#state.history;
    const source = files.newest;
    assert(source !== undefined, "a stub is restored with its file");
    source.locations.add(row, position, checksum);
    files.stubCount++;
    files.size += savedSize;
  }

  /** Adds a row to the history and the key index, for the record at the address of the last `slabs.reserve`. */
  #append(main: number, sub: number, flags: number): number {
    const { history, index, slabs } = this.#state;
    const { bytes, keyStart, keyEnd } = this.#view;
    assert(main >= history.lastMain, "revisions are restored in order");
    const found = index.find(bytes, keyStart, keyEnd - keyStart);
    const before = Math.abs(found);
    const row = history.append(main, sub, flags, before, slabs.slab, slabs.offset);
    const entry = (flags & TOMBSTONE) === 0 ? row : -row;
    this.#state.liveKeySize += (Number(entry > 0) - Number(found > 0)) * (keyEnd - keyStart);
    if (before === NO_ROW) {
      index.insertSearched(bytes, keyStart, keyEnd - keyStart, entry);
    } else {
      history.end(before, main);
      index.replaceFound(entry);
    }
    return row;
  }
}

/**
 * Throws WireError unless the records end where the descriptors begin, the revisions ascend from `lastMain`, and links
 * point back.
 */
function checkBatch(batch: Uint8Array, words: DataView, recordsSize: number, lastMain: number, firstRow: number): void {
  const end = batch.length - ROW_COUNT_SIZE;
  let at = 0;
  let descriptor = recordsSize;
  for (
    let before = lastMain, row = firstRow;
    descriptor < end && at < recordsSize;
    descriptor += DESCRIPTOR_SIZE, row++
  ) {
    const main = words.getFloat64(descriptor + DESCRIPTOR_MAIN, true);
    const link = words.getInt32(descriptor + DESCRIPTOR_LINK, true);
    if (!(main >= before) || link >= row || ~link >= row) break;
    before = main;
    at += recordSizeAt(batch, at);
  }
  if (at === 0 || at !== recordsSize || descriptor !== end) throw new WireError("a batch of rows is malformed");
}

function checkOrder(words: DataView, end: number, endRow: number): void {
  let at = 0;
  while (at < end && words.getUint32(at, true) > 0 && words.getUint32(at, true) < endRow) at += ROW_COUNT_SIZE;
  if (at !== end) throw new WireError("an order of keys is malformed");
}
