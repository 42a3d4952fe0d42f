/**
 * Executes transactions by etcd's rules. First all comparisons, including those of nested transactions, are evaluated
 * on the state before the transaction, and the chosen operations are checked. Only if all can succeed is anything
 * written.
 *
 * Both phases are `Resumable`, so a small transaction such as Kubernetes' update runs straight through.
 */
import { assert } from "../../base/assert.ts";
import { resume, type Steps } from "../../base/steps.ts";
import type { Reservation } from "../../transport/admission/mod.ts";
import type { RequestOp, TxnRequest } from "../../transport/wire/mod.ts";
import type { Keyspace } from "../keyspace/mod.ts";
import type { WriteTransaction } from "../mvcc/mod.ts";
import { failed, type Outcome, succeeded } from "./outcome.ts";
import { TxnExecution } from "./txn_execution.ts";
import { PathChoice } from "./txn_path.ts";

/**
 * Executes a read-only transaction, which is not replicated. All reads use the revision that is current at the start,
 * even if entries are applied between steps. The transaction fails if a compaction passes that revision between two
 * steps. `reservation` owns its resources, so they are released even if the steps are abandoned.
 */
export function* readTxn(keyspace: Keyspace, request: TxnRequest, reservation: Reservation): Steps<Outcome> {
  // The choice keeps this store and lessor, even if a snapshot from the leader replaces the keyspace's between two steps.
  const { revision } = keyspace.store;
  const choice = new PathChoice(keyspace, request, revision, reservation);
  const pin = choice.store.pin(revision);
  reservation.keep({ close: () => pin.release() });
  yield* resume(choice, choice.advance());
  if (choice.failure !== undefined) return failed(choice.failure instanceof Error ? "unreadable" : choice.failure);
  const execution = new TxnExecution(keyspace, choice, undefined, reservation);
  yield* resume(execution, execution.advance());
  if (execution.isCompacted) return failed("compacted");
  const body = execution.finishBody();
  return body === undefined ? failed(execution.dropReason) : succeeded(revision, body);
}

/**
 * Executes a transaction from the Raft log, at once or as steps. `reservation` accounts for the response's memory, and
 * is undefined if no local caller needs a response. A step throws if the effect depends on a value that cannot be read.
 */
export function applyTxn(
  keyspace: Keyspace,
  request: TxnRequest,
  reservation: Reservation | undefined,
): Outcome | Steps<Outcome> {
  const choice = new PathChoice(keyspace, request, 0, undefined);
  const detour = choice.advance();
  return detour === undefined
    ? applyPath(keyspace, choice, reservation)
    : applyPathAfter(resume(choice, detour), keyspace, choice, reservation);
}

function* applyPathAfter(
  choosing: Steps<void>,
  keyspace: Keyspace,
  choice: PathChoice,
  reservation: Reservation | undefined,
): Steps<Outcome> {
  yield* choosing;
  const result = applyPath(keyspace, choice, reservation);
  return "next" in result ? yield* result : result;
}

function applyPath(
  keyspace: Keyspace,
  choice: PathChoice,
  reservation: Reservation | undefined,
): Outcome | Steps<Outcome> {
  const { failure } = choice;
  if (typeof failure === "string") return failed(failure);
  if (failure !== undefined) throw failure;
  const write = choice.store.beginWrite();
  const execution = new TxnExecution(keyspace, choice, write, reservation);
  const detour = execution.advance();
  return detour === undefined ? commit(write, execution) : commitAfter(resume(execution, detour), write, execution);
}

function* commitAfter(executing: Steps<void>, write: WriteTransaction, execution: TxnExecution): Steps<Outcome> {
  yield* executing;
  return commit(write, execution);
}

/** The commit is in the last step, so that no caller reads the new revision before it is published. */
function commit(write: WriteTransaction, execution: TxnExecution): Outcome {
  assert(!execution.isCompacted, "nothing is compacted while an entry is applied");
  const { revision, firstRow, endRow } = write;
  const body = execution.finishBody();
  write.commit();
  const error = body === undefined ? execution.dropReason : undefined;
  return { error, revision, body: body ?? [], firstRow, endRow, compaction: undefined };
}

/** True when both branches hold nothing but ranges: such a transaction does not go through the log. */
export function isReadOnly(request: TxnRequest): boolean {
  return request.success.every(isRange) && request.failure.every(isRange);
}

/** True when a read-only transaction may be served without confirming that this member is up to date. */
export function isSerializable(request: TxnRequest): boolean {
  const isSerializableRange = (operation: RequestOp) => operation.kind === "range" && operation.range.serializable;
  return request.success.every(isSerializableRange) && request.failure.every(isSerializableRange);
}

function isRange(operation: RequestOp): boolean {
  return operation.kind === "range";
}
