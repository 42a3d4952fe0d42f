/** Decodes an entry's request completely before any of it is executed, so that a malformed entry changes nothing. */
import { TXN_STEP_OPERATIONS } from "./limits.ts";
import { WireError } from "../../base/varint.ts";
import {
  type LeaseCheckpointRequest,
  LeaseCheckpointRequestSchema,
  type LeaseGrantRequest,
  LeaseGrantRequestSchema,
  LeaseRevokeRequestSchema,
} from "../../gen/etcdserverpb/lease_pb.ts";
import { type AlarmRequest, AlarmRequestSchema } from "../../gen/etcdserverpb/maintenance_pb.ts";
import {
  type CompactionRequest,
  decodeCompactionRequest,
  decodeDeleteRangeRequest,
  decodePutRequest,
  decodeRaftRequest,
  decodeRangeRequest,
  decodeTxnRequest,
  RaftOperation,
  type RaftRequest,
  type RequestOp,
  TxnDecoder,
  type TxnRequest,
} from "../../transport/wire/mod.ts";
import { type Decode, decodeCommitted, decodeMessage } from "./message.ts";
import type { Steps } from "../../base/steps.ts";
import { type AuthOperation, readAuth } from "./auth.ts";
import { type ClusterOperation, readCluster } from "./cluster.ts";

/** The request of one entry. Its bytes are views of the entry's. */
export type EntryRequest =
  | RequestOp
  | { readonly kind: "compact"; readonly compact: CompactionRequest }
  | { readonly kind: "lease_grant"; readonly grant: LeaseGrantRequest }
  | { readonly kind: "lease_revoke"; readonly id: bigint }
  | { readonly kind: "lease_checkpoint"; readonly checkpoints: LeaseCheckpointRequest["checkpoints"] }
  | { readonly kind: "alarm"; readonly alarm: AlarmRequest }
  | { readonly kind: "auth"; readonly perform: AuthOperation }
  | { readonly kind: "cluster"; readonly perform: ClusterOperation };

/** Returns whether an operation belongs to the Auth service. That includes logins, and reads of users and roles. */
export function isAuthOperation(operation: number): boolean {
  return operation >= RaftOperation.AUTH_ENABLE && operation < RaftOperation.CLUSTER_VERSION_SET;
}

/** Decodes a normal entry. A malformed entry is returned as a request without an operation. */
export function readEntry(data: Uint8Array): RaftRequest {
  try {
    return decodeRaftRequest(data);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return { operation: 0, body: data, member: 0, sequence: 0, username: "", authRevision: 0 };
  }
}

/** Whether a request is an empty transaction, which members propose as a barrier. It changes nothing. */
export function isBarrier({ operation, body }: RaftRequest): boolean {
  return operation === RaftOperation.TXN && body.length === 0;
}

/** Decodes a committed request. Returns undefined if it is malformed, or if its operation is unknown. */
export function readRequest(operation: number, body: Uint8Array): EntryRequest | undefined {
  try {
    return decodeRequest(operation, body, decodeCommitted);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return undefined;
  }
}

/** The oldest revision that a range in a normal entry's transaction names; Infinity if there is none. */
export function oldestRevisionRead(data: Uint8Array): number {
  const { operation, body } = readEntry(data);
  const request = operation === RaftOperation.TXN ? readRequest(operation, body) : undefined;
  return request === undefined ? Infinity : oldestRevisionOf(request);
}

function oldestRevisionOf(request: EntryRequest): number {
  if (request.kind === "range" && request.range.revision > 0) return request.range.revision;
  const operations = request.kind === "txn" ? [...request.txn.success, ...request.txn.failure] : [];
  return operations.reduce((oldest, operation) => Math.min(oldest, oldestRevisionOf(operation)), Infinity);
}

/**
 * Decodes a long transaction in steps, and returns undefined if it is malformed. `body` must not change between steps.
 */
export function* readLongTxn(body: Uint8Array): Steps<EntryRequest | undefined> {
  try {
    return { kind: "txn", txn: yield* decodeTxn(body) };
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return undefined;
  }
}

/** Decodes a transaction in steps. Throws WireError if it is malformed. */
export function* decodeTxn(body: Uint8Array): Steps<TxnRequest> {
  const decoder = new TxnDecoder(body);
  while (!decoder.step(TXN_STEP_OPERATIONS)) yield;
  return decoder.request;
}

/**
 * Decodes the request of a log entry. Returns undefined for an unknown operation, and throws a WireError that says what
 * is malformed. By default, the names of users and roles must be UTF-8.
 */
export function decodeRequest(
  operation: number,
  body: Uint8Array,
  decodeAuth: Decode = decodeMessage,
): EntryRequest | undefined {
  switch (operation) {
    case RaftOperation.PUT:
      return { kind: "put", put: decodePutRequest(body) };
    case RaftOperation.TXN:
      return { kind: "txn", txn: decodeTxnRequest(body) };
    case RaftOperation.DELETE_RANGE:
      return { kind: "delete", delete: decodeDeleteRangeRequest(body) };
    case RaftOperation.RANGE:
      return { kind: "range", range: decodeRangeRequest(body) };
    case RaftOperation.COMPACTION:
      return { kind: "compact", compact: decodeCompactionRequest(body) };
    case RaftOperation.LEASE_GRANT:
      return { kind: "lease_grant", grant: decodeMessage(LeaseGrantRequestSchema, body) };
    case RaftOperation.LEASE_REVOKE:
      return { kind: "lease_revoke", id: decodeMessage(LeaseRevokeRequestSchema, body).ID };
    case RaftOperation.LEASE_CHECKPOINT:
      return { kind: "lease_checkpoint", checkpoints: decodeMessage(LeaseCheckpointRequestSchema, body).checkpoints };
    case RaftOperation.ALARM:
      return { kind: "alarm", alarm: decodeMessage(AlarmRequestSchema, body) };
    default:
      return decodeAdministration(operation, body, decodeAuth);
  }
}

function decodeAdministration(operation: number, body: Uint8Array, decodeAuth: Decode): EntryRequest | undefined {
  const change = readCluster(operation, body);
  if (change !== undefined) return { kind: "cluster", perform: change };
  const perform = readAuth(operation, body, decodeAuth);
  return perform && { kind: "auth", perform };
}
