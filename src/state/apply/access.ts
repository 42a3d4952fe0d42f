/**
 * Checks of permissions when an entry is applied, because they may have changed since it was proposed. Runs only while
 * access control is enabled. If a requester lacks the right to one part of a request, nothing of the request is done;
 * every member finds the same reason.
 */
import { fromBinary } from "@bufbuild/protobuf";
import { AuthRoleGetRequestSchema } from "../../gen/etcdserverpb/auth_pb.ts";
import type { Handles } from "../../base/handles.ts";
import type { AuthError, AuthStore, Requester } from "../auth/mod.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import { TXN_STEP_OPERATIONS } from "./limits.ts";
import type { Keyspace } from "../keyspace/mod.ts";
import { RaftOperation, type RequestOp, TxnDecoder, type TxnRequest } from "../../transport/wire/mod.ts";
import type { Steps } from "../../base/steps.ts";
import { StepBudget } from "./outcome.ts";
import { changesAccess, type EntryRequest, readRequest } from "./request.ts";

// An operation that is not handled here would need no permission.
true satisfies Handles<Record<RequestOp["kind"], unknown>, "range" | "put" | "delete" | "txn" | "none">;

/** Undefined: allowed. */
type Access = AuthError | undefined;

/**
 * Whether the requester may do this to keys; operations on users and roles look after themselves. Leases may have so many keys,
 * and transactions so many operations, that looking at them takes steps.
 */
export function checkAccess(keyspace: Keyspace, request: EntryRequest, requester: Requester): Access | Steps<Access> {
  switch (request.kind) {
    case "txn":
      return txnAccess(keyspace, requester, request.txn);
    case "put":
    case "delete": {
      const leases: bigint[] = [];
      const denied = operationAccess(keyspace.auth, requester, request, leases);
      return denied === undefined && leases.length > 0 ? attachmentAccess(keyspace, requester, leases) : denied;
    }
    case "lease_revoke":
      return leaseAccess(keyspace, requester, request.id);
    default:
      return undefined;
  }
}

/**
 * Whether the requester may do what an entry is about to ask for, as far as one step tells: that is enough to choose on behalf of
 * which of several users it is proposed.
 */
export function mayPropose(keyspace: Keyspace, operation: number, body: Uint8Array, requester: Requester): boolean {
  if (operation === RaftOperation.AUTH_ROLE_GET) {
    if (keyspace.auth.hasRole(requester.username, fromBinary(AuthRoleGetRequestSchema, body).role)) return true;
  }
  if (changesAccess(operation)) return keyspace.auth.checkAdmin(requester) === undefined;
  const request = operation === RaftOperation.TXN ? beginningOf(body) : readRequest(operation, body);
  return request !== undefined && isPermittedSoFar(checkAccess(keyspace, request, requester));
}

function beginningOf(txn: Uint8Array): EntryRequest {
  const decoder = new TxnDecoder(txn);
  decoder.step(TXN_STEP_OPERATIONS);
  return { kind: "txn", txn: decoder.request };
}

/** Whether access is permitted as far as one step tells. */
export function isPermittedSoFar(access: Access | Steps<Access>): boolean {
  return (typeof access === "object" ? access.next().value : access) === undefined;
}

/** Looks at the keys that the request itself names. Leases that it would attach keys to are added to `leases`. */
function operationAccess(
  auth: AuthStore,
  requester: Requester,
  operation: Exclude<RequestOp, { readonly kind: "txn" }>,
  leases: bigint[],
): Access {
  switch (operation.kind) {
    case "range":
      return auth.checkRead(requester, operation.range.key, operation.range.rangeEnd);
    case "put": {
      const { key, prevKv, lease } = operation.put;
      if (lease !== 0n) leases.push(lease);
      return auth.checkWrite(requester, key, EMPTY_BYTES) ??
        (prevKv ? auth.checkRead(requester, key, EMPTY_BYTES) : undefined);
    }
    case "delete": {
      const { key, rangeEnd, prevKv } = operation.delete;
      return auth.checkWrite(requester, key, rangeEnd) ??
        (prevKv ? auth.checkRead(requester, key, rangeEnd) : undefined);
    }
    case "none":
      return undefined;
  }
}

function* txnAccess(keyspace: Keyspace, requester: Requester, request: TxnRequest): Steps<Access> {
  const leases: bigint[] = [];
  const denied = yield* branchesAccess(keyspace.auth, requester, request, leases, new StepBudget());
  return denied === undefined && leases.length > 0 ? yield* attachmentAccess(keyspace, requester, leases) : denied;
}

/** Both branches count, chosen or not. */
function* branchesAccess(
  auth: AuthStore,
  requester: Requester,
  request: TxnRequest,
  leases: bigint[],
  pace: StepBudget,
): Steps<Access> {
  for (const comparison of request.compare) {
    const denied = auth.checkRead(requester, comparison.key, comparison.rangeEnd);
    if (denied !== undefined) return denied;
    if (pace.countOperation()) yield;
  }
  for (const branch of [request.success, request.failure]) {
    for (const operation of branch) {
      const denied = operation.kind === "txn"
        ? yield* branchesAccess(auth, requester, operation.txn, leases, pace)
        : operationAccess(auth, requester, operation, leases);
      if (denied !== undefined) return denied;
      if (pace.countOperation()) yield;
    }
  }
  return undefined;
}

function* attachmentAccess(keyspace: Keyspace, requester: Requester, leases: readonly bigint[]): Steps<Access> {
  for (const lease of leases) {
    const denied = yield* leaseAccess(keyspace, requester, lease);
    if (denied !== undefined) return denied;
  }
  return undefined;
}

/**
 * To revoke or renew a lease, or to attach one more key to it, is to decide on the keys that are attached; `kind`: or only to
 * hear of them.
 */
export function* leaseAccess(
  { auth, lessor }: Keyspace,
  requester: Requester,
  id: bigint,
  kind: "read" | "write" = "write",
): Steps<Access> {
  if (auth.checkAdmin(requester) === undefined) return undefined;
  // Without it, each put or renewal would check every key of the lease again.
  const ranges = auth.permittedRanges(requester, kind), cover = ranges && lessor.beginCover(id, ranges);
  if (cover?.isComplete) return undefined;
  const { revision } = auth;
  const check = kind === "read" ? auth.checkRead : auth.checkWrite;
  const next = lessor.keyPortions(id);
  for (let keys = next(JOB_STEP_BUDGET); keys.length > 0; keys = next(JOB_STEP_BUDGET)) {
    for (const key of keys) {
      const error = check.call(auth, requester, key, EMPTY_BYTES);
      if (error !== undefined) return error;
    }
    // Most leases have few keys.
    if (keys.length === JOB_STEP_BUDGET) yield;
  }
  if (cover !== undefined && revision === auth.revision) cover.isComplete = true;
  return undefined;
}
