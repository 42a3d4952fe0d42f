/**
 * Estimates of the memory that the result of a request will hold. An entry cannot wait for memory while it is applied,
 * so a write waits for this much before it is proposed.
 *
 * Only keys that the caller may read count. Otherwise a wait or a refusal for memory would tell it which other keys
 * exist.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import type { Steps } from "../../base/steps.ts";
import { RESPONSE_COPY_SIZE_MAX, TXN_STEP_OPERATIONS } from "../../state/apply/mod.ts";
import type { Keyspace } from "../../state/keyspace/mod.ts";
import { NO_ROW, RECORD_FULL } from "../../state/mvcc/mod.ts";
import { newRangeRequest, type RangeRequest, type RequestOp, type TxnRequest } from "../../transport/wire/mod.ts";
import type { Caller } from "../common/mod.ts";
import type { StateAccess } from "./state_access.ts";

/** A row takes 8 bytes in a list that doubles as it grows. */
const ROW_SIZE = 16;

export class ResultSizes {
  readonly #keyspace: Keyspace;
  readonly #access: StateAccess;
  #operationCount = 0;

  constructor(keyspace: Keyspace, access: StateAccess) {
    this.#access = access;
    this.#keyspace = keyspace;
  }

  /** Estimates the memory for the current records of a key or a range. */
  ofRecords(caller: Caller, key: Uint8Array, rangeEnd: Uint8Array = EMPTY_BYTES, rowsMax: number = Infinity): number {
    if (this.#access.restricts(caller) && this.#access.checkRead(caller, key, rangeEnd) !== undefined) return 0;
    const { store } = this.#keyspace;
    if (rangeEnd.length === 0) {
      const row = store.getRow(key, 0);
      return row === NO_ROW ? 0 : ROW_SIZE + store.recordSize(row, RECORD_FULL);
    }
    const job = store.openRange({ ...newRangeRequest(key, rangeEnd), countOnly: true });
    if (typeof job === "string") return 0;
    // One step gives the exact count, unless an entry is half applied. A partial count is good enough then.
    job.step(JOB_STEP_BUDGET);
    job.close();
    return job.count === 0 ? 0 : ROW_SIZE * Math.min(job.count, rowsMax) + RESPONSE_COPY_SIZE_MAX;
  }

  /** Estimates the memory for the larger branch of a transaction that fits one step. */
  ofShortTxn(caller: Caller, { success, failure }: TxnRequest): number {
    return Math.max(this.#ofBranch(caller, success), this.#ofBranch(caller, failure));
  }

  /** Like `ofShortTxn`, for a transaction of any length. */
  *ofTxn(caller: Caller, { success, failure }: TxnRequest): Steps<number> {
    let largest = 0;
    for (let branch = 0; branch < 2; branch++) {
      let size = 0;
      for (const operation of branch === 0 ? success : failure) {
        size += operation.kind === "txn"
          ? yield* this.ofTxn(caller, operation.txn)
          : this.#ofOperation(caller, operation);
        if (++this.#operationCount % TXN_STEP_OPERATIONS === 0) yield;
      }
      largest = Math.max(largest, size);
    }
    return largest;
  }

  #ofBranch(caller: Caller, operations: readonly RequestOp[]): number {
    let size = 0;
    for (let i = 0; i < operations.length; i++) size += this.#ofOperation(caller, operations[i]);
    return size;
  }

  #ofOperation(caller: Caller, operation: RequestOp): number {
    switch (operation.kind) {
      case "txn":
        return this.ofShortTxn(caller, operation.txn);
      case "range": {
        const { key, rangeEnd, countOnly } = operation.range;
        return countOnly ? 0 : this.ofRecords(caller, key, rangeEnd, rowsMaxOf(operation.range));
      }
      case "put":
        return operation.put.prevKv ? this.ofRecords(caller, operation.put.key) : 0;
      case "delete":
        return operation.delete.prevKv ? this.ofRecords(caller, operation.delete.key, operation.delete.rangeEnd) : 0;
      case "none":
        return 0;
    }
  }
}

/** Returns the most rows that a range collects. A sorted range collects all rows, whatever its limit. */
function rowsMaxOf({ limit, sortOrder }: RangeRequest): number {
  return limit > 0 && sortOrder === 0 ? limit + 1 : Infinity;
}
