import { successor } from "../../base/bytes.ts";
import { PAGE_METADATA, PAGE_SIZE_MAX } from "../../base/range_request.ts";
import {
  countDepth,
  decodeCompactionRequest,
  decodeDeleteRangeRequest,
  decodePutRequest,
  decodeRangeRequest,
  decodeTxnRequest,
  DepthError,
  hasEmptyEnd,
  type Part,
  Parts,
  RaftOperation,
  type RangeRequest,
  SortTarget,
  TXN_DEPTH_VALID_MAX,
  TxnDecoder,
  type TxnRequest,
} from "../../transport/wire/mod.ts";
import { runThrough, type Steps } from "../../base/steps.ts";
import {
  decodeTxn,
  type FoundRange,
  isReadOnly,
  operationCount,
  type Outcome,
  putCost,
  rangeBody,
  TXN_STEP_OPERATIONS,
  TXN_TURN_SIZE_MAX,
  txnCost,
} from "../../state/apply/mod.ts";
import { DeleteRangeRequestSchema, TxnRequestSchema } from "../../gen/etcdserverpb/kv_pb.ts";
import { Reservation, Use } from "../../transport/admission/mod.ts";
import { WIRE_BYTES, WireWriter } from "../../base/varint.ts";
import {
  RESPONSE_DROPPED,
  RESULT_TOO_LARGE,
  retryWithRoom,
  type StreamCall,
  type UnaryCall,
} from "../../transport/rpc/call/mod.ts";
import { type AdmittedWrite, type Caller, NamespaceRefusal, type StateFacade } from "../../member/mod.ts";
import { ApiError, fromApply, fromMember, fromRead } from "../errors.ts";
import { replyWithHeader, replyWithSmallRange, sizeOf } from "../header.ts";
import { LongRequests } from "./long_requests.ts";
import { fromRefusal } from "./namespaces.ts";
import { decode, decodeStreamed, fail, reencoded, unaryFault } from "../request.ts";
import type { Access, ServiceMethod } from "../service.ts";
import { checkDeleteRange, checkPut, checkRange, checkRangeStream, checkTxn } from "./validation.ts";

export interface KvOptions {
  /** `--max-txn-ops` */
  readonly txnOperationsMax: number;
  /** `--max-request-bytes`: a chunk of RangeStream aims at this size. */
  readonly requestSizeMax: number;
}

/** Bytes that a comparison or an operation of a read-only transaction takes until its response. A client sends it in ten. */
export const TXN_OPERATION_COST = 1536;

const SERVICE = "/etcdserverpb.KV/";

/** `granted`: the call has waited for space for its result, and starts again. */
type UnaryHandler = (
  facade: StateFacade,
  caller: Caller,
  call: UnaryCall,
  request: Uint8Array,
  granted?: Reservation,
) => void | Promise<void>;

export function kvService(facade: StateFacade, options: KvOptions): ServiceMethod[] {
  const longTxns = new LongRequests(facade);
  const unary = (name: string, handle: UnaryHandler, access: Access = "request"): ServiceMethod => ({
    kind: "unary",
    path: `${SERVICE}${name}`,
    access,
    handle: (call, request, caller) => handle(facade, caller, call, request),
  });
  const txnHandler = (isAdmitted: boolean): UnaryHandler => (facade, caller, call, request, granted) => {
    const isCopy = isLong(request);
    const steps = txn(
      { facade, caller, call, options, txnHandler, isAdmitted, granted },
      isCopy ? request.slice() : request,
      isCopy,
    );
    return isCopy ? longTxns.run(call, steps) : runThrough(steps);
  };
  return [
    unary("Range", range),
    unary("Put", put),
    unary("DeleteRange", deleteRange),
    unary("Txn", txnHandler(false)),
    unary("Compact", compact, "admin"),
    {
      kind: "server_streaming",
      path: `${SERVICE}RangeStream`,
      access: "request",
      handle: (call, request, caller) => rangeStream(facade, caller, options, call, request),
    },
  ];
}

function range(facade: StateFacade, caller: Caller, call: UnaryCall, bytes: Uint8Array): void {
  const request = decode(decodeRangeRequest, bytes);
  const objection = checkRange(request);
  if (objection !== undefined) return fail(call, objection);
  const refusal = facade.namespaces.admitRead(caller, call, request.key, request.rangeEnd);
  if (refusal !== undefined) return fail(call, fromRefusal(refusal));
  if (request.limit > 1 && call.metadata.get(PAGE_METADATA) === "true") request.sizeMax = PAGE_SIZE_MAX;
  facade.range(caller, call, request, (found, held, error) => {
    if (found === undefined) fail(call, fromRead(error!));
    else if (held === undefined) replyWithSmallRange(call, facade, found);
    else replyWithHeader(call, facade, found.headerRevision, rangeBody(found as FoundRange), held);
  });
}

/**
 * Starts a call again once there is more space than `refused` found. Meanwhile it holds only the bytes of its request, which
 * its transport counts.
 */
function retry(
  facade: StateFacade,
  caller: Caller,
  call: UnaryCall,
  request: Uint8Array,
  refused: Reservation,
  handle: UnaryHandler,
): void {
  const kept = request.slice();
  const start = (granted: Reservation): void => void handle(facade, caller, call, kept, granted);
  if (!retryWithRoom(call, refused, facade, start)) fail(call, RESULT_TOO_LARGE);
}

function put(facade: StateFacade, caller: Caller, call: UnaryCall, bytes: Uint8Array, granted?: Reservation): void {
  const request = decode(decodePutRequest, bytes);
  if (waitsForSpace(facade, caller, call, bytes, putCost(request), put)) return granted?.end();
  const held = request.prevKv ? granted ?? new Reservation(call.budget, Use.RESULT) : undefined;
  if (held?.tryExpect(facade.resultSizes.ofRecords(request.key)) === false) {
    return retry(facade, caller, call, bytes, held, put);
  }
  // Before the cluster's quota: a tenant that is over its own must not raise the alarm that stops all others.
  const admitted = facade.namespaces.admitPut(caller, call, request);
  if (!mayProceed(facade, caller, call, admitted, putCost(request), checkPut(request))) return held?.end();
  if (held === undefined) propose(facade, caller, call, RaftOperation.PUT, bytes, admitted);
  else proposeForRecords(facade, caller, call, RaftOperation.PUT, bytes, 1, held, admitted);
}

function deleteRange(
  facade: StateFacade,
  caller: Caller,
  call: UnaryCall,
  bytes: Uint8Array,
  held: Reservation = new Reservation(call.budget, Use.RESULT),
): void {
  const request = decode(decodeDeleteRangeRequest, bytes);
  if (hasEmptyEnd(request)) bytes = reencoded(DeleteRangeRequestSchema, bytes);
  const objection = checkDeleteRange(request);
  if (objection !== undefined) return fail(call, objection);
  if (request.prevKv && !held.tryExpect(facade.resultSizes.ofRecords(request.key, request.rangeEnd))) {
    return retry(facade, caller, call, bytes, held, deleteRange);
  }
  const refusal = facade.namespaces.admitDelete(caller, call, request);
  if (refusal === undefined) return proposeForRecords(facade, caller, call, RaftOperation.DELETE_RANGE, bytes, 1, held);
  held.end();
  fail(call, fromRefusal(refusal));
}

interface TxnCall {
  readonly facade: StateFacade;
  readonly caller: Caller;
  readonly call: UnaryCall;
  readonly options: KvOptions;
  readonly txnHandler: (isAdmitted: boolean) => UnaryHandler;
  /** A read that starts again: its namespaces have counted it already. */
  readonly isAdmitted: boolean;
  readonly granted: Reservation | undefined;
}

function* txn(
  { facade, caller, call, options, txnHandler, isAdmitted, granted }: TxnCall,
  bytes: Uint8Array,
  isCopy: boolean,
): Steps<void> {
  const request = yield* decodeShallowTxn(bytes);
  if (request === undefined) return fail(call, ApiError.TOO_MANY_OPERATIONS);
  const { namespaces } = facade;
  const cost = txnCost(request);
  const objection = yield* checkTxn(request, options.txnOperationsMax);
  const isRead = isReadOnly(request), count = operationCount(request);
  if (objection === undefined && !isRead && hasEmptyEnd(request)) bytes = reencoded(TxnRequestSchema, bytes);
  let size = 0;
  if (objection === undefined) size = isRead ? TXN_OPERATION_COST * count : yield* facade.resultSizes.ofTxn(request);
  const mustPlan = !isAdmitted && namespaces.mustPlan(cost > 0);
  const plan = mustPlan ? yield* namespaces.planTxn(caller, request, cost > 0) : undefined;
  // Nothing yields from here on: steps that are abandoned would never end what was admitted or reserved.
  if (objection === undefined && waitsForSpace(facade, caller, call, bytes, cost, txnHandler(isAdmitted))) {
    return granted?.end();
  }
  const held = granted ?? new Reservation(call.budget, Use.RESULT);
  if (!(isRead ? held.tryHold(size) : held.tryExpect(size))) {
    return retry(facade, caller, call, bytes, held, txnHandler(isAdmitted));
  }
  const admitted = plan && namespaces.admitTxn(caller, call, plan);
  const target = cost > 0 && namespaces.permissions.isMaintenance(caller, call) ? facade.maintenance : facade;
  if (!mayProceed(facade, caller, call, admitted, cost, objection, target)) return held.end();
  if (!isRead) return proposeForRecords(facade, caller, call, RaftOperation.TXN, bytes, count, held, admitted, target);
  admitted?.end();
  // The request may outlive the call's buffer when the read has to wait.
  const kept = isCopy ? bytes : bytes.slice();
  facade.readTxn(caller, call, isCopy ? request : decodeTxnRequest(kept), held, (outcome, _, error) => {
    if (outcome === undefined) fail(call, fromMember(error!));
    // It changed nothing, so it can start again.
    else if (outcome.error === "response_too_large") retry(facade, caller, call, kept, held, txnHandler(true));
    else respond(facade, call, outcome, held);
  });
}

/** Whether a transaction has more operations than one step reads: most that are large have one large value. */
function isLong(bytes: Uint8Array): boolean {
  if (bytes.length <= TXN_TURN_SIZE_MAX) return false;
  try {
    return !new TxnDecoder(bytes).step(TXN_STEP_OPERATIONS);
  } catch {
    // The same is found again, and told to the client.
    return false;
  }
}

/**
 * Returns undefined for a valid transaction that is nested too deeply to be worth decoding: it has too many operations
 * anyway.
 */
function* decodeShallowTxn(bytes: Uint8Array): Steps<TxnRequest | undefined> {
  try {
    return yield* decodeTxn(bytes);
  } catch (error) {
    if (error instanceof DepthError && (yield* countDepth(bytes)) <= TXN_DEPTH_VALID_MAX) return undefined;
    throw unaryFault(error);
  }
}

function compact(facade: StateFacade, caller: Caller, call: UnaryCall, bytes: Uint8Array): void {
  const { physical } = decode(decodeCompactionRequest, bytes);
  facade.compact(caller, bytes, physical, (outcome, error) => {
    if (outcome === undefined) fail(call, fromMember(error!));
    else respond(facade, call, outcome);
  }, call);
}

/** True: the member is making space, and will start the call again. */
export function waitsForSpace(
  facade: StateFacade,
  caller: Caller,
  call: UnaryCall,
  request: Uint8Array,
  cost: number,
  handle: UnaryHandler,
): boolean {
  // A waiting write may bring about a compaction, so its caller has to be a user.
  if (!facade.capacity.mustWait(call, cost) || facade.access.checkUser(caller) !== undefined) return false;
  facade.capacity.wait(call, cost, handle.bind(undefined, facade, caller, call, request.slice(), undefined));
  return true;
}

/**
 * Refuses what exceeds the quota, before the request is validated, and raises the alarm. True: it has its response, or
 * will have once the alarm is raised.
 */
export function refuseForSpace(
  facade: StateFacade,
  caller: Caller,
  call: UnaryCall,
  cost: number,
  quota: Pick<StateFacade, "hasRoomFor"> = facade,
): boolean {
  if (quota.hasRoomFor(cost)) return false;
  // The alarm stops all writes, so a caller that could not write anyway must not raise it by asking for too much.
  if (facade.access.checkUser(caller) !== undefined) fail(call, ApiError.NO_SPACE);
  else facade.raiseSpaceAlarm(() => fail(call, ApiError.NO_SPACE));
  return true;
}

/** Refuses a request for its namespace, for the cluster's quota or else for `objection`, in etcd's order. */
function mayProceed(
  facade: StateFacade,
  caller: Caller,
  call: UnaryCall,
  admitted: AdmittedWrite | NamespaceRefusal | undefined,
  cost: number,
  objection: ApiError | undefined,
  quota?: Pick<StateFacade, "hasRoomFor">,
): admitted is AdmittedWrite | undefined {
  if (admitted instanceof NamespaceRefusal) {
    fail(call, fromRefusal(admitted));
    return false;
  }
  if (!refuseForSpace(facade, caller, call, cost, quota)) {
    if (objection === undefined) return true;
    fail(call, objection);
  }
  admitted?.end();
  return false;
}

/** Replicates an operation and responds with its outcome. */
export function propose(
  facade: StateFacade,
  caller: Caller,
  call: UnaryCall,
  operation: number,
  bytes: Uint8Array,
  admitted?: AdmittedWrite,
): void {
  const estimatedMs = facade.beginWrite(call, 1, bytes.length);
  facade.propose(
    caller,
    operation,
    bytes,
    (outcome, error) => {
      facade.endWrite(call, estimatedMs);
      admitted?.end();
      if (outcome === undefined) fail(call, fromMember(error!));
      else respond(facade, call, outcome);
    },
    undefined,
    call,
  );
}

/** The same for operations whose responses have records. `count` is the number of operations in the request, and `held` has space for the records. */
function proposeForRecords(
  facade: StateFacade,
  caller: Caller,
  call: UnaryCall,
  operation: number,
  bytes: Uint8Array,
  count: number,
  held: Reservation,
  admitted?: AdmittedWrite,
  target: Pick<StateFacade, "propose"> = facade,
): void {
  held.isOwed = true;
  const estimatedMs = facade.beginWrite(call, count, bytes.length);
  target.propose(
    caller,
    operation,
    bytes,
    (outcome, error) => {
      facade.endWrite(call, estimatedMs);
      admitted?.end();
      // A put copies its record without counting it.
      const isHeld = outcome === undefined || operation !== RaftOperation.PUT || held.tryHold(sizeOf(outcome.body));
      if (outcome !== undefined && isHeld) return respond(facade, call, outcome, held);
      // The entry may still be applied, or be half applied at this moment: it then holds nothing any more.
      held.end();
      fail(call, isHeld ? fromMember(error!) : RESPONSE_DROPPED);
    },
    held,
    call,
  );
}

/** Responds with an outcome, which may be an error. */
export function respond(facade: StateFacade, call: UnaryCall, outcome: Outcome, held?: Reservation): void {
  if (outcome.error === undefined) return replyWithHeader(call, facade, outcome.revision, outcome.body, held);
  held?.end();
  fail(call, fromApply(outcome.error));
}

/** Keys in the first chunk of a RangeStream; the following ones adapt to the size of their responses. */
const FIRST_CHUNK_LIMIT = 10;

function rangeStream(
  facade: StateFacade,
  caller: Caller,
  options: KvOptions,
  call: StreamCall,
  bytes: Uint8Array,
): void {
  const request = decodeStreamed(decodeRangeRequest, bytes.slice());
  const objection = checkRangeStream(request);
  if (objection !== undefined) return fail(call, objection);
  const refusal = facade.namespaces.admitRead(caller, call, request.key, request.rangeEnd);
  if (refusal !== undefined) return fail(call, fromRefusal(refusal));
  new RangeStream(facade, caller, options, call, request).next();
}

/**
 * One range sent in chunks, all at the revision of the first. Only the last chunk carries header, more and count, so
 * that all of them merged are the response of Range.
 */
class RangeStream {
  readonly #facade: StateFacade;
  readonly #caller: Caller;
  readonly #options: KvOptions;
  readonly #call: StreamCall;
  readonly #limit: number;
  /**
   * A target without an order sorts, as in Range, and needs the whole range for it. etcd sorts and cuts each chunk by itself:
   * from the eleventh key on it loses some.
   */
  readonly #isSorted: boolean;
  /** The next request. The first chunk fixes the revision, so the others need not wait for a newer state. */
  #request: RangeRequest;
  #chunkLimit: number;
  #headerRevision = 0;
  #count = 0;

  constructor(facade: StateFacade, caller: Caller, options: KvOptions, call: StreamCall, request: RangeRequest) {
    this.#facade = facade;
    this.#caller = caller;
    this.#options = options;
    this.#call = call;
    this.#request = request;
    this.#isSorted = request.sortTarget !== SortTarget.KEY;
    this.#limit = request.limit === 0 ? Infinity : request.limit;
    this.#chunkLimit = this.#isSorted ? request.limit : Math.min(FIRST_CHUNK_LIMIT, this.#limit);
  }

  next(held: Reservation = new Reservation(this.#call.budget, Use.RESULT)): void {
    const { countOnly } = this.#request;
    this.#read(held, countOnly ? 0 : this.#chunkLimit, countOnly, (found) => this.#send(held, found));
  }

  #read(held: Reservation, limit: number, countOnly: boolean, onFound: (found: FoundRange) => void): void {
    // The chunks are counted as they are sent; only what a limit leaves out is counted by the store.
    const withCount = countOnly || this.#isSorted;
    const request = { ...this.#request, limit, countOnly };
    this.#facade.rangePart(this.#caller, this.#call, request, { withCount, held }, (found, error) => {
      if (found !== undefined) return onFound(found);
      // Only the read of a chunk needs space; a count holds nothing.
      if (error === "response_too_large" && retryWithRoom(this.#call, held, this.#facade, (room) => this.next(room))) {
        return;
      }
      fail(this.#call, fromRead(error!));
    });
  }

  #send(held: Reservation, found: FoundRange): void {
    if (this.#headerRevision === 0) {
      this.#headerRevision = found.headerRevision;
      const revision = this.#request.revision > 0 ? this.#request.revision : found.headerRevision;
      this.#request = { ...this.#request, revision, serializable: true };
    }
    const { requestSizeMax } = this.#options;
    if (this.#request.countOnly) return this.#sendLast(held, undefined, false, found.count);
    if (this.#isSorted) return this.#sendLast(held, found, found.more, found.count);
    this.#count += found.rowCount;
    const { more, rowCount } = found;
    if (!more) return this.#sendLast(held, found, false, this.#count);
    this.#request = { ...this.#request, key: successor(found.key(rowCount - 1)) };
    if (this.#count >= this.#limit) {
      // The rest is counted, not sent.
      this.#read(held, 0, true, (rest) => this.#sendLast(held, found, true, this.#count + rest.count));
      return;
    }
    const { size } = found;
    if (size < requestSizeMax / 2) this.#chunkLimit *= 2;
    else if (size > requestSizeMax * 2) this.#chunkLimit = Math.max(1, Math.floor(this.#chunkLimit / 2));
    this.#chunkLimit = Math.min(this.#chunkLimit, this.#limit - this.#count);
    const isRoom = this.#call.sendBody(new Parts(chunkParts(found, new WireWriter()), held));
    if (isRoom) this.#facade.runJob({ step: () => (this.next(), "done") }, this.#call.budget.time);
    else this.#call.onDrain(() => this.next());
  }

  #sendLast(held: Reservation, found: FoundRange | undefined, more: boolean, count: number): void {
    const header = new WireWriter();
    this.#facade.writeHeader(header, this.#headerRevision);
    const trailer = new WireWriter();
    trailer.boolField(3, more);
    trailer.integerField(4, count);
    this.#call.sendBody(new Parts(chunkParts(found, header, trailer), held));
    this.#call.end();
  }
}

/** RangeStreamResponse{range_response(1)}: what is given of header, records and trailer, with the length in front. */
function chunkParts(found: FoundRange | undefined, header: WireWriter, trailer?: WireWriter): Part[] {
  const start = new WireWriter(16);
  start.tag(1, WIRE_BYTES);
  start.varint(header.position + (found?.size ?? 0) + (trailer?.position ?? 0));
  start.raw(header.view());
  const parts: Part[] = [start.view()];
  if (found !== undefined) {
    found.leaveToClient();
    parts.push(found);
  }
  if (trailer !== undefined) parts.push(trailer.view());
  return parts;
}
