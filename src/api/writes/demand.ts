import type { Steps } from "../../base/steps.ts";
import type { AdmittedWrite, NamespaceRefusal, StateFacade } from "../../member/mod.ts";
import type { Call, RpcError } from "../../transport/rpc/call/mod.ts";
import type { TxnRequest } from "../../transport/wire/mod.ts";
import type { CallContext } from "../implementation.ts";

export interface WriteContext<OwnCall extends Call = Call> extends CallContext<OwnCall> {
  readonly facade: StateFacade;
}

/**
 * Describes how one kind of request, such as Put, is decoded and checked against quotas and limits. A request that had
 * to wait is decoded and assessed again, since the member's state may have changed.
 */
export interface Write<Request, Subject = Request, Context extends WriteContext = WriteContext> {
  readonly decode: (bytes: Uint8Array) => Request;
  /**
   * Computes what a request needs, without reserving it. If that takes more than one time slice, it returns steps,
   * which must have their own copy of the request's bytes.
   */
  readonly assess: (request: Request, context: Context) => Demand<Subject> | Steps<Demand<Subject>>;
  /** Counts the request against the limits of its tenants, or refuses it. */
  readonly admitTenants: (subject: Subject, context: Context) => AdmittedWrite | NamespaceRefusal | undefined;
}

/**
 * The resources that one request needs, and the proposal that it becomes. No field is optional, because reading a
 * missing one takes a search by name.
 */
export interface Demand<Subject = unknown> {
  /** A `RaftOperation`, and the request as it will stand in the WAL. */
  readonly operation: number;
  readonly bytes: Uint8Array;
  /** The comparisons and operations in the request, from which the CPU time for applying it is estimated. */
  readonly operationCount: number;
  /** The bytes that the request counts against the storage quota. */
  readonly cost: number;
  /** Bytes of memory for the records in the response. Undefined if it cannot have any. */
  readonly resultSize: number | undefined;
  /** What `Write.admitTenants` needs to know of the request. */
  readonly subject: Subject;
  /** Why the request is invalid. As in etcd, an exceeded quota is reported first. */
  readonly objection: RpcError | undefined;
  /** The request is refused at once if the quota has no space, without waiting for a compaction. */
  readonly skipsSpaceWait: boolean;
  /** A repair by root, which may exceed the quota. */
  readonly isMaintenance: boolean;
  /**
   * Set for a read-only transaction, which runs without a WAL entry. It is decoded from a copy of the request's bytes.
   */
  readonly readOnlyTxn: TxnRequest | undefined;
}
