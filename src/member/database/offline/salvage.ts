import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { JOB_STEP_BUDGET } from "../../../base/limits.ts";
import { DiskError } from "../../../io/disk.ts";
import { RecordView, type Store } from "../../../state/mvcc/mod.ts";

export interface DroppedValue {
  readonly key: Uint8Array;
  readonly revision: number;
  /** Whether this was the key's current value, in which case the key is deleted. */
  readonly wasCurrent: boolean;
}

/** Whether a value may be damaged although it can be read. It is called in revision order. */
export type IsSuspect = (revision: StoredRevision) => boolean;

export interface StoredRevision {
  readonly main: number;
  readonly sub: number;
  /** The encoded KeyValue. `key` and `value` are views into it. */
  readonly bytes: Uint8Array;
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/**
 * Removes unreadable or suspect revisions from an offline MVCC store. Dropping a revision alone would bring back the
 * key's older value. So each key whose current value is affected is deleted in a new revision, and all history is then
 * compacted.
 */
export function dropDamaged(store: Store, isSuspect: IsSuspect): DroppedValue[] {
  const dropped: DroppedValue[] = [];
  const view = new RecordView();
  for (const cursor = store.openRevisions(0, store.endRow, store.compactRevision); cursor.next();) {
    const { row } = cursor;
    if (canRead(store, row, view)) {
      const { bytes, keyStart, keyEnd, valueStart, valueEnd, end, size } = view;
      const revision = {
        main: store.rowMain(row),
        sub: store.rowSub(row),
        bytes: bytes.subarray(end - size, end),
        key: bytes.subarray(keyStart, keyEnd),
        value: bytes.subarray(valueStart, valueEnd),
      };
      if (!isSuspect(revision)) continue;
    }
    dropped.push({ key: store.key(row), revision: store.rowMain(row), wasCurrent: store.isLive(row) });
  }
  if (dropped.length === 0) return dropped;
  const write = store.beginWrite();
  for (const { key, wasCurrent } of dropped) {
    if (wasCurrent) { for (const job = write.deleteRange(key, EMPTY_BYTES); !job.step(JOB_STEP_BUDGET);); }
  }
  write.commit();
  const compaction = store.compact(store.revision, { cacheHash: false });
  if (typeof compaction !== "string") { while (compaction.step(JOB_STEP_BUDGET) !== "done"); }
  return dropped;
}

function canRead(store: Store, row: number, view: RecordView): boolean {
  try {
    store.readRecord(row, view);
    return true;
  } catch (error) {
    if (error instanceof DiskError) return false;
    throw error;
  }
}
