/**
 * Permissions are checked when an entry is applied, because they may have changed since it was proposed. The checks run
 * only while authentication is enabled. If the requester lacks the permission for one part of a request, no part is
 * executed, and every member reports the same error.
 */
import { fromBinary } from "@bufbuild/protobuf";
import { AuthRoleGetRequestSchema } from "../../gen/etcdserverpb/auth_pb.ts";
import type { Handles } from "../../base/handles.ts";
import type { AuthError, AuthStore, Requester } from "../auth/mod.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import { TXN_STEP_OPERATIONS } from "./limits.ts";
import type { Keyspace } from "../keyspace/mod.ts";
import { type Compare, RaftOperation, type RequestOp, TxnDecoder } from "../../transport/wire/mod.ts";
import type { Steps } from "../../base/steps.ts";
import { type EntryRequest, isAuthOperation, readRequest } from "./request.ts";
import { type SingleOperation, TxnSearch } from "./txn_search.ts";

// Compilation fails here for a new kind of operation, which would otherwise be allowed without any permission.
true satisfies Handles<Record<RequestOp["kind"], unknown>, "range" | "put" | "delete" | "txn" | "none">;

/** The reason why access is denied, or undefined if it is allowed. */
type Access = AuthError | undefined;

/**
 * Checks the requester's permissions for the keys that a request touches. Operations on users and roles have their own
 * checks (auth.ts). Leases and transactions can be very large, so they are checked in steps.
 */
export function checkAccess(keyspace: Keyspace, request: EntryRequest, requester: Requester): Access | Steps<Access> {
  switch (request.kind) {
    case "txn":
      return new TxnAccess(keyspace, requester).search(request.txn);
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
 * Returns whether an operation passes its permission check. A large transaction or lease is checked only as far as one
 * step (time slice) goes. An OIDC caller may map to several users, and this partial check is enough to choose the one
 * on whose behalf the entry is proposed.
 */
export function mayPropose(keyspace: Keyspace, operation: number, body: Uint8Array, requester: Requester): boolean {
  if (operation === RaftOperation.AUTH_ROLE_GET) {
    if (keyspace.auth.hasRole(requester.username, fromBinary(AuthRoleGetRequestSchema, body).role)) return true;
  }
  if (isAuthOperation(operation)) return keyspace.auth.checkAdmin(requester) === undefined;
  const request = operation === RaftOperation.TXN ? decodeFirstStep(body) : readRequest(operation, body);
  return request !== undefined && isPermittedSoFar(checkAccess(keyspace, request, requester));
}

function decodeFirstStep(txn: Uint8Array): EntryRequest {
  const decoder = new TxnDecoder(txn);
  decoder.step(TXN_STEP_OPERATIONS);
  return { kind: "txn", txn: decoder.request };
}

/** Runs at most one step of a permission check, and returns whether nothing has been denied yet. */
export function isPermittedSoFar(access: Access | Steps<Access>): boolean {
  return (typeof access === "object" ? access.next().value : access) === undefined;
}

/** Checks the keys that the request itself names. Leases that it would attach keys to are added to `leases`. */
function operationAccess(
  auth: AuthStore,
  requester: Requester,
  operation: SingleOperation,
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

/** Checks the comparisons and both branches of a transaction, whichever branch will be executed. */
class TxnAccess extends TxnSearch<AuthError> {
  readonly #keyspace: Keyspace;
  readonly #requester: Requester;
  readonly #leases: bigint[] = [];

  constructor(keyspace: Keyspace, requester: Requester) {
    super();
    this.#keyspace = keyspace;
    this.#requester = requester;
  }

  protected inTxn(): Access {
    return undefined;
  }

  protected inComparison(comparison: Compare): Access {
    const { auth } = this.#keyspace;
    const requester = this.#requester;
    return auth.checkRead(requester, comparison.key, comparison.rangeEnd);
  }

  protected inOperation(operation: SingleOperation): Access {
    return operationAccess(this.#keyspace.auth, this.#requester, operation, this.#leases);
  }

  protected conclude(): undefined | Steps<Access> {
    return this.#leases.length > 0 ? attachmentAccess(this.#keyspace, this.#requester, this.#leases) : undefined;
  }
}

function* attachmentAccess(keyspace: Keyspace, requester: Requester, leases: readonly bigint[]): Steps<Access> {
  for (const lease of leases) {
    const denied = yield* leaseAccess(keyspace, requester, lease);
    if (denied !== undefined) return denied;
  }
  return undefined;
}

/**
 * Checks the requester's permission for every key that is attached to a lease. Revoking or renewing the lease, or
 * attaching another key, needs "write". Listing the keys needs "read".
 */
export function* leaseAccess(
  { auth, lessor }: Keyspace,
  requester: Requester,
  id: bigint,
  kind: "read" | "write" = "write",
): Steps<Access> {
  if (auth.checkAdmin(requester) === undefined) return undefined;
  // `cover` remembers that these permitted key ranges include all keys of the lease. Without it, each put or renewal
  // would check every key of the lease again.
  const ranges = auth.permittedRanges(requester, kind);
  const cover = ranges && lessor.beginCover(id, ranges);
  if (cover?.isComplete) return undefined;
  const { revision } = auth;
  const check = kind === "read" ? auth.checkRead : auth.checkWrite;
  const next = lessor.keyPortions(id);
  for (let keys = next(JOB_STEP_BUDGET); keys.length > 0; keys = next(JOB_STEP_BUDGET)) {
    for (const key of keys) {
      const error = check.call(auth, requester, key, EMPTY_BYTES);
      if (error !== undefined) return error;
    }
    // Most leases have few keys, and are checked without yielding.
    if (keys.length === JOB_STEP_BUDGET) yield;
  }
  if (cover !== undefined && revision === auth.revision) cover.isComplete = true;
  return undefined;
}
