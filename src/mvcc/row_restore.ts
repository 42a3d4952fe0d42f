/** Appends the rows of a database to an empty store, with their values or as stubs. */

import { assert } from "../base/assert.ts";
import { updateCrc32c } from "../base/crc32c.ts";
import { WireError } from "../base/varint.ts";
import { LARGE, SHELVED, TOMBSTONE } from "./history_chunk.ts";
import { KeyTable } from "./key_table.ts";
import { checkKeyValue, framedSize, recordSizeAt, RecordView, writeFrame } from "./record.ts";
import { FRESH, FRESH_VALUES, MOVED } from "./slab.ts";
import type { StoreState } from "./state.ts";
import { shelvedChecksum, shelvedSize, STUB_VALUE_SIZE, stubSize, writeStub } from "./stub.ts";
import { NO_ROW } from "./types.ts";

/** The key table holds row ids in 32 bits. */
const TABLE_ROW_MAX = 2 ** 31 - 1;

export class RowRestore {
  readonly #state: StoreState;
  /** The row that is being added, in its source. */
  readonly #view = new RecordView();
  /** Stands in for the key index between `beginBulk` and `endBulk`. */
  #table: KeyTable | undefined;

  constructor(state: StoreState) {
    this.#state = state;
  }

  /** See Store.beginBulkRestore. */
  beginBulk(): void {
    assert(this.#state.history.rowCount === 0, "a bulk restore begins with an empty store");
    this.#table = new KeyTable(this.#state.slabs.buffers);
  }

  endBulk(): void {
    if (this.#table !== undefined) this.#state.index.load(this.#table.finish());
    this.#table = undefined;
  }

  /** See Store.restoreRow. */
  addRow(
    main: number,
    sub: number,
    isTombstone: boolean,
    source: Uint8Array,
    start: number,
    size: number,
    position: number,
  ): number {
    const { history, slabs } = this.#state;
    const view = this.#view;
    checkKeyValue(source, start, start + size);
    view.readKeyValue(source, start, size);
    const flags = isTombstone ? TOMBSTONE : this.#state.putFlags(view.version, view.lease, view.valueSize);
    const isLarge = (flags & LARGE) !== 0;
    const isPlaced = isLarge && position !== 0 && history.shelves.newest !== undefined;
    const checksum = isPlaced ? updateCrc32c(0, source, start, start + size) : 0;
    if (isPlaced && !history.cache.fits(framedSize(size))) {
      const keptSize = framedSize(stubSize(view));
      slabs.reserve(keptSize, MOVED);
      writeStub(slabs.buffers[slabs.slab], slabs.offset, view, checksum);
      return this.#appendStub(main, sub, flags, framedSize(size) - keptSize, position, checksum);
    }
    slabs.reserve(framedSize(size), isLarge ? FRESH_VALUES : FRESH);
    const bytes = slabs.buffers[slabs.slab];
    bytes.set(source.subarray(start, start + size), writeFrame(bytes, slabs.offset, size));
    const row = this.#append(main, sub, flags);
    if (!isPlaced) return row;
    history.shelves.newest!.places.add(row, position, checksum);
    history.cache.onPlaced(row);
    return row;
  }

  /** See Store.restoreStub. */
  addStub(main: number, sub: number, source: Uint8Array, start: number, size: number, position: number): number {
    const { slabs } = this.#state;
    const view = this.#view;
    if (recordSizeAt(source, start) !== size) throw new WireError("a stub does not have the size that its frame says");
    view.read(source, start);
    checkKeyValue(source, view.start, view.end);
    if (view.valueSize !== STUB_VALUE_SIZE) throw new WireError("a stub has no sizes and checksum");
    slabs.reserve(size, MOVED);
    slabs.buffers[slabs.slab].set(source.subarray(start, start + size), slabs.offset);
    const flags = this.#state.putFlags(view.version, view.lease, Infinity);
    return this.#appendStub(main, sub, flags, framedSize(shelvedSize(view)) - size, position, shelvedChecksum(view));
  }

  #appendStub(main: number, sub: number, flags: number, savedSize: number, position: number, checksum: number): number {
    const { shelves } = this.#state.history;
    assert(shelves.newest !== undefined, "a stub is restored onto a shelf");
    const row = this.#append(main, sub, flags | SHELVED);
    shelves.newest.places.add(row, position, checksum);
    shelves.stubCount++;
    shelves.size += savedSize;
    return row;
  }

  /** Adds the record that was reserved last to history and index. */
  #append(main: number, sub: number, flags: number): number {
    const { history, index, slabs } = this.#state;
    const { bytes, keyStart, keyEnd } = this.#view;
    assert(main >= history.lastMain, "revisions are restored in order");
    if (this.#table !== undefined) {
      const row = this.#appendInBulk(this.#table, main, sub, flags);
      if (row !== NO_ROW) return row;
      this.endBulk();
    }
    const before = Math.abs(index.find(bytes, keyStart, keyEnd - keyStart));
    const row = history.append(main, sub, flags, before, slabs.slab, slabs.offset);
    const entry = (flags & TOMBSTONE) === 0 ? row : -row;
    if (before === NO_ROW) {
      index.insertSearched(bytes, keyStart, keyEnd - keyStart, entry);
    } else {
      history.end(before, main);
      index.replaceFound(entry);
    }
    return row;
  }

  /** NO_ROW if the table does not take it. */
  #appendInBulk(table: KeyTable, main: number, sub: number, flags: number): number {
    const { history, slabs: { slab, offset, buffers } } = this.#state;
    const { start, keyStart, keyEnd } = this.#view;
    const row = history.nextRow;
    if (row > TABLE_ROW_MAX) return NO_ROW;
    // The key has the same place in the stored KeyValue, or stub, as in its source.
    let stored = offset + 1;
    while (buffers[slab][stored++] >= 0x80);
    const entry = (flags & TOMBSTONE) === 0 ? row : -row;
    const before = Math.abs(table.exchange(slab, stored + keyStart - start, keyEnd - keyStart, entry));
    if (table.isOverrun) return NO_ROW;
    history.append(main, sub, flags, before, slab, offset);
    if (before !== NO_ROW) history.end(before, main);
    return row;
  }
}
