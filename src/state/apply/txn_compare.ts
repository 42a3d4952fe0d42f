/** Evaluates the comparisons of a transaction. */
import { compareBytes } from "../../base/bytes.ts";
import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import type { Handles } from "../../base/handles.ts";
import type { Reservation } from "../../transport/admission/mod.ts";
import { NO_ROW, type RangeJob, RECORD_FULL, RecordView, type Store, ValueWindow } from "../mvcc/mod.ts";
import { type Compare, CompareResult, CompareTarget, newRangeRequest } from "../../transport/wire/mod.ts";
import type { Steps } from "../../base/steps.ts";
import type { StepBudget } from "./outcome.ts";
import { withValue } from "./values.ts";

/** What the comparisons of a transaction and of its nested transactions share. */
export interface Comparisons {
  readonly store: Store;
  /** The revision that they read. 0 means the current state, which nothing else changes meanwhile. */
  readonly revision: number;
  /** Log entries have none: they are applied one at a time, and must not be refused. */
  readonly reservation: Reservation | undefined;
  readonly pace: StepBudget;
}

/**
 * Whether a comparison holds. It is undefined if the revision was compacted between two steps or the reservation
 * refused memory, and an error if a compared value could not be read.
 */
export type Verdict = boolean | Error | undefined;

const record = new RecordView();

export function evaluate(comparisons: Comparisons, compare: Compare): boolean | Steps<Verdict> {
  if (compare.rangeEnd.length > 0) return compareRange(comparisons, compare);
  const { store } = comparisons;
  const row = store.getRow(compare.key, comparisons.revision);
  if (mayNeedDisk(store, compare) && !store.isInMemory(row)) return compareStoredValue(comparisons, compare, row);
  return compareRow(comparisons, compare, row);
}

function mayNeedDisk(store: Store, compare: Compare): boolean {
  return compare.target === CompareTarget.VALUE && store.hasStubs;
}

function* compareStoredValue(comparisons: Comparisons, compare: Compare, row: number): Steps<Verdict> {
  const { store, reservation } = comparisons;
  const size = store.recordSize(row, RECORD_FULL);
  if (!tryHold(reservation, size)) return undefined;
  const verdict = yield* withValue(store, row, () => compareRow(comparisons, compare, row));
  reservation?.give(size);
  return verdict;
}

function* compareRange(comparisons: Comparisons, compare: Compare): Steps<Verdict> {
  const { store, revision, reservation, pace } = comparisons;
  const job = store.openRange({ ...newRangeRequest(compare.key, compare.rangeEnd), revision });
  if (typeof job === "string") return undefined;
  reservation?.keep(job);
  const window = new ValueWindow(store, "scan");
  try {
    if (!(yield* finish(job, reservation))) return undefined;
    pace.spend(job.spent);
    let holds = job.rowCount > 0 || compareRow(comparisons, compare, NO_ROW);
    for (let i = 0; i < job.rowCount && holds; i++) {
      if (i >= window.end && mayNeedDisk(store, compare)) {
        reservation?.give(window.size);
        window.loadFrom(job.rows, i, job.rowCount);
        if (!tryHold(reservation, window.size)) return undefined;
        if (window.wait !== undefined) yield window.wait;
        if (window.error !== undefined) return window.error;
      }
      holds = compareRow(comparisons, compare, job.row(i));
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
function compareRow({ store, pace }: Comparisons, compare: Compare, row: number): boolean {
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
