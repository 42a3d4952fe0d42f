/** Computes the quota and memory that a put, a delete or a transaction needs before the member accepts it. */
import { type DescMessage, toBinary } from "@bufbuild/protobuf";
import { runThrough, type Steps } from "../../base/steps.ts";
import { DeleteRangeRequestSchema, TxnRequestSchema } from "../../gen/etcdserverpb/kv_pb.ts";
import type { TxnPlan } from "../../member/mod.ts";
import {
  decodeTxn,
  isReadOnly,
  objectionToDeleteRange,
  objectionToPut,
  objectionToTxn,
  operationCount,
  putCost,
  TXN_STEP_OPERATIONS,
  TXN_TURN_SIZE_MAX,
  txnCost,
} from "../../state/apply/mod.ts";
import {
  countDepth,
  decodeDeleteRangeRequest,
  decodePutRequest,
  decodeTxnRequest,
  type DeleteRangeRequest,
  DepthError,
  hasEmptyEnd,
  type PutRequest,
  RaftOperation,
  TXN_DEPTH_VALID_MAX,
  TxnDecoder,
  txnHasEmptyEnd,
  type TxnRequest,
} from "../../transport/wire/mod.ts";
import { ApiError } from "../errors.ts";
import type { HostOptions } from "../host.ts";
import { decode, decoderOf, decodingError } from "../request.ts";
import { checkSurplusFields, UNCHECKED_SIZE_MAX } from "../surplus_fields.ts";
import type { Demand, Write, WriteContext } from "../writes/mod.ts";
import { apiErrorOf } from "./validation.ts";

/** The memory of one decoded comparison or operation of a read-only transaction. A client can send one in ten bytes. */
export const TXN_OPERATION_COST = 1536;

export const PUT: Write<PutRequest> = {
  decode: decodePutRequest,
  admitTenants: (request, { facade, call, caller }) => facade.namespaces.admitPut(caller, call, request),
  assess: (request, { facade, caller, bytes }) => ({
    operation: RaftOperation.PUT,
    bytes,
    operationCount: 1,
    cost: putCost(request),
    resultSize: request.prevKv ? facade.resultSizes.ofRecords(caller, request.key) : undefined,
    subject: request,
    objection: apiErrorOf(objectionToPut(request)),
  }),
};

export const DELETE_RANGE: Write<DeleteRangeRequest> = {
  decode: decodeDeleteRangeRequest,
  admitTenants: (request, { facade, call, caller }) => facade.namespaces.admitDelete(caller, call, request),
  assess(request, { facade, caller, bytes }) {
    const objection = apiErrorOf(objectionToDeleteRange(request));
    if (objection !== undefined) throw objection;
    return {
      operation: RaftOperation.DELETE_RANGE,
      bytes: hasEmptyEnd(request) ? withoutEmptyFields(DeleteRangeRequestSchema, bytes) : bytes,
      operationCount: 1,
      cost: 0,
      resultSize: request.prevKv ? facade.resultSizes.ofRecords(caller, request.key, request.rangeEnd) : 0,
      subject: request,
    };
  },
};

/**
 * The part of a transaction that is decoded before yielding to other work. It is nearly always the whole transaction.
 */
export interface TxnBeginning {
  readonly txn: TxnRequest;
  readonly isWhole: boolean;
}

interface TxnContext extends WriteContext {
  readonly limits: Pick<HostOptions, "txnOperationsMax">;
}

export const TXN: Write<TxnBeginning, TxnPlan | undefined, TxnContext> = {
  decode(bytes) {
    const decoder = new TxnDecoder(bytes);
    return { isWhole: decoder.step(TXN_STEP_OPERATIONS), txn: decoder.request };
  },
  admitTenants: (plan, { facade, call, caller }) => plan && facade.namespaces.admitTxn(caller, call, plan),
  assess({ txn, isWhole }, context) {
    if (isWhole && !isReadOnly(txn)) return runThrough(assessTxn(txn, context));
    // Copy the request, because the transport may reuse its buffer while a read-only transaction waits for the leader,
    // or while a long transaction waits for the scheduler.
    const own = { ...context, bytes: context.bytes.slice() };
    if (isWhole) return runThrough(assessTxn(decodeTxnRequest(own.bytes), own));
    return own.bytes.length <= TXN_TURN_SIZE_MAX ? runThrough(assessLongTxn(own)) : assessLongTxn(own);
  },
};

function* assessLongTxn(context: TxnContext): Steps<Demand<TxnPlan | undefined>> {
  let txn: TxnRequest;
  try {
    if (context.bytes.length > UNCHECKED_SIZE_MAX) {
      yield* checkSurplusFields(TxnRequestSchema, context.bytes, "in steps");
    }
    txn = yield* decodeTxn(context.bytes);
  } catch (error) {
    // Our decoder stops at TXN_DEPTH_MAX levels of nesting. etcd decodes up to TXN_DEPTH_VALID_MAX levels, and then
    // reports "too many operations". Return that error for those depths, and a decoding error for deeper ones.
    const isValid = error instanceof DepthError && (yield* countDepth(context.bytes)) <= TXN_DEPTH_VALID_MAX;
    throw isValid ? ApiError.TOO_MANY_OPERATIONS : decodingError(error);
  }
  return yield* assessTxn(txn, context);
}

function* assessTxn(
  txn: TxnRequest,
  { facade, call, caller, bytes, limits }: TxnContext,
): Steps<Demand<TxnPlan | undefined>> {
  const { namespaces } = facade;
  const objection = apiErrorOf(yield* objectionToTxn(txn, limits.txnOperationsMax));
  const isValid = objection === undefined;
  if (isValid) facade.compactionDenials.noteTxn(caller, txn);
  const cost = txnCost(txn);
  const count = operationCount(txn);
  const isRead = isReadOnly(txn);
  const resultSize = !isValid ? 0 : isRead ? TXN_OPERATION_COST * count : yield* facade.resultSizes.ofTxn(caller, txn);
  const plan = namespaces.mustPlan(cost > 0) ? yield* namespaces.planTxn(caller, txn, cost > 0) : undefined;
  return {
    operation: RaftOperation.TXN,
    bytes: isValid && !isRead && txnHasEmptyEnd(txn) ? withoutEmptyFields(TxnRequestSchema, bytes) : bytes,
    operationCount: count,
    cost,
    resultSize,
    subject: plan,
    objection,
    skipsSpaceWait: !isValid,
    isMaintenance: cost > 0 && namespaces.permissions.isMaintenance(caller, call),
    readOnlyTxn: isRead ? txn : undefined,
  };
}

/**
 * Encodes a request again without its empty fields, as etcd does for a WAL entry. In an entry, etcd 3.5 and 3.6 would
 * read an empty `range_end` as "all keys from `key` on".
 */
function withoutEmptyFields(schema: DescMessage, bytes: Uint8Array): Uint8Array {
  return toBinary(schema, decode(decoderOf(schema), bytes));
}
