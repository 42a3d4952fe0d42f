/**
 * Builds the key index of a bulk restore from the links of its rows (row_batch.ts), without reading a key. A key is
 * named by its first row. Each new key goes directly before its successor, as it once did in the index of the store
 * that wrote the file. So the keys form a tree, in which a key's parent is that successor, and their order is the
 * tree's postorder.
 *
 * The index file does not record that a compaction removed a key from the writer's index. Such a key stays in the tree,
 * and may be out of order with keys that were added later. Its newest row is a tombstone from before the database's
 * compact revision, by which `finish` recognizes and drops it. The remaining keys were all in the writer's index at the
 * same time, so they are in order.
 */

import { assert } from "../../../base/assert.ts";
import { freeBuffer } from "../../../base/bytes.ts";
import type { StoreState } from "../state.ts";
import { NO_ROW } from "../types.ts";

/**
 * Each row has three fields. KEY refers to its key's first row. In that first row, ENTRY is the key's entry as in
 * KeyIndex, and SIZE is the size of its subtree (0 if the key is not in the tree).
 */
const KEY = 0;
const ENTRY = 1;
const SIZE = 2;
const FIELDS = 3;

/** The tree's root, a sentinel that sorts after all keys. */
const END = 0;

export class RowLinks {
  readonly #state: StoreState;
  #fields: Int32Array = new Int32Array(1024 * FIELDS);
  /** Pairs of a key and its parent, in the order in which they entered the tree. Both are offsets in `#fields`. */
  #edges: Int32Array = new Int32Array(1024);
  #edgesEnd = 0;

  constructor(state: StoreState) {
    this.#state = state;
    this.#fields[END + SIZE] = 1;
  }

  /** Notes the next row. `entry` is its id, negative for a tombstone. */
  add(entry: number, link: number): void {
    const row = Math.abs(entry);
    if (row * FIELDS === this.#fields.length) this.#fields = doubled(this.#fields);
    const fields = this.#fields;
    const key = link > 0 ? fields[link * FIELDS + KEY] : row * FIELDS;
    assert(link <= 0 || Math.abs(fields[key + ENTRY]) === link, "a row is replaced once");
    fields[row * FIELDS + KEY] = key;
    fields[key + ENTRY] = entry;
    if (link < 0) this.putBefore(row, ~link);
  }

  /**
   * Orders the key of `row` directly before the key of `successor`, or by default after all keys. Does nothing if the
   * successor is not in the tree.
   */
  putBefore(row: number, successor: number = END): void {
    const fields = this.#fields;
    const key = fields[row * FIELDS + KEY];
    const parent = fields[successor * FIELDS + KEY];
    assert(fields[key + SIZE] === 0, "a key enters the tree once");
    if (fields[parent + SIZE] === 0) return;
    fields[key + SIZE] = 1;
    if (this.#edgesEnd === this.#edges.length) this.#edges = doubled(this.#edges);
    this.#edges[this.#edgesEnd++] = key;
    this.#edges[this.#edgesEnd++] = parent;
  }

  /** Fills the empty index. Keys that a compaction at this revision removes are left out, and their rows removed. */
  finish(compactRevision: number): void {
    const { history, index } = this.#state;
    const isKept = (entry: number): boolean => !this.#removeIfCompacted(entry, compactRevision);
    const others = this.#entriesOutsideTree().filter(isKept);
    const entries = this.#entriesInOrder();
    let count = 0;
    for (let i = 0; i < entries.length; i++) if (entries[i] > 0 || isKept(entries[i])) entries[count++] = entries[i];
    index.load(entries.subarray(0, count));
    [this.#fields, this.#edges, entries].forEach(freeBuffer);
    for (const entry of others) {
      history.locateKey(Math.abs(entry));
      const { keyBytes, keyStart, keySize } = history;
      assert(index.find(keyBytes, keyStart, keySize) === NO_ROW, "the rows of a key are linked");
      index.insertSearched(keyBytes, keyStart, keySize, entry);
    }
  }

  #entriesOutsideTree(): number[] {
    const fields = this.#fields;
    const entries: number[] = [];
    for (let key = FIELDS, end = this.#state.history.nextRow * FIELDS; key < end; key += FIELDS) {
      if (fields[key + SIZE] === 0 && fields[key + KEY] === key) entries.push(fields[key + ENTRY]);
    }
    return entries;
  }

  /**
   * Computes the postorder in two passes, whose cache misses overlap. Following a linked list instead took three times
   * as long.
   */
  #entriesInOrder(): Int32Array {
    const fields = this.#fields;
    const edges = this.#edges;
    const end = this.#edgesEnd;
    const entries = new Int32Array(end / 2);
    for (let at = end - 2; at >= 0; at -= 2) fields[edges[at + 1] + SIZE] += fields[edges[at] + SIZE];
    // The second pass reuses SIZE: once a key is placed, it holds the index in `entries` at which the subtree of the
    // key's next child begins.
    fields[END + SIZE] = 0;
    for (let at = 0; at < end; at += 2) {
      const key = edges[at];
      const parent = edges[at + 1];
      const start = fields[parent + SIZE];
      const size = fields[key + SIZE];
      fields[parent + SIZE] = start + size;
      fields[key + SIZE] = start;
      entries[start + size - 1] = fields[key + ENTRY];
    }
    return entries;
  }

  #removeIfCompacted(entry: number, compactRevision: number): boolean {
    const { history } = this.#state;
    if (entry > 0 || history.mainOf(-entry) >= compactRevision) return false;
    for (let row = -entry; row !== NO_ROW;) {
      const position = history.get(row);
      row = history.chunk.previousAt(position);
      history.remove(history.chunk, position);
    }
    return true;
  }
}

function doubled(array: Int32Array): Int32Array {
  const grown = new Int32Array(2 * array.length);
  grown.set(array);
  freeBuffer(array);
  return grown;
}
