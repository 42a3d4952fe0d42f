/** Estimates what requests cost before they are executed: bytes of the quota, as etcd does, and time. */
import type { PutRequest, RequestOp, TxnRequest } from "../../transport/wire/mod.ts";

/** Bytes that a put is charged in addition to its key and value. */
const KEY_VALUE_OVERHEAD = 256;

/**
 * The estimated time to apply a request: about 2 microseconds per operation and 0.5 per KiB. Both constants are powers
 * of two, so that sums of estimates are exact.
 */
const APPLY_MS_PER_OPERATION = 2 ** -9;
const APPLY_MS_PER_BYTE = 2 ** -21;

export function estimateApplyMs(operationCount: number, size: number): number {
  return operationCount * APPLY_MS_PER_OPERATION + size * APPLY_MS_PER_BYTE;
}

/** Counts the comparisons and operations of both branches, including nested ones. */
export function operationCount({ compare, success, failure }: TxnRequest): number {
  return compare.length + branchCount(success) + branchCount(failure);
}

function branchCount(operations: readonly RequestOp[]): number {
  let count = operations.length;
  for (const operation of operations) if (operation.kind === "txn") count += operationCount(operation.txn);
  return count;
}

export function putCost(request: PutRequest): number {
  return KEY_VALUE_OVERHEAD + request.key.length + request.value.length;
}

/** Returns the cost of the more expensive branch, since either may be chosen. It is 0 if there are no puts. */
export function txnCost(request: TxnRequest): number {
  return Math.max(operationsCost(request.success), operationsCost(request.failure));
}

function operationsCost(operations: readonly RequestOp[]): number {
  let cost = 0;
  for (let i = 0; i < operations.length; i++) {
    const operation = operations[i];
    if (operation.kind === "put") cost += putCost(operation.put);
    else if (operation.kind === "txn") cost += txnCost(operation.txn);
  }
  return cost;
}
