import { assert } from "../../../base/assert.ts";
import { combineCrc32c } from "../../../base/crc32c.ts";

/** Locations are stored in pages of 2^PAGE_SHIFT, so that growing never copies more than one page. */
const PAGE_SHIFT = 14;
const PAGE_LOCATIONS = 1 << PAGE_SHIFT;
const FIRST_PAGE_LOCATIONS = 16;
export const LOCATION_SIZE = 8 + 8 + 4;

interface Page {
  readonly rows: Float64Array;
  readonly positions: Float64Array;
  readonly checksums: Uint32Array;
}

/**
 * For each evictable row in a database file: where its KeyValue begins, and that KeyValue's CRC-32C. Rows and positions
 * ascend.
 */
export class ValueLocations {
  readonly #pages: Page[] = [];
  #count = 0;
  #capacity = 0;
  #lastRow = 0;

  get count(): number {
    return this.#count;
  }

  /** The id of the last row, or 0 if there is none. */
  get lastRow(): number {
    return this.#lastRow;
  }

  /** Bytes of memory. */
  get size(): number {
    return this.#capacity * LOCATION_SIZE;
  }

  /** Returns the index of the new location. */
  add(row: number, position: number, checksum: number): number {
    assert(row > this.#lastRow, "rows are written in order");
    this.#lastRow = row;
    if (this.#count === this.#capacity) this.#grow();
    const page = this.#pages[this.#count >>> PAGE_SHIFT];
    const at = this.#count & (PAGE_LOCATIONS - 1);
    page.rows[at] = row;
    page.positions[at] = position;
    page.checksums[at] = checksum;
    return this.#count++;
  }

  /** Makes a location's checksum cover `size` more bytes, whose own CRC-32C is `checksum`. */
  extendChecksum(index: number, checksum: number, size: number): void {
    const { checksums } = this.#pages[index >>> PAGE_SHIFT];
    const at = index & (PAGE_LOCATIONS - 1);
    checksums[at] = combineCrc32c(checksums[at], checksum, size);
  }

  rowAt(index: number): number {
    return this.#pages[index >>> PAGE_SHIFT].rows[index & (PAGE_LOCATIONS - 1)];
  }

  positionAt(index: number): number {
    return this.#pages[index >>> PAGE_SHIFT].positions[index & (PAGE_LOCATIONS - 1)];
  }

  checksumAt(index: number): number {
    return this.#pages[index >>> PAGE_SHIFT].checksums[index & (PAGE_LOCATIONS - 1)];
  }

  /** The index of the first row that is at least `row`; `count` if there is none. */
  seek(row: number): number {
    const lastRow = this.#lastRow;
    if (this.#count === 0 || row > lastRow) return this.#count;
    // Row IDs are ascending integers, so the index is at most `row` minus the first ID. The last ID gives a lower bound
    // in the same way. If all rows are evictable, the IDs have no gaps, and no search is needed.
    let low = Math.max(0, this.#count - 1 - (lastRow - row));
    for (let high = Math.min(this.#count - 1, row - this.rowAt(0)); low < high;) {
      const middle = (low + high) >>> 1;
      if (this.rowAt(middle) < row) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Returns the row's index, or -1 if the file does not have the row. */
  indexOf(row: number): number {
    const index = this.seek(row);
    return index < this.#count && this.rowAt(index) === row ? index : -1;
  }

  #grow(): void {
    if (this.#capacity >= PAGE_LOCATIONS) {
      this.#pages.push(newPage(PAGE_LOCATIONS));
      this.#capacity += PAGE_LOCATIONS;
      return;
    }
    const old = this.#pages.at(0);
    this.#capacity = Math.max(FIRST_PAGE_LOCATIONS, 2 * this.#capacity);
    const page = this.#pages[0] = newPage(this.#capacity);
    if (old === undefined) return;
    page.rows.set(old.rows);
    page.positions.set(old.positions);
    page.checksums.set(old.checksums);
  }
}

function newPage(count: number): Page {
  return { rows: new Float64Array(count), positions: new Float64Array(count), checksums: new Uint32Array(count) };
}
