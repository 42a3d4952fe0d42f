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
  validateTxn,
} from "../../state/apply/mod.ts";
import type { RpcError } from "../../transport/rpc/call/mod.ts";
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
import { lazyKeysOfTxn } from "../audited_keys.ts";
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
    skipsSpaceWait: false,
    isMaintenance: false,
    readOnlyTxn: undefined,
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
      objection: undefined,
      skipsSpaceWait: false,
      isMaintenance: false,
      readOnlyTxn: undefined,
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
    if (isWhole && !isReadOnly(txn)) return assessShortTxn(txn, false, context);
    // Copy the request, because the transport may reuse its buffer while a read-only transaction waits for the leader,
    // or while a long transaction waits for the scheduler.
    const own = { ...context, bytes: context.bytes.slice() };
    if (isWhole) return assessShortTxn(decodeTxnRequest(own.bytes), true, own);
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
  const demand = yield* assessTxnInSteps(txn, context);
  if (demand.objection === undefined) context.call.noteKeys?.(lazyKeysOfTxn(txn));
  return demand;
}

/** Assesses a transaction that fits one step. It does the same as `assessTxnInSteps`, with fewer generators. */
function assessShortTxn(txn: TxnRequest, isRead: boolean, context: TxnContext): Demand<TxnPlan | undefined> {
  const { facade: { namespaces, resultSizes }, caller, limits } = context;
  const validation = validateTxn(txn, limits.txnOperationsMax);
  const objection = apiErrorOf(typeof validation === "object" ? runThrough(validation) : validation);
  const recordsSize = objection !== undefined || isRead ? 0 : resultSizes.ofShortTxn(caller, txn);
  const plan = namespaces.mustPlan(txn) ? runThrough(namespaces.planTxn(caller, txn)) : undefined;
  return demandOf(txn, isRead, context, objection, recordsSize, plan);
}

function* assessTxnInSteps(txn: TxnRequest, context: TxnContext): Steps<Demand<TxnPlan | undefined>> {
  const { facade: { namespaces, resultSizes }, caller, limits } = context;
  const isRead = isReadOnly(txn);
  const objection = apiErrorOf(yield* objectionToTxn(txn, limits.txnOperationsMax));
  const recordsSize = objection !== undefined || isRead ? 0 : yield* resultSizes.ofTxn(caller, txn);
  const plan = namespaces.mustPlan(txn) ? yield* namespaces.planTxn(caller, txn) : undefined;
  return demandOf(txn, isRead, context, objection, recordsSize, plan);
}

/** `recordsSize` is the memory for the records in the result of a valid transaction that writes. */
function demandOf(
  txn: TxnRequest,
  isRead: boolean,
  { facade, call, caller, bytes }: TxnContext,
  objection: RpcError | undefined,
  recordsSize: number,
  plan: TxnPlan | undefined,
): Demand<TxnPlan | undefined> {
  const isValid = objection === undefined;
  if (isValid) facade.compactionDenials.noteTxn(caller, txn);
  const cost = txnCost(txn);
  const count = operationCount(txn);
  return {
    operation: RaftOperation.TXN,
    bytes: isValid && !isRead && txnHasEmptyEnd(txn) ? withoutEmptyFields(TxnRequestSchema, bytes) : bytes,
    operationCount: count,
    cost,
    resultSize: isValid && isRead ? TXN_OPERATION_COST * count : recordsSize,
    subject: plan,
    objection,
    skipsSpaceWait: !isValid,
    isMaintenance: cost > 0 && facade.namespaces.permissions.isMaintenance(caller, call),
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
