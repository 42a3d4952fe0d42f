import { equalBytes, startsWith } from "../../base/bytes.ts";
import { COMPACTOR_KEY, RESERVED_PREFIX } from "../../base/reserved_keys.ts";
import { WireError } from "../../base/varint.ts";
import { type Entry, EntryType } from "../../cluster/raft/mod.ts";
import { readEntry, txnCost } from "../../state/apply/mod.ts";
import type { Store } from "../../state/mvcc/mod.ts";
import { decodeTxnRequest, RaftOperation, type RequestOp } from "../../transport/wire/mod.ts";

/**
 * The kind of data that a proposal adds. "way_back" is a write that helps to regain space: it puts only the compactor's
 * key, or the definition of a namespace that limits a tenant.
 */
export type Growth = "none" | "lease" | "way_back" | "values";

export function growthOf(operation: number, body: Uint8Array): Growth {
  if (operation === RaftOperation.PUT) return "values";
  if (operation !== RaftOperation.TXN) return operation === RaftOperation.LEASE_GRANT ? "lease" : "none";
  try {
    const txn = decodeTxnRequest(body);
    if (txnCost(txn) === 0) return "none";
    return txn.success.every(isOnWayBack) && txn.failure.every(isOnWayBack) ? "way_back" : "values";
  } catch (error) {
    if (error instanceof WireError) return "none";
    throw error;
  }
}

export function growthOfEntry({ type, data }: Entry): Growth {
  if (type !== EntryType.NORMAL || data.length === 0) return "none";
  const { operation, body } = readEntry(data);
  return growthOf(operation, body);
}

/** Whether the write at `revision` deleted a key. `revision` must not be below the compact revision. */
export function hasTombstones(store: Store, revision: number): boolean {
  const endRow = store.rowAtOrAfter(revision + 1);
  for (let row = store.rowAtOrAfter(revision); row < endRow; row = store.nextRow(row)) {
    if (store.isTombstone(row)) return true;
  }
  return false;
}

function isOnWayBack(operation: RequestOp): boolean {
  if (operation.kind !== "put") return operation.kind !== "txn";
  return equalBytes(operation.put.key, COMPACTOR_KEY) || startsWith(operation.put.key, RESERVED_PREFIX);
}
