/** Executes the operations on the chosen path of a transaction, and builds its response. */
import { assert } from "../../base/assert.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import { pause, type Resumable, type Steps } from "../../base/steps.ts";
import type { Reservation } from "../../transport/admission/mod.ts";
import type { DeleteRangeRequest, PutRequest, RangeRequest } from "../../transport/wire/mod.ts";
import type { Keyspace } from "../keyspace/mod.ts";
import type { WriteTransaction } from "../mvcc/mod.ts";
import { deleteSteps, finishRange, previousRecords, putIn } from "./operations.ts";
import type { BodyPart } from "./outcome.ts";
import { TxnBody } from "./response.ts";
import type { PathChoice, PathItem } from "./txn_path.ts";
import { withValue } from "./values.ts";

export class TxnExecution implements Resumable {
  /** Whether a revision that the transaction reads has been compacted, which ends the execution. */
  isCompacted = false;
  /** The error to report instead of the response if the reservation has ended. */
  dropReason: "response_too_large" | "unreadable" = "response_too_large";
  readonly #keyspace: Keyspace;
  readonly #choice: PathChoice;
  readonly #write: WriteTransaction | undefined;
  readonly #reservation: Reservation | undefined;
  readonly #body: TxnBody | undefined;
  #position = 0;

  /**
   * Without `write`, the transaction only reads, at the revision of `choice`. `reservation` accounts for the response's
   * memory, and is undefined if no caller needs a response.
   */
  constructor(
    keyspace: Keyspace,
    choice: PathChoice,
    write: WriteTransaction | undefined,
    reservation: Reservation | undefined,
  ) {
    this.#keyspace = keyspace;
    this.#choice = choice;
    this.#write = write;
    this.#reservation = reservation;
    this.#body = reservation && new TxnBody();
  }

  advance(): Steps<void> | undefined {
    const { path, pace } = this.#choice;
    while (this.#position < path.length && !this.isCompacted) {
      if (pace.countOperation()) return pause();
      const detour = this.#execute(path[this.#position++]);
      if (detour !== undefined) return detour;
    }
    // The reservation may end between any two steps, which releases the records.
    return this.isCompacted || this.#reservation?.isOver || this.#body?.encode(pace) !== false ? undefined : pause();
  }

  /** Returns the response after its header, once the execution is done. It is undefined if the reservation has ended. */
  finishBody(): readonly BodyPart[] | undefined {
    if (this.#reservation === undefined) return NO_BODY;
    return this.#reservation.isOver ? undefined : this.#body!.finish();
  }

  #execute(item: PathItem): Steps<void> | undefined {
    switch (item.kind) {
      case "begin":
        return void this.#body?.begin(item.succeeded);
      case "end":
        return void this.#body?.end();
      case "put":
        return this.#put(item.put);
      case "range":
        // If no caller reads the response, the range is skipped: it changes nothing.
        return this.#reservation?.isOver === false ? this.#range(item.range, this.#reservation) : undefined;
      case "delete":
        return this.#delete(item.delete);
      case "none":
        // Validation keeps clients' empty operations out of the log. etcd also skips them.
        return undefined;
    }
  }

  #put(put: PutRequest): Steps<void> | undefined {
    const write = this.#write;
    assert(write !== undefined, "a transaction with a put is written");
    if (put.ignoreValue || (put.prevKv && this.#reservation !== undefined)) return this.#putAfterReads(write, put);
    putIn(this.#keyspace, write, put);
    this.#body?.addPut(write.revision, undefined);
    return undefined;
  }

  /** Executes a put that needs the key's previous record, for its response or for its value. */
  *#putAfterReads(write: WriteTransaction, put: PutRequest): Steps<void> {
    const keyspace = this.#keyspace;
    const prevKv = put.prevKv && this.#reservation !== undefined
      ? yield* previousRecords(write, put.key, EMPTY_BYTES, this.#reservation)
      : undefined;
    if (put.ignoreValue && keyspace.store.hasStubs) {
      const error = yield* withValue(keyspace.store, write.getRow(put.key, 0), () => putIn(keyspace, write, put));
      if (error instanceof Error) throw error;
    } else putIn(keyspace, write, put);
    // Yield after a put with `ignoreValue`: it copies the old value, which may be far larger than the request.
    if (put.ignoreValue) this.#choice.pace.spend(JOB_STEP_BUDGET);
    this.#body?.addPut(write.revision, prevKv);
  }

  *#range(range: RangeRequest, reservation: Reservation): Steps<void> {
    const { store, revision, pace } = this.#choice;
    const job = this.#write?.openRange(range) ?? store.openRange(range.revision <= 0 ? { ...range, revision } : range);
    const state = typeof job === "string" ? "compacted" : yield* finishRange(job, reservation);
    if (typeof job === "string" || state === "compacted") return void (this.isCompacted = true);
    if (state === "unreadable") {
      this.dropReason = state;
      reservation.end();
    }
    pace.spend(job.spent);
    this.#body!.addRange(revision || job.headerRevision, job);
  }

  *#delete(request: DeleteRangeRequest): Steps<void> {
    const write = this.#write;
    assert(write !== undefined, "a transaction with a deletion is written");
    const deleted = yield* deleteSteps(this.#keyspace, write, request, this.#reservation);
    if (request.rangeEnd.length > 0) this.#choice.pace.spend(JOB_STEP_BUDGET);
    this.#body?.addDelete(write.revision, deleted);
  }
}

const NO_BODY: readonly BodyPart[] = [];
