/** Put and delete inside a write transaction, with the lease attachments they change. */
import { assert } from "../../base/assert.ts";
import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import type { Handles } from "../../base/handles.ts";
import { DeleteRangeResponseTag } from "../../gen/fields/etcdserverpb.ts";
import { RESPONSE_COPY_SIZE_MAX } from "./limits.ts";
import type { Reservation } from "../../transport/admission/mod.ts";
import type { Keyspace } from "../keyspace/mod.ts";
import { NO_ROW, type RangeJob, RecordView, type WriteTransaction } from "../mvcc/mod.ts";
import { type DeleteRangeRequest, newRangeRequest, type PutRequest } from "../../transport/wire/mod.ts";
import type { Steps } from "../../base/steps.ts";
import type { DeletedResult } from "./response.ts";

true satisfies Handles<PutRequest, "key" | "value" | "lease" | "prevKv" | "ignoreValue" | "ignoreLease">;
true satisfies Handles<DeleteRangeRequest, "key" | "rangeEnd" | "prevKv">;

const previous = new RecordView();

/**
 * Puts a key. The caller has checked that the lease exists, and for `ignoreValue` or `ignoreLease` that the key does.
 * For `ignoreValue`, it has also loaded the old value.
 */
export function putIn(keyspace: Keyspace, write: WriteTransaction, request: PutRequest): void {
  const { store, lessor } = keyspace;
  let { value, lease } = request;
  if (request.ignoreValue || request.ignoreLease) {
    const row = write.getRow(request.key, 0);
    assert(row !== NO_ROW, "a key whose value or lease is kept exists");
    if (request.ignoreLease) lease = store.lease(row);
    if (request.ignoreValue) {
      store.readRecord(row, previous);
      value = previous.value();
    }
  }
  write.put(request.key, value, lease);
  const replaced = write.previousRow;
  const oldLease = replaced !== NO_ROW && store.hasLease(replaced) ? store.lease(replaced) : 0n;
  if (oldLease === lease) return;
  if (oldLease !== 0n) lessor.detach(oldLease, request.key);
  if (lease !== 0n) lessor.attach(lease, request.key);
}

/**
 * Runs a range job to its end. The job fails if a compaction removes its revision, or if a sort cannot read a value.
 * Its memory is charged to `reservation`, which also closes the job. If that memory is refused, the reservation is
 * ended and the job stops early with "done", so the caller must check `reservation.isOver`.
 */
export function* finishRange(job: RangeJob, reservation: Reservation): Steps<"done" | "compacted" | "unreadable"> {
  reservation.keep(job);
  job.allowance = reservation;
  // If the caller has already run a step of the job, wait for the reads of values that it began.
  if (job.wait !== undefined) yield job.wait;
  let held = 0;
  while (!reservation.isOver) {
    const state = job.step(JOB_STEP_BUDGET);
    if (state === "compacted" || state === "unreadable") return state;
    let size = job.heldSize;
    // A small result is copied whole. A large one is streamed, and needs memory for at least its largest record.
    if (state === "done") size += job.size <= RESPONSE_COPY_SIZE_MAX ? job.size : job.largestSize;
    if (!reservation.tryHold(size - held)) reservation.end();
    held = size;
    if (state === "done") return state;
    yield job.wait;
  }
  return "done";
}

/**
 * Deletes a range step by step. If the request has `prevKv`, the deleted records are returned, and their memory is
 * charged to `reservation`. Without a reservation no caller waits for the response, so they are not collected.
 */
export function* deleteSteps(
  keyspace: Keyspace,
  write: WriteTransaction,
  request: DeleteRangeRequest,
  reservation: Reservation | undefined,
): Steps<DeletedResult> {
  const prevKvs = request.prevKv && reservation !== undefined
    ? yield* previousRecords(write, request.key, request.rangeEnd, reservation)
    : undefined;
  if (prevKvs !== undefined) prevKvs.tag = DeleteRangeResponseTag.prevKvs;
  const job = write.deleteRange(request.key, request.rangeEnd);
  while (!job.step(JOB_STEP_BUDGET)) yield;
  if (job.leasedCount > 0) yield* detachDeleted(keyspace, job.firstRow, job.endRow);
  return { deleted: job.deleted, prevKvs };
}

/** The records that the transaction is about to replace or delete. */
export function* previousRecords(
  write: WriteTransaction,
  key: Uint8Array,
  rangeEnd: Uint8Array,
  reservation: Reservation,
): Steps<RangeJob> {
  const job = write.openRange(newRangeRequest(key, rangeEnd));
  assert(typeof job !== "string", "the head can be read");
  const state = yield* finishRange(job, reservation);
  assert(state === "done", "nothing is compacted while an entry is applied");
  return job;
}

function* detachDeleted(keyspace: Keyspace, firstRow: number, endRow: number): Steps<void> {
  const { store, lessor } = keyspace;
  for (let tombstone = firstRow, visited = 1; tombstone < endRow; tombstone++, visited++) {
    const row = store.previousRow(tombstone);
    if (store.hasLease(row)) lessor.detach(store.lease(row), store.key(row));
    if (visited % JOB_STEP_BUDGET === 0) yield;
  }
}
