/**
 * Validates requests before they enter the Raft log. The same rules apply to clients' requests and to proposals that
 * other members forward.
 *
 * Keelson can apply any entry (see applier.ts). etcd crashes on most of the requests that are refused here, and again
 * at each restart, so one such entry would stop every etcd member of a mixed cluster.
 *
 * A client is told only the first error in its request, so the checks run in etcd's order.
 */
import { PermissionType } from "../auth/mod.ts";
import { WIRE_BYTES, WireReader } from "../../base/varint.ts";
import {
  AuthRoleGrantPermissionRequestSchema,
  AuthUserAddRequestSchema,
  AuthUserChangePasswordRequestSchema,
} from "../../gen/etcdserverpb/auth_pb.ts";
import { ClusterMemberAttrSetRequestSchema } from "../../gen/membershippb/membership_pb.ts";
import { Membership, parseUrls } from "../../cluster/membership/mod.ts";
import {
  type Compare,
  decodeRaftRequest,
  type DeleteRangeRequest,
  HEADER_FIELD,
  type PutRequest,
  RaftOperation,
  type RangeRequest,
  type RequestOp,
  SortOrder,
  SortTarget,
  TxnDecoder,
  type TxnRequest,
} from "../../transport/wire/mod.ts";
import { type DecodedCarrier, keepShortWrite } from "./decoded_write.ts";
import { decodeMessage } from "./message.ts";
import { readConfChange } from "./cluster.ts";
import type { Steps } from "../../base/steps.ts";
import { TXN_STEP_OPERATIONS } from "./limits.ts";
import type { StepBudget } from "./outcome.ts";
import { decodeRequest, type EntryRequest } from "./request.ts";
import { type SingleOperation, TxnSearch } from "./txn_search.ts";
import { mayKeepDeletedKey, writesKeyTwice } from "./txn_writes.ts";

/** Why a request does not enter the log, whatever the state is. */
export type Objection =
  | "empty_key"
  | "value_provided"
  | "lease_provided"
  | "invalid_sort_option"
  | "too_many_operations"
  | "duplicate_key"
  | "key_not_found";

// --- requests

export function objectionToRange({ key, sortOrder, sortTarget }: RangeRequest): Objection | undefined {
  if (key.length === 0) return "empty_key";
  if (sortOrder < SortOrder.NONE || sortOrder > SortOrder.DESCEND) return "invalid_sort_option";
  return sortTarget < SortTarget.KEY || sortTarget > SortTarget.VALUE ? "invalid_sort_option" : undefined;
}

export function objectionToPut(request: PutRequest): Objection | undefined {
  if (request.key.length === 0) return "empty_key";
  if (request.ignoreValue && request.value.length !== 0) return "value_provided";
  return request.ignoreLease && request.lease !== 0n ? "lease_provided" : undefined;
}

export function objectionToDeleteRange(request: DeleteRangeRequest): Objection | undefined {
  return request.key.length === 0 ? "empty_key" : undefined;
}

/**
 * Validates a transaction before it is proposed, and returns the reason to reject it, if any. `operationsMax` is how
 * many comparisons or operations one of its lists may have, nested ones included.
 */
export function validateTxn(
  request: TxnRequest,
  operationsMax: number,
): Objection | undefined | Steps<Objection | undefined> {
  return new TxnValidation(operationsMax).search(request);
}

/** `validateTxn` for a caller that runs in steps anyway. */
export function* objectionToTxn(request: TxnRequest, operationsMax: number): Steps<Objection | undefined> {
  const objection = validateTxn(request, operationsMax);
  return typeof objection === "object" ? yield* objection : objection;
}

class TxnValidation extends TxnSearch<Objection> {
  readonly #operationsMax: number;

  constructor(operationsMax: number) {
    super();
    this.#operationsMax = operationsMax;
  }

  protected inTxn(count: number): Objection | undefined {
    return count > this.#operationsMax ? "too_many_operations" : undefined;
  }

  protected inComparison({ key }: Compare): Objection | undefined {
    return key.length === 0 ? "empty_key" : undefined;
  }

  protected inOperation(operation: SingleOperation): Objection | undefined {
    return objectionToOperation(operation);
  }

  protected conclude(txn: TxnRequest): undefined | Steps<Objection | undefined> {
    return isAtMostOne(txn.success) && isAtMostOne(txn.failure) ? undefined : objectionToWrites(txn, this.pace);
  }
}

function* objectionToWrites({ success, failure }: TxnRequest, pace: StepBudget): Steps<Objection | undefined> {
  if ((yield* writesKeyTwice(success, pace)) || (yield* writesKeyTwice(failure, pace))) return "duplicate_key";
  const mayKeep = (yield* mayKeepDeletedKey(success, pace)) || (yield* mayKeepDeletedKey(failure, pace));
  return mayKeep ? "key_not_found" : undefined;
}

/** Returns whether a branch has at most one operation and no nested transaction, so that no writes can conflict. */
function isAtMostOne(operations: readonly RequestOp[]): boolean {
  return operations.length === 0 || (operations.length === 1 && operations[0].kind !== "txn");
}

function objectionToOperation(operation: SingleOperation): Objection | undefined {
  switch (operation.kind) {
    case "range":
      return objectionToRange(operation.range);
    case "put":
      return objectionToPut(operation.put);
    case "delete":
      return objectionToDeleteRange(operation.delete);
    case "none":
      return "key_not_found";
  }
}

// --- entries that other members pass on

/**
 * Throws if the content of a normal entry is invalid. For a long transaction it returns steps, which may throw instead.
 * `membership` is not changed.
 */
export function checkProposal(membership: Membership, entry: DecodedCarrier): Steps<void> | undefined {
  const { data } = entry;
  // A new leader appends an empty entry, which etcd skips.
  if (data.length === 0) return undefined;
  const envelope = decodeRaftRequest(data);
  const { operation, body, member, sequence } = envelope;
  if (operation !== RaftOperation.V2) {
    if (countOperations(data) > 1) throw new Error("an entry with several operations");
    if (member === 0 && sequence === 0) throw new Error("a request without an id");
  }
  const write = keepShortWrite(entry, envelope);
  if (write?.kind === "txn") return checkDecodedTxn(write.txn);
  if (operation === RaftOperation.TXN) return checkTxn(body);
  const request = write ?? decodeRequest(operation, body);
  if (request === undefined) throw new Error(`an operation that this version does not know (field ${operation})`);
  throwIfObjected(objectionToRequest(request));
  if (request.kind === "cluster") dryRun(membership, request);
  checkAdministration(operation, body);
  return undefined;
}

function checkTxn(body: Uint8Array): Steps<void> | undefined {
  const decoder = new TxnDecoder(body);
  return decoder.step(TXN_STEP_OPERATIONS) ? checkDecodedTxn(decoder.request) : checkLongTxn(decoder);
}

/** The limit on operations is a per-member setting, so it is not enforced for forwarded proposals. */
function checkDecodedTxn(txn: TxnRequest): Steps<void> | undefined {
  const objection = validateTxn(txn, Infinity);
  return typeof objection === "object" ? throwIfFound(objection) : throwIfObjected(objection);
}

function* checkLongTxn(decoder: TxnDecoder): Steps<void> {
  do yield; while (!decoder.step(TXN_STEP_OPERATIONS));
  yield* throwIfFound(objectionToTxn(decoder.request, Infinity));
}

function* throwIfFound(search: Steps<Objection | undefined>): Steps<void> {
  throwIfObjected(yield* search);
}

function throwIfObjected(objection: Objection | undefined): undefined {
  if (objection !== undefined) throw new Error(`an invalid request (${objection})`);
}

/** Throws if `data`, the content of an entry that changes the membership, is invalid. */
export function checkConfChange(data: Uint8Array): void {
  const { context } = readConfChange(data).change;
  if (context === undefined || context.isPromote) return;
  if (parseUrls(context.member.peerUrls).length === 0) throw new Error("a member without an address");
}

function objectionToRequest(request: EntryRequest): Objection | undefined {
  switch (request.kind) {
    case "range":
    case "put":
    case "delete":
      return objectionToOperation(request);
    default:
      return undefined;
  }
}

/**
 * Tries the operation on a copy of the membership. Throws if it fails, or if the result could not be loaded at the next
 * start.
 */
function dryRun(membership: Membership, { perform }: EntryRequest & { readonly kind: "cluster" }): void {
  const trial = new Membership();
  trial.restore(membership.records());
  perform(trial);
  trial.restore(trial.records());
}

/** Refuses missing or invalid fields that no member would send. Such a request comes from another program. */
function checkAdministration(operation: number, body: Uint8Array): void {
  switch (operation) {
    case RaftOperation.AUTH_USER_ADD:
      return checkPassword(decodeMessage(AuthUserAddRequestSchema, body));
    case RaftOperation.AUTH_USER_CHANGE_PASSWORD:
      return checkPassword(decodeMessage(AuthUserChangePasswordRequestSchema, body));
    case RaftOperation.AUTH_ROLE_GRANT_PERMISSION: {
      const type = decodeMessage(AuthRoleGrantPermissionRequestSchema, body).perm?.permType ?? PermissionType.READ;
      if (!Object.values<number>(PermissionType).includes(type)) throw new Error(`a permission of type ${type}`);
      return;
    }
    case RaftOperation.CLUSTER_MEMBER_ATTR_SET:
      if (decodeMessage(ClusterMemberAttrSetRequestSchema, body).memberAttributes !== undefined) return;
      throw new Error("a member without attributes");
  }
}

/** Refuses a plain-text password, because each member would hash it with a different salt. */
function checkPassword({ password, hashedPassword }: {
  readonly password: string;
  readonly hashedPassword: string;
}): void {
  if (password !== "" && hashedPassword === "") throw new Error("a password in plain text");
}

function countOperations(data: Uint8Array): number {
  const reader = new WireReader(data);
  let count = 0;
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    if ((tag & 7) === WIRE_BYTES && tag >>> 3 !== HEADER_FIELD) count++;
    reader.skip(tag);
  }
  return count;
}
