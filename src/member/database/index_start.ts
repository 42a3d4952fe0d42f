/** Restores as many revisions as possible from the index file. The caller reads the rest from the database. */

import { WireError } from "../../base/varint.ts";
import { DiskError } from "../../io/disk.ts";
import type { Logger } from "../../io/log.ts";
import { ROW_BATCH_FORMAT, RowNumbers, type Store } from "../../state/mvcc/mod.ts";
import { type BoltDatabase, descendsFrom } from "../../storage/bolt/mod.ts";
import { IndexDamage, type IndexedState, type IndexFile } from "../../storage/index_file.ts";

/** Rows from the index file may take this share of the load's memory limit. The rest is for sorting their keys. */
const INDEX_MEMORY_SHARE = 0.6;

export interface IndexedRows {
  /** The revision of the last row that was restored from the index file. */
  readonly last: { readonly main: number; readonly sub: number; readonly isTombstone: boolean };
  /**
   * The revision that the index file covers. The database has `storedSize` bytes of revisions up to it, even if only
   * some of them were restored from the index file.
   */
  readonly revision: number;
  readonly storedSize: number;
}

export interface IndexedDatabase {
  readonly database: BoltDatabase;
  readonly finishedCompactRevision: number;
}

/**
 * Whether the database still has the rows of this index file, at the same offsets. A matching fingerprint is not
 * enough, because etcd can delete rows by appending pages without changing the old ones. It deletes rows only in a
 * compaction, so the finished compact revisions are compared too.
 */
export async function describes(state: IndexedState, indexed: IndexedDatabase): Promise<boolean> {
  return state.format === ROW_BATCH_FORMAT && state.finishedCompactRevision === indexed.finishedCompactRevision &&
    await descendsFrom(indexed.database, state.fingerprint);
}

/**
 * Restores rows into `store`, which must be empty and have `database` as its value file. Returns undefined if no row
 * was restored. A faulty index file never causes a rejection. Compacted rows can be removed only after the restore, so
 * it stops early if the rows might not fit in `sizeMax` bytes.
 */
export async function restoreFromIndex(
  index: IndexFile,
  database: IndexedDatabase & { readonly scheduledCompactRevision: number },
  store: Store,
  log: Logger,
  sizeMax: number,
  onBatch: () => void,
): Promise<IndexedRows | undefined> {
  const { path } = index;
  let rowCount = 0;
  let accepted: IndexedState | undefined;
  const accept = async (state: IndexedState): Promise<boolean> => {
    if (await describes(state, database)) accepted = state;
    else log.info("the index file does not match the database; reading the whole database", { path });
    return accepted !== undefined;
  };
  store.beginBulkRestore();
  try {
    await index.read(accept, (payload) => {
      if (store.unevictableSize > INDEX_MEMORY_SHARE * sizeMax) {
        throw new IndexDamage("memory is too short for the rest");
      }
      rowCount += store.restoreBatch(payload);
      onBatch();
    });
  } catch (error) {
    if (!(error instanceof IndexDamage || error instanceof DiskError || error instanceof WireError)) throw error;
    log.warn("cannot read the index file; no data is lost, the remaining rows are read from the database", {
      path,
      "error": error.message,
    });
  }
  // Row IDs begin with 1, so `rowCount` is the last row. Read it now, because `endBulkRestore` may drop it.
  const last = rowCount === 0
    ? undefined
    : { main: store.rowMain(rowCount), sub: store.rowSub(rowCount), isTombstone: store.isTombstone(rowCount) };
  store.endBulkRestore(Math.max(database.scheduledCompactRevision, database.finishedCompactRevision));
  if (accepted === undefined || last === undefined) return undefined;
  store.indexedRows.set(accepted, new RowNumbers(rowCount));
  log.info("restored rows from the index file", { path, "rows": rowCount, "last-rev": last.main });
  return { last, revision: accepted.revision, storedSize: accepted.storedSize };
}
