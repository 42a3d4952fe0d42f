import { updateCrc32c } from "../../base/crc32c.ts";
import { type Store, TOMBSTONE_KEY_SIZE } from "../../state/mvcc/mod.ts";

/** Bytes of rows in one step, where each row counts as at least ROW_COST. */
const STEP_SIZE = 1024 * 1024;
const ROW_COST = 256;

/**
 * A digest of all revisions that the store has at the moment of the call. A value that a file has counts by the checksum with
 * which it was written, so nothing is read from the disk, and damage there does not change the result. Rejects if a forced
 * compaction removes revisions meanwhile.
 */
export async function digestRows(store: Store, turn: () => Promise<void>): Promise<string> {
  const { revision, compactRevision, endRow } = store;
  const pin = store.pin(Math.max(compactRevision, 1));
  try {
    const cursor = store.openRevisions(0, endRow, compactRevision);
    const head = new Uint8Array(TOMBSTONE_KEY_SIZE + 4);
    const headView = new DataView(head.buffer);
    let value = new Uint8Array(0);
    let digest = 0, count = 0;
    for (let size = 0; cursor.next(); count++) {
      const { row, keySize, valueSize } = cursor;
      const index = cursor.needsLocation ? store.locations?.indexOf(row) ?? -1 : -1;
      cursor.copyKey(head, 0);
      if (index >= 0) headView.setUint32(keySize, store.locations!.checksumAt(index));
      else {
        if (value.length < valueSize) value = new Uint8Array(2 * valueSize);
        cursor.copyValue(value, 0, 0, valueSize);
        headView.setUint32(keySize, updateCrc32c(0, value, 0, valueSize));
        size += valueSize;
      }
      digest = updateCrc32c(digest, head, 0, keySize + 4);
      size += ROW_COST;
      if (size < STEP_SIZE) continue;
      size = 0;
      await turn();
      if (!pin.isValid) throw new Error("a compaction interrupted the comparison");
    }
    return `${revision} ${compactRevision} ${count} ${digest}`;
  } finally {
    pin.release();
  }
}
