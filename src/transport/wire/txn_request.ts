/** Transactions, decoded in steps and without recursion. Generated code reads their comparisons and operations. */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import { WireError, WireReader } from "../../base/varint.ts";
import type { Handles } from "../../base/handles.ts";
import {
  newCompare,
  newDeleteRangeRequest,
  newPutRequest,
  newRangeRequest,
  readCompare,
  readDeleteRangeRequest,
  readPutRequest,
  readRangeRequest,
} from "../../gen/codecs/etcdserverpb.ts";
import {
  type Compare,
  type DeleteRangeRequest,
  type PutRequest,
  type RangeRequest,
  RequestOpTag,
  TxnRequestTag,
} from "../../gen/fields/etcdserverpb.ts";

/**
 * The deepest nesting of transactions that is decoded, well within the stack of every runtime. Deeper ones get the
 * error "too many operations", which `--max-txn-ops` normally causes at a far smaller depth.
 */
export const TXN_DEPTH_MAX = 1000;
/** Deeper nesting counts as malformed input: Go's parser counts two messages per level, and stops at 10,000. */
export const TXN_DEPTH_VALID_MAX = 4999;

export type RequestOp =
  | { readonly kind: "range"; readonly range: RangeRequest }
  | { readonly kind: "put"; readonly put: PutRequest }
  | { readonly kind: "delete"; readonly delete: DeleteRangeRequest }
  | { readonly kind: "txn"; readonly txn: TxnRequest }
  | { readonly kind: "none" };

export interface TxnRequest {
  compare: Compare[];
  success: RequestOp[];
  failure: RequestOp[];
}

/** Thrown when transactions are nested deeper than TXN_DEPTH_MAX. */
export class DepthError extends WireError {
  constructor() {
    super("transactions nested too deeply");
    this.name = "DepthError";
  }
}

/** Whether `range_end` is present but empty. In a WAL entry, etcd 3.5 and 3.6 read that as "all keys from `key` on". */
export function hasEmptyEnd({ rangeEnd }: { readonly rangeEnd: Uint8Array }): boolean {
  return rangeEnd.length === 0 && rangeEnd !== EMPTY_BYTES;
}

/** Whether `hasEmptyEnd` is true for any comparison or operation of a transaction. */
export function txnHasEmptyEnd({ compare, success, failure }: TxnRequest): boolean {
  return compare.some(hasEmptyEnd) || success.some(operationHasEmptyEnd) || failure.some(operationHasEmptyEnd);
}

function operationHasEmptyEnd(operation: RequestOp): boolean {
  if (operation.kind === "txn") return txnHasEmptyEnd(operation.txn);
  return operation.kind === "range"
    ? hasEmptyEnd(operation.range)
    : operation.kind === "delete" && hasEmptyEnd(operation.delete);
}

/** Counts the levels of nested transactions without recursion, and yields after every JOB_STEP_BUDGET fields. */
export function* countDepth(bytes: Uint8Array): Generator<undefined, number, undefined> {
  let depthMax = 0;
  const open = [new WireReader(bytes)];
  for (let count = 1; open.length > 0; count++) {
    if (count % JOB_STEP_BUDGET === 0) yield;
    const reader = open[open.length - 1];
    const tag = reader.nextTag();
    // Transactions and operations alternate on the stack, with transactions at the even indexes.
    const isTxn = open.length % 2 === 1;
    if (tag === 0) open.pop();
    else if (isTxn ? tag === TxnRequestTag.success || tag === TxnRequestTag.failure : tag === RequestOpTag.requestTxn) {
      open.push(reader.message());
      depthMax = Math.max(depthMax, open.length >> 1);
    } else reader.skip(tag);
  }
  return depthMax;
}

export function decodeTxnRequest(bytes: Uint8Array): TxnRequest {
  const decoder = new TxnDecoder(bytes);
  decoder.step(Infinity);
  return decoder.request;
}

true satisfies Handles<typeof TxnRequestTag, "compare" | "success" | "failure">;
true satisfies Handles<typeof RequestOpTag, "requestRange" | "requestPut" | "requestDeleteRange" | "requestTxn">;

/** A transaction whose operations are still to be read. */
interface UnreadTxn {
  readonly reader: WireReader;
  readonly request: TxnRequest;
  readonly depth: number;
}

/** Decodes a transaction in steps. Nested transactions are decoded after their parents (breadth first). */
export class TxnDecoder {
  /** The result, which is complete once `step` has returned true. */
  readonly request = newTxnRequest();
  readonly #unread: UnreadTxn[];
  #position = 0;

  constructor(bytes: Uint8Array) {
    this.#unread = [{ reader: new WireReader(bytes), request: this.request, depth: 0 }];
  }

  /** Decodes up to `countMax` fields, and returns true when it is done. Throws a WireError for a malformed request. */
  step(countMax: number): boolean {
    for (let count = 0; this.#position < this.#unread.length; this.#position++) {
      const { reader, request, depth } = this.#unread[this.#position];
      const { end } = reader;
      for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
        if (tag === TxnRequestTag.compare) request.compare.push(readCompare(enter(reader), newCompare()));
        else if (tag === TxnRequestTag.success) request.success.push(this.#readOperation(reader, depth));
        else if (tag === TxnRequestTag.failure) request.failure.push(this.#readOperation(reader, depth));
        else reader.skip(tag);
        reader.end = end;
        if (++count === countMax) return false;
      }
    }
    return true;
  }

  #readOperation(reader: WireReader, depth: number): RequestOp {
    const { end } = enter(reader);
    let op: RequestOp = NO_OP;
    for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
      switch (tag) {
        case RequestOpTag.requestRange: {
          const range = op.kind === "range" ? op.range : newRangeRequest();
          readRangeRequest(enter(reader), range);
          op = { kind: "range", range };
          break;
        }
        case RequestOpTag.requestPut: {
          const put = op.kind === "put" ? op.put : newPutRequest();
          readPutRequest(enter(reader), put);
          op = { kind: "put", put };
          break;
        }
        case RequestOpTag.requestDeleteRange: {
          const deletion = op.kind === "delete" ? op.delete : newDeleteRangeRequest();
          readDeleteRangeRequest(enter(reader), deletion);
          op = { kind: "delete", delete: deletion };
          break;
        }
        case RequestOpTag.requestTxn: {
          if (depth === TXN_DEPTH_MAX) throw new DepthError();
          const txn = op.kind === "txn" ? op.txn : newTxnRequest();
          this.#unread.push({ reader: reader.message(), request: txn, depth: depth + 1 });
          op = { kind: "txn", txn };
          break;
        }
        default:
          reader.skip(tag);
      }
      reader.end = end;
    }
    return op;
  }
}

/** Limits `reader` to the nested message at its position, which saves a new reader. The caller restores `end`. */
function enter(reader: WireReader): WireReader {
  reader.end = reader.length() + reader.position;
  return reader;
}

function newTxnRequest(): TxnRequest {
  return { compare: [], success: [], failure: [] };
}

const NO_OP: RequestOp = { kind: "none" };
