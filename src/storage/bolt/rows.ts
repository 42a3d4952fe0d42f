/** The sources of the rows that a BoltWriter writes. */

import { compareBytes } from "../../base/bytes.ts";
import type { Node } from "./node.ts";

/** A synchronous cursor over rows in strictly ascending key order. Keys have 1 to 32768 bytes. */
export interface RowCursor {
  /** Advances to the next row, or returns false if there is none. A new cursor is positioned before the first row. */
  next(): boolean;
  readonly keySize: number;
  readonly valueSize: number;
  copyKey(target: Uint8Array, offset: number): void;
  /** Copies the bytes [start, end) of the value to `target` at `offset`: a large value is asked for in pieces. */
  copyValue(target: Uint8Array, offset: number, start: number, end: number): void;
  /** Whether `onPlaced` must be called for this row. If so, its bucket is not written inline. */
  readonly needsLocation?: boolean;
  /**
   * Called with the file position of the row's value, unless its bucket is inline. To get the value's CRC-32C, it returns
   * a ticket, which is any unsigned 32-bit number. Only one bucket of a transaction may do so.
   */
  onPlaced?(position: number): number | undefined;
  /**
   * Called with the CRC-32C of the next `size` bytes of the value that has `ticket`. The cursor may have moved on by
   * then. All calls are made before the transaction commits.
   */
  onChecksum?(ticket: number, checksum: number, size: number): void;
}

/**
 * A bucket to be written. The writer calls `open` twice: its first pass measures the rows, and its second writes them.
 * Both cursors must give the same rows.
 */
export interface BucketSource {
  readonly name: Uint8Array;
  /** If the file was last written with this same object, the rows are the same, and an append keeps their pages. */
  readonly version?: object;
  open(): RowCursor;
  /**
   * Called in the second pass to load the current row and those that begin in the next `size` bytes. Returns undefined
   * if they can be copied in this event-loop iteration without blocking. Otherwise the writer awaits the promise and
   * calls it again.
   */
  prepare?(size: number): Promise<void> | undefined;
}

export interface BoltRow {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** A small bucket from rows in memory, in any order. The array is its version, so it must never change. */
export function bucketOfRows(name: Uint8Array, rows: readonly BoltRow[]): BucketSource {
  let sorted: BoltRow[] | undefined;
  return {
    name,
    version: rows,
    open: () => new ArrayCursor(sorted ??= rows.toSorted((a, b) => compareBytes(a.key, b.key))),
  };
}

export class ArrayCursor implements RowCursor {
  keySize = 0;
  valueSize = 0;
  readonly #rows: readonly BoltRow[];
  #next = 0;

  constructor(rows: readonly BoltRow[]) {
    this.#rows = rows;
  }

  next(): boolean {
    if (this.#next === this.#rows.length) return false;
    const row = this.#rows[this.#next++];
    this.keySize = row.key.length;
    this.valueSize = row.value.length;
    return true;
  }

  copyKey(target: Uint8Array, offset: number): void {
    target.set(this.#rows[this.#next - 1].key, offset);
  }

  copyValue(target: Uint8Array, offset: number, start: number, end: number): void {
    target.set(this.#rows[this.#next - 1].value.subarray(start, end), offset);
  }
}

/** The rows of a leaf, copied. */
export function rowsOfLeaf(node: Node): BoltRow[] {
  const rows: BoltRow[] = [];
  for (let i = 0; i < node.count; i++) {
    const key = node.key(i).slice();
    rows.push({ key, value: node.bytes.slice(node.valueStart, node.valueStart + node.valueSize) });
  }
  return rows;
}

/** Concatenates two cursors, such as the rows of a partly filled last leaf and the rows that are appended. */
export class ContinuedCursor implements RowCursor {
  keySize = 0;
  valueSize = 0;
  #present: RowCursor;
  #following: RowCursor | undefined;
  /** The cursor that has asked for checksums, which may arrive after its last row. Only one of the two may ask. */
  #asking: RowCursor | undefined;

  constructor(present: RowCursor, following: RowCursor) {
    this.#present = present;
    this.#following = following;
  }

  next(): boolean {
    while (!this.#present.next()) {
      if (this.#following === undefined) return false;
      this.#present = this.#following;
      this.#following = undefined;
    }
    this.keySize = this.#present.keySize;
    this.valueSize = this.#present.valueSize;
    return true;
  }

  copyKey(target: Uint8Array, offset: number): void {
    this.#present.copyKey(target, offset);
  }

  copyValue(target: Uint8Array, offset: number, start: number, end: number): void {
    this.#present.copyValue(target, offset, start, end);
  }

  get needsLocation(): boolean | undefined {
    return this.#present.needsLocation;
  }

  onPlaced(position: number): number | undefined {
    const ticket = this.#present.onPlaced?.(position);
    if (ticket !== undefined) this.#asking = this.#present;
    return ticket;
  }

  onChecksum(ticket: number, checksum: number, size: number): void {
    this.#asking!.onChecksum!(ticket, checksum, size);
  }
}
