import { EMPTY_BYTES } from "../../base/bytes.ts";
import { beginJob, jobOf, type JobState, type Steps } from "../../base/steps.ts";
import {
  type ApplyError,
  checkAccess,
  failed,
  finishRange,
  type FoundRange,
  isPermittedSoFar,
  isSerializable,
  type Outcome,
  readTxn,
  RESPONSE_COPY_SIZE_MAX,
  type SmallRange,
} from "../../state/apply/mod.ts";
import type { AuthStore, Requester } from "../../state/auth/mod.ts";
import { Reservation, Use } from "../../transport/admission/mod.ts";
import { retryWithRoom } from "../../transport/rpc/call/mod.ts";
import type { Keyspace } from "../../state/keyspace/mod.ts";
import type { RangeJob } from "../../state/mvcc/mod.ts";
import { RaftOperation, type RangeRequest, type TxnRequest } from "../../transport/wire/mod.ts";
import {
  accessVersion,
  type Caller,
  type Common,
  type EntryTimeline,
  isRestricted,
  type MemberError,
  READ_ONLY_TXN,
  repeatWhileOutdated,
  type WaitingCall,
} from "../common/mod.ts";
import type { Requests } from "../loop/mod.ts";

export interface StateReadsParts extends Pick<Common, "clock" | "statistics" | "replica" | "runJob"> {
  readonly requests: Requests;
  readonly timeline: () => EntryTimeline;
}

/**
 * "response_too_large" means that no memory could be reserved for the result. A range read waits for memory, so it
 * fails only if its result can never fit.
 */
export type ReadError = ApplyError | MemberError;

/**
 * Receives the records found, or an error. `held` reserves their memory, and must end with the response. Without `held`
 * the result is small, and has to be copied before the callback returns.
 */
export type RangeSettle = (found: SmallRange | FoundRange | ReadError, held: Reservation | undefined) => void;

/** Options for reading one part of a range response that is sent in several parts. */
export interface PartOptions {
  /** Whether the result's count includes the keys beyond the request's limit. */
  readonly withCount: boolean;
  /** Reserves memory for this part and perhaps others of the response. It ends with the call, or if the read fails. */
  readonly held: Reservation;
}

export type PartSettle = (found: FoundRange | ReadError) => void;

/** Receives a successful outcome, or the error. */
export type TxnSettle = (outcome: Outcome | ReadError) => void;

/** The work budget of a range's first step. A range that needs more continues as a job. */
const SMALL_RANGE_BUDGET = 100;
/** A result up to this size needs no reservation even if its client's memory budget is nearly used up. */
const TINY_RESULT_SIZE_MAX = 1024;

/** Reads of keys: they wait until the state is new enough, and long ones are done in steps. */
export class StateReads {
  readonly #parts: StateReadsParts;

  constructor(parts: StateReadsParts) {
    this.#parts = parts;
  }

  /** Reads a range. Unless the request is serializable, it first waits until every acknowledged write is applied. */
  range(caller: Caller, call: WaitingCall, request: RangeRequest, settle: RangeSettle): void {
    const { requests, clock } = this.#parts;
    const sinceMs = call.startMs ?? clock.monotonicMs();
    if (request.serializable || requests.canReadNow) this.#range(caller, call, request, settle, sinceMs, sinceMs);
    else this.#rangeLater(caller, call, keep(request), settle, sinceMs);
  }

  /** Runs a range after a ReadIndex round. It is separate from `range`, so that other reads allocate no closure. */
  #rangeLater(caller: Caller, call: WaitingCall, kept: RangeRequest, settle: RangeSettle, sinceMs: number): void {
    const { requests, clock, statistics } = this.#parts;
    requests.linearizableRead((error) => {
      const nowMs = clock.monotonicMs();
      if (error === undefined) return this.#range(caller, call, kept, settle, sinceMs, nowMs);
      statistics.requestSeconds.observe(RaftOperation.RANGE, false, nowMs - sinceMs);
      this.#respond(nowMs, settle, error);
    }, call);
  }

  /**
   * Reads a range as one part of a longer response, and counts the part's memory in `held`. `request` must not refer to
   * a buffer that will be reused.
   */
  rangePart(
    caller: Caller,
    call: WaitingCall,
    request: RangeRequest,
    { withCount, held }: PartOptions,
    settle: PartSettle,
  ): void {
    const open = (error: MemberError | undefined): void => {
      const job = error ?? this.#check(caller, request) ?? this.#open(request, withCount);
      if (typeof job !== "string") return this.#finish(caller, call, request, job, held, settle);
      held.end();
      settle(job);
    };
    if (request.serializable) open(undefined);
    else this.#parts.requests.linearizableRead(open, call);
  }

  /**
   * Executes a read-only transaction at one revision, and counts the result's memory in `held`. `request` must not
   * refer to a buffer that will be reused.
   */
  txn(caller: Caller, call: WaitingCall, request: TxnRequest, held: Reservation, settle: TxnSettle): void {
    const { clock, statistics } = this.#parts;
    const sinceMs = clock.monotonicMs();
    const count = (hasSucceeded: boolean): void =>
      statistics.requestSeconds.observe(READ_ONLY_TXN, hasSucceeded, clock.monotonicMs() - sinceMs);
    const run = (error: MemberError | undefined): void => {
      const startMs = clock.monotonicMs();
      if (error !== undefined) {
        count(false);
        held.end();
        return this.#respond(startMs, settle, error);
      }
      this.#runSteps(call, held, this.#txnSteps(caller, request, held), (outcome) => {
        count(outcome.error === undefined);
        this.#respond(startMs, settle, outcome.error ?? outcome);
      });
    };
    if (isSerializable(request)) run(undefined);
    else this.#parts.requests.linearizableRead(run, call);
  }

  /** Executes a range. It arrived at `sinceMs`, and the state was new enough for it at `startMs`. */
  #range(
    caller: Caller,
    call: WaitingCall,
    request: RangeRequest,
    settle: RangeSettle,
    sinceMs: number,
    startMs: number,
    granted?: Reservation,
  ): void {
    const { store } = this.#parts.replica.keyspace;
    const copySizeMax = call.budget.isTight || call.budget.isCrowded ? TINY_RESULT_SIZE_MAX : RESPONSE_COPY_SIZE_MAX;
    const denied = this.#check(caller, request);
    const key = denied === undefined && granted === undefined ? store.getAtOnce(request, copySizeMax) : undefined;
    if (key !== undefined) {
      this.#countRange(true, sinceMs, startMs);
      return this.#respond(startMs, settle, key);
    }
    const job = denied ?? this.#open(request, true);
    if (typeof job === "string") {
      granted?.end();
      this.#countRange(false, sinceMs, startMs);
      return this.#respond(startMs, settle, job);
    }
    // Most ranges are small, finish at once and are copied, so they need no reservation.
    if (granted === undefined && job.step(SMALL_RANGE_BUDGET) === "done" && job.size <= copySizeMax && job.isInMemory) {
      this.#countRange(true, sinceMs, startMs);
      return this.#respond(startMs, settle, job);
    }
    this.#finishRange(caller, call, keep(request), settle, sinceMs, startMs, job, granted);
  }

  /**
   * Finishes reading a large range. If no memory can be reserved for the result, it waits for memory and then runs the
   * request again on the newer state.
   */
  #finishRange(
    caller: Caller,
    call: WaitingCall,
    request: RangeRequest,
    settle: RangeSettle,
    sinceMs: number,
    startMs: number,
    job: RangeJob,
    held: Reservation = new Reservation(call.budget, Use.RESULT),
  ): void {
    const again = (granted: Reservation): void => this.#range(caller, call, request, settle, sinceMs, startMs, granted);
    this.#finish(caller, call, request, job, held, (found) => {
      if (found === "response_too_large" && retryWithRoom(call, held, this.#parts, again)) return;
      const isFound = typeof found !== "string";
      this.#countRange(isFound, sinceMs, startMs);
      this.#respond(startMs, settle, found, isFound ? held : undefined);
    });
  }

  /** Calls `settle` with the read's start time set in the timeline, so that a slow response can be explained. */
  #respond<Found>(
    startMs: number,
    settle: (found: Found, held: Reservation | undefined) => void,
    found: NoInfer<Found>,
    held?: Reservation,
  ): void {
    const timeline = this.#parts.timeline();
    timeline.readStartMs = startMs;
    try {
      settle(found, held);
    } finally {
      timeline.readStartMs = NaN;
    }
  }

  #countRange(hasSucceeded: boolean, sinceMs: number, startMs: number): void {
    const { clock, statistics } = this.#parts;
    const nowMs = clock.monotonicMs();
    (hasSucceeded ? statistics.rangeSeconds : statistics.failedRangeSeconds).observe((nowMs - startMs) / 1000);
    statistics.requestSeconds.observe(RaftOperation.RANGE, hasSucceeded, nowMs - sinceMs);
  }

  /** Why the caller may not read this; undefined if it may. */
  #check(caller: Caller, request: RangeRequest): ApplyError | undefined {
    const { auth } = this.#parts.replica.keyspace;
    return isRestricted(auth, caller) ? checkRead(auth, caller, request) : undefined;
  }

  /** Opens a range at the revision asked for, or at the newest complete one. */
  #open(request: RangeRequest, withCount: boolean): RangeJob | ApplyError {
    const { keyspace: { store }, headRevision } = this.#parts.replica;
    const revision = request.revision <= 0 ? headRevision : request.revision;
    const job = store.openRange(revision === request.revision ? request : { ...request, revision }, withCount);
    return job === "future" ? "future_revision" : job;
  }

  /** Runs a range to completion. If the range fails, `held` is ended. */
  #finish(
    caller: Caller,
    call: WaitingCall,
    request: RangeRequest,
    job: RangeJob,
    held: Reservation,
    settle: PartSettle,
  ): void {
    // The client left while its read waited. Close the job here, since no step will run that hands it to `held`.
    if (call.isClosed) {
      job.close();
      return held.end();
    }
    const { keyspace } = this.#parts.replica;
    const version = accessVersion(keyspace.auth, caller);
    this.#runSteps(call, held, finishRange(job, held), (state) => {
      const denied = version === accessVersion(keyspace.auth, caller) ? undefined : this.#check(caller, request);
      if (state === "done" && !held.isOver && denied === undefined) return settle(job);
      held.end();
      settle(denied ?? (state === "done" ? "response_too_large" : state));
    });
  }

  *#txnSteps(caller: Caller, request: TxnRequest, held: Reservation): Steps<Outcome> {
    const { keyspace } = this.#parts.replica;
    const { auth } = keyspace;
    const version = accessVersion(auth, caller);
    const check = () => repeatWhileOutdated(auth, () => txnAccess(keyspace, caller, request));
    const denied = isRestricted(auth, caller) ? yield* check() : undefined;
    if (denied !== undefined) return failed(denied);
    const outcome = yield* readTxn(keyspace, request, held);
    const revoked = version === accessVersion(auth, caller) || !isRestricted(auth, caller) ? undefined : yield* check();
    return revoked === undefined ? outcome : failed(revoked);
  }

  /** Runs the first step now, and the others as a job charged to the client, as long as the call is open. */
  #runSteps<T>(call: WaitingCall, held: Reservation, steps: Steps<T>, onDone: (result: T) => void): void {
    const job = jobOf(steps, onDone);
    const step = (): JobState => {
      if (!call.isClosed) return job.step();
      // End the generator, so that it releases the values that it holds.
      steps.return(undefined as never);
      held.end();
      return "done";
    };
    beginJob({ step }, (job) => this.#parts.runJob(job, call.budget.time));
  }
}

function checkRead(auth: AuthStore, caller: Caller, request: RangeRequest): ApplyError | undefined {
  const check = (user: Requester) => auth.checkRead(user, request.key, request.rangeEnd);
  const requester = caller.identify((user) => check(user) === undefined);
  return typeof requester === "string" ? requester : check(requester);
}

function* txnAccess(keyspace: Keyspace, caller: Caller, txn: TxnRequest): Steps<ApplyError | undefined> {
  const check = (user: Requester) => checkAccess(keyspace, { kind: "txn", txn }, user);
  const requester = caller.identify((user) => isPermittedSoFar(check(user)));
  if (typeof requester === "string") return requester;
  const access = check(requester);
  return typeof access === "object" ? yield* access : access;
}

/** Replaces a request's keys with copies, because the call's buffer is reused after this turn. */
function keep(request: RangeRequest): RangeRequest {
  request.key = request.key.slice();
  request.rangeEnd = request.rangeEnd.length === 0 ? EMPTY_BYTES : request.rangeEnd.slice();
  return request;
}
