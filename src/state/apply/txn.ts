/**
 * Executes transactions by etcd's rules. First all comparisons, including those of nested transactions, are evaluated
 * on the state before the transaction. Then the chosen operations are checked, and only if all can succeed is anything
 * written.
 */
import { assert } from "../../base/assert.ts";
import { compareBytes, EMPTY_BYTES } from "../../base/bytes.ts";
import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import type { Handles } from "../../base/handles.ts";
import type { Reservation } from "../../transport/admission/mod.ts";
import type { Keyspace } from "../keyspace/mod.ts";
import {
  NO_ROW,
  type RangeJob,
  type RangeQuery,
  RECORD_FULL,
  RecordView,
  type RevisionError,
  type Store,
  ValueWindow,
  type WriteTransaction,
} from "../mvcc/mod.ts";
import {
  type Compare,
  CompareResult,
  CompareTarget,
  type DeleteRangeRequest,
  newRangeRequest,
  type PutRequest,
  type RequestOp,
  type TxnRequest,
} from "../../transport/wire/mod.ts";
import type { Steps } from "../../base/steps.ts";
import { type ApplyError, failed, type Outcome, StepBudget, succeeded } from "./outcome.ts";
import { deleteSteps, finishRange, previousRecords, putIn } from "./operations.ts";
import {
  deleteResult,
  nestedTxnResult,
  type OperationResult,
  putResult,
  rangeResult,
  txnBody,
  type TxnResult,
} from "./response.ts";
import { DeletedRanges } from "./txn_writes.ts";
import { withValue } from "./values.ts";

true satisfies Handles<TxnRequest, "compare" | "success" | "failure">;
true satisfies Handles<Record<RequestOp["kind"], unknown>, "range" | "put" | "delete" | "txn" | "none">;

/** The state that a transaction reads: the store at one revision, or the write transaction with its own writes. */
interface View {
  /** The revision that comparisons read. 0 means the current state, which nothing else changes meanwhile. */
  readonly revision: number;
  openRange(query: RangeQuery): RangeJob | RevisionError;
}

/**
 * Executes a read-only transaction, which is not replicated. All reads use the revision that is current at the start,
 * even if entries are applied between steps. The transaction fails if a compaction passes that revision between two
 * steps. `reservation` owns its resources, so they are released even if the steps are abandoned.
 */
export function* readTxn(keyspace: Keyspace, request: TxnRequest, reservation: Reservation): Steps<Outcome> {
  // Keep using this store and lessor, even if a snapshot from the leader replaces the keyspace's between two steps.
  const { store, lessor } = keyspace;
  const { revision } = store;
  const pin = store.pin(revision);
  reservation.keep({ close: () => pin.release() });
  const view: View = {
    revision,
    openRange: (query) => store.openRange(query.revision <= 0 ? { ...query, revision } : query),
  };
  const path = yield* choosePath(store, view, request, reservation);
  if (path === undefined) return failed(reservation.isOver ? "response_too_large" : "compacted");
  if (path instanceof Error) return failed("unreadable");
  const error = yield* new BranchCheck({ store, lessor }, path, revision).check(request);
  if (error !== undefined) return failed(error);
  const execution = newExecution(keyspace, view, undefined, path, reservation);
  const result = yield* execute(execution, request);
  if (result === undefined) return failed("compacted");
  const body = yield* txnBody(result, reservation);
  return body === undefined ? failed(execution.dropReason) : succeeded(revision, body);
}

/**
 * Executes a transaction from the Raft log. `reservation` accounts for the response's memory, and is undefined if no
 * local caller needs a response.
 */
export function* applyTxn(
  keyspace: Keyspace,
  request: TxnRequest,
  reservation: Reservation | undefined,
): Steps<Outcome> {
  const { store } = keyspace;
  const before: View = { revision: 0, openRange: (query) => store.openRange(query) };
  const path = yield* choosePath(store, before, request, undefined);
  assert(path !== undefined, "nothing is compacted while an entry is applied");
  if (path instanceof Error) throw path;
  const error = yield* new BranchCheck(keyspace, path, store.revision).check(request);
  if (error !== undefined) return failed(error);
  const write = store.beginWrite();
  const firstRow = write.firstRow;
  const view: View = { revision: 0, openRange: (query) => write.openRange(query) };
  const execution = newExecution(keyspace, view, write, path, reservation);
  const result = yield* execute(execution, request);
  assert(result !== undefined, "nothing is compacted while an entry is applied");
  const { revision, endRow } = write;
  const body = reservation === undefined ? [] : yield* txnBody(result, reservation);
  // The commit is in the last step, so that no caller reads the new revision before it is published.
  write.commit();
  const outcome: Outcome = { error: undefined, revision, body: [], firstRow, endRow, compaction: undefined };
  return body === undefined ? { ...outcome, error: execution.dropReason } : { ...outcome, body };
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

/** The chosen branch of every transaction of the tree, in the order in which execution meets them. */
class Path {
  readonly #choices: readonly boolean[];
  #next = 0;

  constructor(choices: readonly boolean[]) {
    this.#choices = choices;
  }

  take(): boolean {
    assert(this.#next < this.#choices.length, "every transaction of the tree has a choice");
    return this.#choices[this.#next++];
  }
}

/**
 * Evaluates the comparisons, and returns the chosen branches. Returns undefined if the view's revision was compacted
 * between two steps or `reservation` refused memory, and an error if a compared value could not be read. Log entries
 * have no reservation here: they are applied one at a time, and must not be refused.
 */
function* choosePath(
  store: Store,
  view: View,
  request: TxnRequest,
  reservation: Reservation | undefined,
): Steps<boolean[] | Error | undefined> {
  const choices: boolean[] = [];
  const choice: Choice = { store, view, choices, reservation, pace: new StepBudget(), error: undefined };
  return (yield* choose(choice, request)) ? choices : choice.error;
}

/** The state that a transaction and its nested transactions share while their branches are chosen. */
interface Choice {
  readonly store: Store;
  readonly view: View;
  readonly choices: boolean[];
  readonly reservation: Reservation | undefined;
  readonly pace: StepBudget;
  error: Error | undefined;
}

/** Returns false if a comparison could not be evaluated, for one of the reasons that `choosePath` lists. */
function* choose(choice: Choice, request: TxnRequest): Steps<boolean> {
  const { store, view, choices, pace } = choice;
  let holds: boolean | undefined = true;
  for (const compare of request.compare) {
    if (compare.rangeEnd.length > 0) holds = yield* compareRange(choice, compare);
    else if (mayNeedDisk(store, compare)) holds = yield* compareValue(choice, compare);
    else holds = compareRow(choice, compare, store.getRow(compare.key, view.revision));
    if (holds === undefined) return false;
    if (!holds) break;
    if (pace.countOperation()) yield;
  }
  choices.push(holds);
  for (const operation of holds ? request.success : request.failure) {
    if (operation.kind === "txn" && !(yield* choose(choice, operation.txn))) return false;
    if (pace.countOperation()) yield;
  }
  return true;
}

const record = new RecordView();

function mayNeedDisk(store: Store, compare: Compare): boolean {
  return compare.target === CompareTarget.VALUE && store.hasStubs;
}

function* compareValue(choice: Choice, compare: Compare): Steps<boolean | undefined> {
  const { store, view, reservation } = choice;
  const row = store.getRow(compare.key, view.revision);
  if (store.isInMemory(row)) return compareRow(choice, compare, row);
  const size = store.recordSize(row, RECORD_FULL);
  if (!tryHold(reservation, size)) return undefined;
  const holds = yield* withValue(store, row, () => compareRow(choice, compare, row));
  reservation?.give(size);
  if (!(holds instanceof Error)) return holds;
  choice.error = holds;
  return undefined;
}

function* compareRange(choice: Choice, compare: Compare): Steps<boolean | undefined> {
  const { store, view, reservation, pace } = choice;
  const job = view.openRange(newRangeRequest(compare.key, compare.rangeEnd));
  if (typeof job === "string") return undefined;
  reservation?.keep(job);
  const window = new ValueWindow(store, "scan");
  try {
    if (!(yield* finish(job, reservation))) return undefined;
    pace.spend(job.spent);
    let holds = job.rowCount > 0 || compareRow(choice, compare, NO_ROW);
    for (let i = 0; i < job.rowCount && holds; i++) {
      if (i >= window.end && mayNeedDisk(store, compare)) {
        reservation?.give(window.size);
        window.loadFrom(job.rows, i, job.rowCount);
        if (!tryHold(reservation, window.size)) return undefined;
        if (window.wait !== undefined) yield window.wait;
        choice.error = window.error;
        if (choice.error !== undefined) return undefined;
      }
      holds = compareRow(choice, compare, job.row(i));
      if (pace.countOperation()) yield;
    }
    reservation?.give(job.heldSize + window.size);
    return holds;
  } finally {
    window.close();
    job.close();
  }
}

/** Runs a comparison's range job to its end. Returns false if its revision was compacted, or memory was refused. */
function* finish(job: RangeJob, reservation: Reservation | undefined): Steps<boolean> {
  for (;;) {
    const held = job.heldSize;
    const state = job.step(JOB_STEP_BUDGET);
    if (state === "compacted") return false;
    if (!tryHold(reservation, job.heldSize - held)) return false;
    if (state === "done") return true;
    yield;
  }
}

/** Reserves `size` bytes. If they are refused, ends `reservation` and returns false. */
function tryHold(reservation: Reservation | undefined, size: number): boolean {
  if (reservation === undefined || reservation.tryHold(size)) return true;
  reservation.end();
  return false;
}

true satisfies Handles<
  Compare,
  "result" | "target" | "key" | "rangeEnd" | "version" | "createRevision" | "modRevision" | "value" | "lease"
>;
true satisfies Handles<typeof CompareTarget, "VERSION" | "CREATE" | "MOD" | "VALUE" | "LEASE">;
true satisfies Handles<typeof CompareResult, "EQUAL" | "GREATER" | "LESS" | "NOT_EQUAL">;

/** A missing key compares as one whose numbers are all 0, except that no comparison of its value holds. */
function compareRow({ store, pace }: Choice, compare: Compare, row: number): boolean {
  const exists = row !== NO_ROW;
  if (exists) store.readHead(row, record);
  switch (compare.target) {
    case CompareTarget.VALUE:
      if (!exists) return false;
      store.readRecord(row, record);
      pace.spend(record.valueSize >> 8);
      return isResult(compare, compareBytes(record.value(), compare.value));
    case CompareTarget.CREATE:
      return isResult(compare, (exists ? record.createRevision : 0) - compare.createRevision);
    case CompareTarget.MOD:
      return isResult(compare, (exists ? record.modRevision : 0) - compare.modRevision);
    case CompareTarget.VERSION:
      return isResult(compare, (exists ? record.version : 0) - compare.version);
    case CompareTarget.LEASE: {
      const lease = exists ? record.lease : 0n;
      return isResult(compare, lease < compare.lease ? -1 : lease > compare.lease ? 1 : 0);
    }
    default:
      // An undefined target compares equal, as in etcd.
      return isResult(compare, 0);
  }
}

function isResult(compare: Compare, order: number): boolean {
  switch (compare.result) {
    case CompareResult.EQUAL:
      return order === 0;
    case CompareResult.NOT_EQUAL:
      return order !== 0;
    case CompareResult.GREATER:
      return order > 0;
    case CompareResult.LESS:
      return order < 0;
    default:
      return true;
  }
}

/** Finds whatever could fail in the chosen branches, before anything is written. */
class BranchCheck {
  readonly #keyspace: Pick<Keyspace, "store" | "lessor">;
  readonly #path: Path;
  /** The newest revision that the transaction may read. */
  readonly #revision: number;
  /** Deletions of the earlier operations. They are gathered, and sorted only when a put needs them. */
  readonly #deletions: DeleteRangeRequest[] = [];
  #deleted: DeletedRanges | undefined;
  readonly #pace = new StepBudget();

  constructor(keyspace: Pick<Keyspace, "store" | "lessor">, path: readonly boolean[], revision: number) {
    this.#keyspace = keyspace;
    this.#path = new Path(path);
    this.#revision = revision;
  }

  *check(request: TxnRequest): Steps<ApplyError | undefined> {
    for (const operation of this.#path.take() ? request.success : request.failure) {
      const error = operation.kind === "txn" ? yield* this.check(operation.txn) : this.#checkOperation(operation);
      if (error !== undefined) return error;
      if (this.#pace.countOperation()) yield;
    }
    return undefined;
  }

  #checkOperation(operation: Exclude<RequestOp, { readonly kind: "txn" }>): ApplyError | undefined {
    switch (operation.kind) {
      case "range":
        return this.#checkRevision(operation.range.revision);
      case "put":
        return this.#checkPut(operation.put);
      case "delete":
        this.#deletions.push(operation.delete);
        return undefined;
      case "none":
        return undefined;
    }
  }

  #checkRevision(asked: number): ApplyError | undefined {
    if (asked === 0) return undefined;
    if (asked > this.#revision) return "future_revision";
    return asked < this.#keyspace.store.compactRevision ? "compacted" : undefined;
  }

  #checkPut({ key, lease, ignoreValue, ignoreLease }: PutRequest): ApplyError | undefined {
    const { store, lessor } = this.#keyspace;
    if (lease !== 0n && !lessor.has(lease)) return "lease_not_found";
    if (!ignoreValue && !ignoreLease) return undefined;
    return store.getRow(key, 0) === NO_ROW || this.#isDeleted(key) ? "key_not_found" : undefined;
  }

  #isDeleted(key: Uint8Array): boolean {
    if (this.#deletions.length > 0) {
      this.#deleted ??= new DeletedRanges();
      for (const deletion of this.#deletions) this.#deleted.add(deletion);
      this.#deletions.length = 0;
    }
    return this.#deleted?.contains(key) ?? false;
  }
}

/** The state that a transaction and its nested transactions share while they are executed. */
interface Execution {
  readonly keyspace: Keyspace;
  readonly view: View;
  readonly write: WriteTransaction | undefined;
  readonly path: Path;
  readonly reservation: Reservation | undefined;
  readonly pace: StepBudget;
  /** The error to report instead of the response if `reservation` has ended. */
  dropReason: "response_too_large" | "unreadable";
}

function newExecution(
  keyspace: Keyspace,
  view: View,
  write: WriteTransaction | undefined,
  path: readonly boolean[],
  reservation: Reservation | undefined,
): Execution {
  return {
    keyspace,
    view,
    write,
    path: new Path(path),
    reservation,
    pace: new StepBudget(),
    dropReason: "response_too_large",
  };
}

/** Executes the chosen branch. Returns undefined if a revision that it reads has been compacted. */
function* execute(execution: Execution, request: TxnRequest): Steps<TxnResult | undefined> {
  const { keyspace, view, write, path, reservation, pace } = execution;
  const holds = path.take();
  const operations: OperationResult[] = [];
  for (const operation of holds ? request.success : request.failure) {
    switch (operation.kind) {
      case "range": {
        // No caller reads the response, so the range is skipped: it changes nothing.
        if (reservation === undefined || reservation.isOver) break;
        const job = view.openRange(operation.range);
        if (typeof job === "string") return undefined;
        const state = yield* finishRange(job, reservation);
        if (state === "compacted") return undefined;
        if (state === "unreadable") {
          execution.dropReason = state;
          reservation.end();
        }
        pace.spend(job.spent);
        operations.push(rangeResult(job, view.revision === 0 ? job.headerRevision : view.revision));
        break;
      }
      case "put": {
        assert(write !== undefined, "a transaction with a put is written");
        const { put } = operation;
        const prevKv = put.prevKv && reservation !== undefined
          ? yield* previousRecords(write, put.key, EMPTY_BYTES, reservation)
          : undefined;
        if (put.ignoreValue && keyspace.store.hasStubs) {
          const error = yield* withValue(keyspace.store, write.getRow(put.key, 0), () => putIn(keyspace, write, put));
          if (error instanceof Error) throw error;
        } else putIn(keyspace, write, put);
        // Yield after a put with `ignoreValue`: it copies the old value, which may be far larger than the request.
        if (put.ignoreValue) pace.spend(JOB_STEP_BUDGET);
        operations.push(putResult(write.revision, prevKv));
        break;
      }
      case "delete": {
        assert(write !== undefined, "a transaction with a deletion is written");
        const deleted = yield* deleteSteps(keyspace, write, operation.delete, reservation);
        if (operation.delete.rangeEnd.length > 0) pace.spend(JOB_STEP_BUDGET);
        operations.push(deleteResult(write.revision, deleted));
        break;
      }
      case "txn": {
        const nested = yield* execute(execution, operation.txn);
        assert(nested !== undefined, "a nested transaction is part of an entry");
        operations.push(nestedTxnResult(nested));
        break;
      }
      case "none":
        // Validation keeps clients' empty operations out of the log. etcd also skips them.
        break;
    }
    if (pace.countOperation()) yield;
  }
  return { succeeded: holds, operations };
}
