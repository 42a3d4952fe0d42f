/**
 * Applies a database's scheduled compaction to a copy of its rows. A member leaves compacted rows in its file until the
 * next rewrite, and a copy must not keep what the operator has deleted and compacted.
 */

import { latin1 } from "../../base/bytes.ts";
import { MetaKey } from "../../member/mod.ts";
import type { BoltDatabase, BucketSource, RowCursor, RowVisitor } from "../../storage/bolt/mod.ts";
import { findKey, isTombstoneKey, mainRevision, readMetaRevision } from "./schema.ts";

/**
 * Returns the revision to which the database still has to be compacted: the later of its scheduled compaction and
 * `wanted`. Returns undefined if it is already compacted that far. Rejects with BoltError.
 */
export async function pendingCompaction(database: BoltDatabase, wanted = -1n): Promise<bigint | undefined> {
  const scheduled = await readMetaRevision(database, MetaKey.SCHEDULED_COMPACT_REVISION);
  const revision = wanted > scheduled ? wanted : scheduled;
  return revision > await readMetaRevision(database, MetaKey.FINISHED_COMPACT_REVISION) ? revision : undefined;
}

/**
 * Filters `rows`, the bucket `key`, as a compaction at `revision` would. It keeps all later rows, and each key's newest
 * row up to `revision` unless that is a tombstone from before `revision`. Only keys are held in memory, not values.
 */
export async function compactedRows(
  database: BoltDatabase,
  rows: BucketSource,
  revision: bigint,
): Promise<BucketSource> {
  const newest = new Map<string, number>();
  /** The positions of the rows that are kept because they cannot be parsed. */
  const kept: number[] = [];
  const place = { start: 0, end: 0 };
  let count = 0;
  let isPast = false;
  const visit: RowVisitor = (bytes, keyStart, keySize, valueStart, valueSize) => {
    const main = mainRevision(bytes, keyStart, keySize);
    isPast ||= main !== undefined && main > revision;
    if (isPast) return;
    const position = count++;
    // A row that cannot be parsed is kept.
    if (main === undefined || !findKey(bytes, valueStart, valueSize, place)) return void kept.push(position);
    const key = latin1(bytes.subarray(place.start, place.end));
    if (main < revision && isTombstoneKey(bytes, keyStart, keySize)) newest.delete(key);
    else newest.set(key, position);
  };
  const scan = (await database.bucket(rows.name))?.scan();
  while (scan !== undefined && !isPast && await scan.step(visit));
  const isDropped = new Uint8Array(count).fill(1);
  for (const positions of [kept, newest.values()]) for (const position of positions) isDropped[position] = 0;
  return { name: rows.name, open: () => without(rows.open(), isDropped) };
}

function without(rows: RowCursor, isDropped: Uint8Array): RowCursor {
  let position = 0;
  return {
    next() {
      while (rows.next()) if (position >= isDropped.length || isDropped[position++] === 0) return true;
      return false;
    },
    get keySize() {
      return rows.keySize;
    },
    get valueSize() {
      return rows.valueSize;
    },
    copyKey: (target, offset) => rows.copyKey(target, offset),
    copyValue: (target, offset, start, end) => rows.copyValue(target, offset, start, end),
  };
}
