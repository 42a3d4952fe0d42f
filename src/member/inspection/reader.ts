import type { Steps } from "../../base/steps.ts";
import { newRangeRequest } from "../../transport/wire/mod.ts";
import type { ApplyError } from "../../state/apply/mod.ts";
import type { KeySpan } from "../../state/auth/mod.ts";
import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import { DeferredCopy, type RangeJob, RecordView, type Store } from "../../state/mvcc/mod.ts";
import type { Lessor } from "../../state/lease/mod.ts";
import { accessVersion, type Caller, permittedSpans, type Replica } from "../common/mod.ts";
import { clip, unite } from "../../base/key_spans.ts";

/** Thrown by a step of an inspection that cannot continue. */
export class InspectionError extends Error {
  readonly reason: ApplyError;

  constructor(reason: ApplyError) {
    super(reason);
    this.name = "InspectionError";
    this.reason = reason;
  }
}

/** All of a record but its value. */
export interface KeyHead {
  readonly key: Uint8Array;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: bigint;
  readonly valueSize: number;
}

/** No client can name the empty key, which the row of a revision bump has. */
export const CLIENT_KEYS: KeySpan = { start: Uint8Array.of(0), end: undefined };

const record = new RecordView();

/** The state as one caller may read it. */
export class Reader {
  readonly #replica: Replica;
  readonly #caller: Caller;

  constructor(replica: Replica, caller: Caller) {
    this.#replica = replica;
    this.#caller = caller;
  }

  get store(): Store {
    return this.#replica.keyspace.store;
  }

  get lessor(): Lessor {
    return this.#replica.keyspace.lessor;
  }

  /** Returns the sorted spans of keys that the caller may read now. */
  spans(): readonly KeySpan[] {
    const spans = permittedSpans(this.#replica.keyspace.auth, this.#caller, "read");
    if (typeof spans === "string") throw new InspectionError(spans);
    return clip(unite(spans), CLIENT_KEYS);
  }

  /** A value that changes whenever `spans` may have shrunk. */
  get accessVersion(): unknown {
    return accessVersion(this.#replica.keyspace.auth, this.#caller);
  }

  /** The number of keys in a span at a revision; 0: the newest complete one. */
  *count(span: KeySpan, revision: number): Steps<number> {
    const job = yield* this.#range(span, revision, 0);
    const { count } = job;
    job.close();
    return count;
  }

  /** Returns the rows of the first `limit` keys of a span. They are valid only until the next yield. */
  *rows(span: KeySpan, revision: number, limit: number): Steps<number[]> {
    const job = yield* this.#range(span, revision, limit);
    const rows = Array.from({ length: job.rowCount }, (_, position) => job.row(position));
    job.close();
    return rows;
  }

  /** Copies of the rows' records, which stay valid whatever happens to the store. The caller limits their size. */
  *records(rows: readonly number[]): Steps<RecordView[]> {
    const copy = DeferredCopy.of(this.store, rows, "scan");
    if (copy.wait !== undefined) yield copy.wait;
    if (copy.error !== undefined) throw new InspectionError("unreadable");
    let offset = 0;
    return rows.map(() => {
      const view = new RecordView();
      view.read(copy.bytes, offset);
      offset = view.end;
      return view;
    });
  }

  headOf(row: number): KeyHead {
    this.store.readHead(row, record);
    return keyHead(record);
  }

  /** Runs a keys-only range. With a `limit` of 0, the keys are only counted. */
  *#range({ start, end }: KeySpan, revision: number, limit: number): Steps<RangeJob> {
    const job = this.store.openRange({
      ...newRangeRequest(start, end ?? FROM_KEY),
      keysOnly: true,
      revision: revision || this.store.revision,
      limit,
      countOnly: limit === 0,
    }, false);
    if (typeof job === "string") throw new InspectionError(job === "future" ? "future_revision" : job);
    let isDone = false;
    try {
      for (let state = job.step(JOB_STEP_BUDGET); state !== "done"; state = job.step(JOB_STEP_BUDGET)) {
        if (state === "compacted") throw new InspectionError(state);
        yield;
      }
      isDone = true;
      return job;
    } finally {
      // This also closes the job if the generator is ended early because the caller has left.
      if (!isDone) job.close();
    }
  }
}

export function keyHead(record: RecordView): KeyHead {
  const { createRevision, modRevision, version, lease, valueSize } = record;
  return { key: record.key(), createRevision, modRevision, version, lease, valueSize };
}

const FROM_KEY = new Uint8Array(1);
