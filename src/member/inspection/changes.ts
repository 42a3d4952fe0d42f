import type { Steps } from "../../base/steps.ts";
import { INSPECTION_RESPONSE_SIZE_MAX } from "./limits.ts";
import { InspectionError, type KeyHead, keyHead, type Reader } from "./reader.ts";
import { includes } from "../../base/key_spans.ts";

/** One revision of a key. */
export interface KeyChange {
  readonly isDelete: boolean;
  /** For a deletion, only `key` and `modRevision` are set. */
  readonly head: KeyHead;
  readonly value: Uint8Array;
}

export interface KeyChanges {
  readonly changes: readonly KeyChange[];
  readonly compactRevision: number;
  readonly more: boolean;
}

/** The changes of a key before a revision (0: all), the newest first. */
export function* changesOf(reader: Reader, key: Uint8Array, beforeRevision: number, limit: number): Steps<KeyChanges> {
  if (!includes(reader.spans(), key)) throw new InspectionError("permission_denied");
  const { store } = reader;
  const compactRevision = Math.max(store.compactRevision, 0);
  const rows: number[] = [];
  const newest = beforeRevision > 0 ? Math.min(beforeRevision - 1, store.revision) : store.revision;
  let row = store.newestRow(key, newest);
  for (let size = 0; row !== 0 && rows.length < limit && size <= INSPECTION_RESPONSE_SIZE_MAX;) {
    rows.push(row);
    size += key.length + reader.headOf(row).valueSize;
    row = store.previousKeptRow(row);
  }
  // Collect these fields first, since the rows may be compacted while their values are read.
  const facts = rows.map((row) => ({ isDelete: store.isTombstone(row), modRevision: store.rowMain(row) }));
  const changes = (yield* reader.records(rows)).map((record, i): KeyChange => {
    const { isDelete, modRevision } = facts[i];
    return { isDelete, head: { ...keyHead(record), modRevision }, value: record.value() };
  });
  return { changes, compactRevision, more: row !== 0 };
}
