/**
 * An event as it stands in a WatchResponse (frozen: on the wire). A put is the stored record behind a few bytes:
 *
 *     0x5a varint(size) [0x08 0x01: DELETE]  0x12 varint(size) KeyValue  [0x1a varint(size) previous KeyValue]
 */

import { varintSize, writeVarint } from "../../base/varint.ts";
import type { Handles } from "../../base/handles.ts";
import { WatchResponseTag } from "../../gen/fields/etcdserverpb.ts";
import { EventTag, EventType } from "../../gen/fields/mvccpb.ts";
import { NO_ROW, RECORD_EVENT, RECORD_FULL } from "../mvcc/mod.ts";
import type { Copier, WatchedStore } from "./watched_store.ts";

true satisfies Handles<typeof EventTag, "type" | "kv" | "prevKv">;

/** Bytes that `writeEvent` writes. `previous` is the row of prev_kv, or NO_ROW. */
export function eventSize(history: WatchedStore, row: number, previous: number): number {
  const size = contentSize(history, row, previous);
  return 1 + varintSize(size) + size;
}

/** Writes an event with its field's tag, and returns the offset after it. */
export function writeEvent(
  history: WatchedStore,
  row: number,
  previous: number,
  target: Uint8Array,
  offset: number,
  copier: Copier,
): number {
  const at = copier.copyRecord(row, RECORD_EVENT, target, writeHead(history, row, previous, target, offset));
  if (previous === NO_ROW) return at;
  const end = copier.copyRecord(previous, RECORD_FULL, target, at);
  target[at] = EventTag.prevKv;
  return end;
}

/** Bytes of a message that are copied on demand. `copy` writes [start, end) of them at `offset`. */
export interface Span {
  readonly size: number;
  copy(start: number, end: number, target: Uint8Array, offset: number): void;
}

function spanOf(bytes: Uint8Array): Span {
  return { size: bytes.length, copy: (start, end, target, offset) => target.set(bytes.subarray(start, end), offset) };
}

/**
 * Returns an encoded event as a list of spans, which copy their bytes from the store on demand. An event that is sent
 * in several parts thus needs no copy of its whole values.
 */
export function eventSpans(history: WatchedStore, row: number, previous: number): Span[] {
  const recordSpan = (of: number, skipped: number): Span => ({
    size: history.recordSize(of, RECORD_FULL) - skipped,
    copy: (start, end, target, offset) => history.copyRecordPart(of, skipped + start, skipped + end, target, offset),
  });
  // A DELETE event differs from the stored tombstone, so it is encoded into `head` at once. It has no value to copy.
  const isDeletion = history.isTombstone(row);
  const records = isDeletion ? [] : [recordSpan(row, 0)];
  if (previous !== NO_ROW) records.push(spanOf(Uint8Array.of(EventTag.prevKv)), recordSpan(previous, 1));
  const head = new Uint8Array(records.reduce((left, { size }) => left - size, eventSize(history, row, previous)));
  const at = writeHead(history, row, previous, head, 0);
  if (isDeletion) history.copyRecord(row, RECORD_EVENT, head, at);
  return [spanOf(head), ...records];
}

function writeHead(history: WatchedStore, row: number, previous: number, target: Uint8Array, offset: number): number {
  target[offset] = WatchResponseTag.events;
  const at = writeVarint(target, offset + 1, contentSize(history, row, previous));
  if (!history.isTombstone(row)) return at;
  target[at] = EventTag.type;
  target[at + 1] = EventType.DELETE;
  return at + 2;
}

function contentSize(history: WatchedStore, row: number, previous: number): number {
  let size = history.recordSize(row, RECORD_EVENT);
  if (history.isTombstone(row)) size += 2;
  if (previous !== NO_ROW) size += history.recordSize(previous, RECORD_FULL);
  return size;
}
