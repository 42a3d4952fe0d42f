/**
 * Loads from disk the values on which a log entry's effect depends: those that it compares, and those that a put with
 * `ignoreValue` keeps. Applying waits only for these. Values for a response or an event are read afterwards
 * (mvcc/values/deferred_copy).
 */
import type { Steps } from "../../base/steps.ts";
import { WireError } from "../../base/varint.ts";
import { type Store, ValueWindow } from "../mvcc/mod.ts";
import { CompareTarget, RaftOperation, TxnDecoder, type TxnRequest } from "../../transport/wire/mod.ts";
import { type DecodedCarrier, keepShortWrite, keptWrite } from "./decoded_write.ts";
import { TXN_STEP_OPERATIONS } from "./limits.ts";
import { type EntryRequest, readEntry } from "./request.ts";

/** The number of keys of a compared range whose values are prefetched. The rest are read when the entry is applied. */
const EXPECTED_RANGE_ROWS = 16;

/** Calls `use` once the row's value is in memory. If it cannot be read, returns the error instead. */
export function* withValue<T>(store: Store, row: number, use: () => T): Steps<T | Error> {
  const window = new ValueWindow(store, "point");
  try {
    window.load([row]);
    if (window.wait !== undefined) yield window.wait;
    return window.error ?? use();
  } finally {
    window.close();
  }
}

/**
 * Returns the MVCC records (rows) whose values a normal log entry would need if it were applied now, in any of its
 * branches. It is only a hint: earlier entries may replace the rows, and a very long transaction is not looked at.
 */
export function expectedRows(store: Store, entry: DecodedCarrier): number[] {
  const rows: number[] = [];
  try {
    const request = keptWrite(entry)?.request ?? decodeWrite(entry);
    if (request?.kind === "txn") addRowsOf(store, request.txn, rows);
    else if (request?.kind === "put" && request.put.ignoreValue) rows.push(store.getRow(request.put.key, 0));
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
  }
  return rows.length === 0 ? rows : rows.filter((row) => !store.isInMemory(row));
}

/** Decodes a write of keys that one step can decode. Throws WireError. */
function decodeWrite(entry: DecodedCarrier): EntryRequest | undefined {
  const envelope = readEntry(entry.data);
  const write = keepShortWrite(entry, envelope);
  if (write !== undefined || envelope.operation !== RaftOperation.TXN) return write;
  const decoder = new TxnDecoder(envelope.body);
  return decoder.step(TXN_STEP_OPERATIONS) ? { kind: "txn", txn: decoder.request } : undefined;
}

function addRowsOf(store: Store, { compare, success, failure }: TxnRequest, rows: number[]): void {
  for (const { target, key, rangeEnd } of compare) {
    if (target !== CompareTarget.VALUE) continue;
    if (rangeEnd.length === 0) rows.push(store.getRow(key, 0));
    else rows.push(...store.liveRows(key, rangeEnd, EXPECTED_RANGE_ROWS, 2 * EXPECTED_RANGE_ROWS));
  }
  for (const branch of [success, failure]) {
    for (const operation of branch) {
      if (operation.kind === "txn") addRowsOf(store, operation.txn, rows);
      else if (operation.kind === "put" && operation.put.ignoreValue) rows.push(store.getRow(operation.put.key, 0));
    }
  }
}
