/** Appends the rows of a database to an empty store, with their values or as stubs. */

import { assert } from "../base/assert.ts";
import { updateCrc32c } from "../base/crc32c.ts";
import { WireError } from "../base/varint.ts";
import { LARGE, SHELVED, TOMBSTONE } from "./history_chunk.ts";
import { checkKeyValue, framedSize, recordSizeAt, RecordView, writeFrame } from "./record.ts";
import { FRESH, FRESH_VALUES, MOVED } from "./slab.ts";
import type { StoreState } from "./state.ts";
import { shelvedChecksum, shelvedSize, STUB_VALUE_SIZE, stubSize, writeStub } from "./stub.ts";
import { NO_ROW } from "./types.ts";

export class RowRestore {
  readonly #state: StoreState;
  /** The row that is being added, in its source. */
  readonly #view = new RecordView();

  constructor(state: StoreState) {
    this.#state = state;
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
}
