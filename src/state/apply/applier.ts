import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { Handles } from "../../base/handles.ts";
import { LeaseGrantResponseField } from "../../gen/fields/etcdserverpb.ts";
import { encode } from "./message.ts";
import type { AuthError, Requester } from "../auth/mod.ts";
import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import type { Reservation } from "../../transport/admission/mod.ts";
import { clampInt64, WireWriter } from "../../base/varint.ts";
import type { LeaseCheckpoint, LeaseGrantRequest } from "../../gen/etcdserverpb/lease_pb.ts";
import {
  type AlarmRequest,
  AlarmRequest_AlarmAction,
  AlarmResponseSchema,
} from "../../gen/etcdserverpb/maintenance_pb.ts";
import { type Alarm, AlarmType, type Keyspace, LEASE_COST } from "../keyspace/mod.ts";
import { type Membership, MembershipError } from "../../cluster/membership/mod.ts";
import { NO_ROW, type WriteTransaction } from "../mvcc/mod.ts";
import {
  type CompactionRequest,
  type DeleteRangeRequest,
  type PutRequest,
  RaftOperation,
  type TxnRequest,
} from "../../transport/wire/mod.ts";
import { checkAccess } from "./access.ts";
import type { AuthOperation, TokenListener } from "./auth.ts";
import type { ClusterOperation } from "./cluster.ts";
import { operationCount, putCost, txnCost } from "./cost.ts";
import { gate } from "./gates.ts";
import { deleteSteps, putIn } from "./operations.ts";
import type { Steps } from "../../base/steps.ts";
import { failed, type Outcome, succeeded, withoutSpace } from "./outcome.ts";
import { type EntryRequest, readLongTxn, readRequest } from "./request.ts";
import { deletedBody, previousBody } from "./response.ts";
import { applyTxn } from "./txn.ts";
import { withValue } from "./values.ts";

true satisfies Handles<CompactionRequest, "revision" | "physical">;
true satisfies Handles<typeof LeaseGrantResponseField, "header" | "ID" | "TTL" | "error">;

/**
 * A transaction of more bytes than this is decoded in several steps. A smaller one needs only one: at worst it consists
 * of about 8,000 empty operations, which take a millisecond to decode and are then refused.
 */
export const TXN_TURN_SIZE_MAX = 16 * 1024;

export interface ApplyContext {
  /** Index of the entry in the log. */
  readonly index: number;
  /** The monotonic time in milliseconds. Only expiry times depend on it, and they are not replicated. */
  readonly nowMs: number;
  /** A caller on this member waits for the response. */
  readonly isWaitedFor: boolean;
  /** Accounts for the memory of a transaction's or deletion's response. If it is absent, no such response is built. */
  readonly reservation?: Reservation;
  /**
   * The WAL is being replayed at startup. Compaction hashes are then not kept, because etcd loses them at a restart.
   */
  readonly isReplay: boolean;
  /** The user on whose behalf the entry was proposed. It is checked only while authentication is enabled. */
  readonly requester: Requester;
  /** The operation's request, if it has been decoded already. */
  readonly decoded?: EntryRequest;
}

/** Executes the operations of committed entries on one keyspace and the membership, in log order. */
export class Applier {
  /** The comparisons and operations of all transactions so far, as a measure of the work that they took. */
  txnOperationCount = 0;
  readonly #keyspace: Keyspace;
  readonly #membership: Membership;
  readonly #tokens: TokenListener | undefined;

  constructor(keyspace: Keyspace, membership: Membership, tokens?: TokenListener) {
    this.#tokens = tokens;
    this.#keyspace = keyspace;
    this.#membership = membership;
  }

  /**
   * Executes one operation: at once, or as steps that must be run to their end before the next operation. Whatever
   * `body` holds, there is an outcome. A step throws if the effect depends on a value that cannot be read.
   */
  apply(operation: number, body: Uint8Array, context: ApplyContext): Outcome | Steps<Outcome> {
    if (context.decoded !== undefined) return this.#perform(context.decoded, context);
    const isLong = operation === RaftOperation.TXN && body.length > TXN_TURN_SIZE_MAX;
    return isLong ? this.#performLong(body, context) : this.#perform(readRequest(operation, body), context);
  }

  *#performLong(body: Uint8Array, context: ApplyContext): Steps<Outcome> {
    const result = this.#perform(yield* readLongTxn(body), context);
    return "next" in result ? yield* result : result;
  }

  #perform(request: EntryRequest | undefined, context: ApplyContext): Outcome | Steps<Outcome> {
    if (request === undefined) return failed("invalid_request");
    if (request.kind === "txn") this.txnOperationCount += operationCount(request.txn);
    const error = gate(this.#keyspace.alarms, request);
    if (error !== undefined) return failed(error);
    if (!this.#keyspace.auth.isEnabled) return this.#execute(request, context);
    const access = checkAccess(this.#keyspace, request, context.requester);
    if (access === undefined) return this.#execute(request, context);
    return typeof access === "string" ? failed(access) : this.#executeAfter(access, request, context);
  }

  /** Executes the request after a permission check that takes several steps: a lease may have a million keys. */
  *#executeAfter(
    access: Steps<AuthError | undefined>,
    request: EntryRequest,
    context: ApplyContext,
  ): Steps<Outcome> {
    const denied = yield* access;
    if (denied !== undefined) return failed(denied);
    const result = this.#execute(request, context);
    return "next" in result ? yield* result : result;
  }

  #execute(request: EntryRequest, context: ApplyContext): Outcome | Steps<Outcome> {
    switch (request.kind) {
      case "put":
        return request.put.ignoreValue && this.#keyspace.store.hasStubs
          ? this.#putKeptValue(request.put, context)
          : this.#put(request.put, context);
      case "txn":
        return this.#txn(request.txn, context);
      case "delete":
        return this.#deleteRange(request.delete, context);
      case "compact":
        return this.#compact(request.compact.revision, context);
      case "lease_grant":
        return this.#leaseGrant(request.grant, context);
      case "lease_revoke":
        return this.#leaseRevoke(request.id);
      case "lease_checkpoint":
        return this.#leaseCheckpoint(request.checkpoints, context);
      case "alarm":
        return this.#alarm(request.alarm);
      case "auth":
        return this.#changeAuth(request.perform, context);
      case "cluster":
        return this.#changeCluster(request.perform);
      case "range":
      case "none":
        // Old versions of etcd sent reads through the log; no caller waits for one any more.
        return succeeded(this.#keyspace.store.revision);
    }
  }

  #changeAuth(perform: AuthOperation, context: ApplyContext): Outcome {
    const { auth, store } = this.#keyspace;
    const response = perform(auth, { ...context, tokens: this.#tokens });
    if (typeof response === "string") return failed(response);
    return succeeded(store.revision, response === undefined ? NO_BODY : [response]);
  }

  #changeCluster(perform: ClusterOperation): Outcome {
    try {
      perform(this.#membership);
    } catch (error) {
      if (!(error instanceof MembershipError)) throw error;
      return failed("invalid_request");
    }
    return succeeded(this.#keyspace.store.revision);
  }

  #put(request: PutRequest, context: ApplyContext): Outcome {
    const { store, lessor, quota } = this.#keyspace;
    if (request.lease !== 0n && !lessor.has(request.lease)) return failed("lease_not_found");
    const needsPrevious = request.prevKv || request.ignoreValue || request.ignoreLease;
    const row = needsPrevious ? store.getRow(request.key, 0) : NO_ROW;
    if (row === NO_ROW && (request.ignoreValue || request.ignoreLease)) return failed("key_not_found");
    const body = request.prevKv && context.isWaitedFor && row !== NO_ROW ? previousBody(store, row) : NO_BODY;
    const hasRoom = quota.hasRoomFor(putCost(request));
    const write = store.beginWrite();
    putIn(this.#keyspace, write, request);
    const outcome = commit(write, body);
    return hasRoom ? outcome : withoutSpace(outcome);
  }

  *#putKeptValue(request: PutRequest, context: ApplyContext): Steps<Outcome> {
    const { store } = this.#keyspace;
    const outcome = yield* withValue(store, store.getRow(request.key, 0), () => this.#put(request, context));
    if (outcome instanceof Error) throw outcome;
    return outcome;
  }

  #txn(request: TxnRequest, context: ApplyContext): Outcome | Steps<Outcome> {
    const hasRoom = this.#keyspace.quota.hasRoomFor(txnCost(request));
    return hasRoom ? applyTxn(this.#keyspace, request, context.reservation) : this.#txnWithoutSpace(request);
  }

  /** The client gets an error, so no response is built. */
  *#txnWithoutSpace(request: TxnRequest): Steps<Outcome> {
    const result = applyTxn(this.#keyspace, request, undefined);
    const outcome = "next" in result ? yield* result : result;
    return outcome.error === undefined ? withoutSpace(outcome) : outcome;
  }

  *#deleteRange(request: DeleteRangeRequest, { reservation }: ApplyContext): Steps<Outcome> {
    const write = this.#keyspace.store.beginWrite();
    const deleted = yield* deleteSteps(this.#keyspace, write, request, reservation);
    if (reservation === undefined) return commit(write, NO_BODY);
    return reservation.isOver
      ? { ...commit(write, NO_BODY), error: "response_too_large" }
      : commit(write, deletedBody(deleted));
  }

  #compact(revision: number, context: ApplyContext): Outcome {
    const { store } = this.#keyspace;
    const job = store.compact(revision, { cacheHash: !context.isReplay });
    if (job === "future") return failed("future_revision");
    if (job === "compacted") return failed("compacted");
    return { ...succeeded(store.revision), compaction: job };
  }

  #leaseGrant({ ID, TTL }: LeaseGrantRequest, context: ApplyContext): Outcome {
    const { store, lessor, quota } = this.#keyspace;
    const hasRoom = quota.hasRoomFor(LEASE_COST);
    const granted = lessor.grant(ID, clampInt64(TTL), context.nowMs);
    if (typeof granted === "string") return failed(granted);
    const writer = new WireWriter(32);
    writer.integer64Field(LeaseGrantResponseField.ID, ID);
    writer.integerField(LeaseGrantResponseField.TTL, granted);
    const outcome = succeeded(store.revision, [writer.finish()]);
    return hasRoom ? outcome : withoutSpace(outcome);
  }

  /** Deletes the attached keys in the order of their bytes, as one revision. */
  *#leaseRevoke(id: bigint): Steps<Outcome> {
    const { store, lessor } = this.#keyspace;
    const revocation = lessor.startRevoke(id);
    if (revocation === undefined) return failed("lease_not_found");
    while (!revocation.step(JOB_STEP_BUDGET)) yield;
    const write = store.beginWrite();
    for (let i = 0; i < revocation.count; i++) {
      write.deleteRange(revocation.key(i), EMPTY_BYTES).step(1);
      if (i % KEYS_PER_STEP === KEYS_PER_STEP - 1) yield;
    }
    while (!revocation.finish(KEYS_PER_STEP)) yield;
    return commit(write, NO_BODY);
  }

  #leaseCheckpoint(checkpoints: readonly LeaseCheckpoint[], context: ApplyContext): Outcome {
    // Members before 3.6 do not understand a remaining TTL in the database.
    const isSaved = this.#membership.hasVersion(3, 6);
    for (const { ID, remainingTTL } of checkpoints) {
      this.#keyspace.lessor.checkpoint(ID, clampInt64(remainingTTL), isSaved, context.nowMs);
    }
    return succeeded(this.#keyspace.store.revision);
  }

  #alarm({ action, memberID, alarm }: AlarmRequest): Outcome {
    const { alarms, store } = this.#keyspace;
    let members: Alarm[] = [];
    if (action === AlarmRequest_AlarmAction.GET) members = alarms.list(alarm);
    else if (action === AlarmRequest_AlarmAction.ACTIVATE && Number(alarm) !== AlarmType.NONE) {
      members = [alarms.activate(memberID, alarm)];
    } else if (action === AlarmRequest_AlarmAction.DEACTIVATE) {
      const cleared = alarms.deactivate(memberID, alarm);
      if (cleared !== undefined) members = [cleared];
    }
    const listed = members.map(({ memberId, type }) => ({ memberID: memberId, alarm: type }));
    return succeeded(store.revision, [encode(AlarmResponseSchema, { alarms: listed })]);
  }
}

const NO_BODY: readonly Uint8Array[] = [];

/** Single-key deletions between two yields. */
const KEYS_PER_STEP = 512;

function commit(write: WriteTransaction, body: Outcome["body"]): Outcome {
  const { revision, firstRow, endRow } = write;
  write.commit();
  return { error: undefined, revision, body, firstRow, endRow, compaction: undefined };
}
