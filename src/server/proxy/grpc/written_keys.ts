/**
 * The keys that a write may change. The cache drops the ranges that overlap them, and key leasing waits for their
 * owners.
 */

import { EMPTY_BYTES } from "../../../base/bytes.ts";
import type { RequestOp } from "../../../transport/wire/mod.ts";

/** A key or a key range, with the same meaning as in a RangeRequest. */
export interface WrittenKeys {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

/** Returns the keys and ranges that an operation may write, including both branches of a transaction. */
export function writtenBy(operation: RequestOp): WrittenKeys[] {
  switch (operation.kind) {
    case "put":
      return [{ key: operation.put.key, rangeEnd: EMPTY_BYTES }];
    case "delete":
      return [operation.delete];
    case "txn":
      return [...operation.txn.success, ...operation.txn.failure].flatMap(writtenBy);
    case "range":
    case "none":
      return [];
  }
}
