/** Computes the quota and memory that a database's revisions need, without loading them. */

import { utf8 } from "../../base/bytes.ts";
import { RecordView, rowMemorySize } from "../../state/mvcc/mod.ts";
import type { BoltDatabase, RowVisitor } from "../../storage/bolt/mod.ts";
import { Bucket } from "./buckets.ts";

/** The size of the header that a bbolt page has for each row. */
export const ELEMENT_SIZE = 16;

/** Sizes in bytes. They include compacted rows that are still in the file. */
export interface DatabaseNeeds {
  /** The size that counts against the quota. */
  readonly storedSize: number;
  /** The memory that cannot be evicted. */
  readonly memorySize: number;
}

/** Reads the rows that follow the revision key `after`; by default all. Rejects with BoltError. */
export async function needsOf(database: BoltDatabase, after?: Uint8Array): Promise<DatabaseNeeds> {
  const needs = { storedSize: 0, memorySize: 0 };
  const view = new RecordView();
  const visit: RowVisitor = (bytes, _keyStart, keySize, valueStart, valueSize) => {
    view.readKeyValue(bytes, valueStart, valueSize);
    needs.storedSize += ELEMENT_SIZE + keySize + valueSize;
    needs.memorySize += rowMemorySize(view);
  };
  const scan = (await database.bucket(utf8(Bucket.KEY)))?.scan(after);
  while (scan !== undefined && await scan.step(visit));
  return needs;
}
