/** Ends a bulk restore: links each row to the one before it of the same key, and builds the key index. */

import { TOMBSTONE } from "../history_chunk.ts";
import { KeyTable, QUEUED_KEYS_MAX } from "./key_table.ts";
import type { StoreState } from "../state.ts";
import { NO_ROW } from "../types.ts";

/** The key table computes with 32 bits. */
const TABLE_ROWS_MAX = 1 << 26;

/** No row is linked or removed yet, and the index is empty. */
export function linkRows(state: StoreState): void {
  const endRow = Math.min(state.history.nextRow, TABLE_ROWS_MAX);
  const table = new KeyTable(state.slabs.buffers, endRow);
  let row = 1;
  for (let isTaken = true; isTaken && row < endRow;) {
    const count = Math.min(QUEUED_KEYS_MAX, endRow - row);
    queue(state, table, row, count);
    const takenCount = table.flush();
    state.history.link(row, table.replaced, takenCount);
    row += takenCount;
    isTaken = takenCount === count;
  }
  state.index.load(table.finish());
  for (; row < state.history.nextRow; row++) linkByIndex(state, row);
}

function queue({ history }: StoreState, table: KeyTable, firstRow: number, count: number): void {
  for (let row = firstRow; row < firstRow + count; row++) {
    history.locateKey(row);
    const { chunk } = history;
    const position = row - chunk.firstRow;
    const entry = (chunk.flagsAt(position) & TOMBSTONE) === 0 ? row : -row;
    table.add(chunk.slabAt(position), history.keyStart, history.keySize, entry);
  }
}

function linkByIndex({ history, index }: StoreState, row: number): void {
  const entry = (history.flagsOf(row) & TOMBSTONE) === 0 ? row : -row;
  history.locateKey(row);
  const { keyBytes, keyStart, keySize } = history;
  const before = index.find(keyBytes, keyStart, keySize);
  if (before === NO_ROW) return index.insertSearched(keyBytes, keyStart, keySize, entry);
  history.link(row, [before], 1);
  index.replaceFound(entry);
}
