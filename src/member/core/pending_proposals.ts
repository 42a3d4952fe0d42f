/**
 * The writes of this member's callers, from their arrival until their outcome is known.
 *
 * A write is proposed again if, and only if, its earlier attempt is known to have had no effect:
 *
 * 1. **It was lost with its leader.** A fenced proposal can be appended only in the term in which it was made, and the terms in a
 *    log never decrease. So once this member has applied an entry of a later term without having seen the proposal, the proposal
 *    will never be applied. That conclusion fails if this member has skipped entries, or if the proposal had no fence because the
 *    leader was etcd or an earlier release. The outcome is then reported as unknown.
 * 2. **Users or roles changed on its way.** Every member refuses an entry whose auth revision is old. The caller is then
 *    identified again, and the write becomes a new request.
 *
 * Repeated writes keep their order. Newer writes wait in the queue while an earlier one may still have to be repeated.
 */
import { assert } from "../../base/assert.ts";
import { IdMap } from "../../base/id_map.ts";
import { changesAccess, failed, type Outcome } from "../../state/apply/mod.ts";
import { type AuthError, NO_USER, type Requester } from "../../state/auth/mod.ts";
import type { Keyspace } from "../../state/keyspace/mod.ts";
import type { Reservation } from "../../transport/admission/mod.ts";
import { decodeRaftRequest, encodeRaftRequest, encodeRequester, RaftOperation } from "../../transport/wire/mod.ts";
import { AccessChangePause } from "./access_change_pause.ts";
import { type Caller, isAbandoned, isPatient, NO_DEADLINE, type Patience, requesterFor } from "./caller.ts";
import type { MemberError } from "./member_error.ts";
import type { MemberOptions } from "./options.ts";
import type { RequestIds } from "./request_ids.ts";
import type { Statistics } from "./statistics.ts";

/** Called exactly once: with an outcome, or with the reason why there is none. */
export type Settle = (outcome: Outcome | undefined, error: MemberError | undefined) => void;

/** A caller on this member that waits for an outcome. */
export interface Waiter {
  /** The reservation for the response, if the caller wants records in it. */
  readonly reservation: Reservation | undefined;
}

/**
 * - "queued": Raft does not have it, and no earlier attempt can take effect.
 * - "fenced", "unfenced": Raft has it. Only an unfenced proposal can be appended in a later term than its own.
 * - "applied": its entry has been applied. Its caller may still have to wait for an alarm.
 */
type Stage = "queued" | "fenced" | "unfenced" | "applied" | "settled";

interface Pending extends Waiter {
  /** The sequence of its request ID. */
  id: number;
  /** Its first `id`, which gives the order of arrival. */
  readonly order: number;
  readonly operation: number;
  readonly settle: Settle;
  readonly sinceMs: number;
  /** The request timeout counts from here. It begins again when the write of a call with a deadline is repeated. */
  timedFromMs: number;
  readonly call: Patience;
  /** Undefined if the caller cannot be identified again. */
  readonly caller: Caller | undefined;
  /** The entry, and the auth revision in it. */
  data: Uint8Array;
  authRevision: number;
  stage: Stage;
  /** The term of its last attempt, and how many attempts this member had made with that one. Both are 0 before the first. */
  term: number;
  attempt: number;
  /** Where the log ended at the request timeout; 0 before that. If its entry is not applied with that index, it was lost. */
  lastIndex: number;
}

/** The entries of the log that are not applied yet. */
interface Backlog {
  readonly appliedIndex: number;
  readonly lastIndex: number;
}

export interface PendingProposalsParts {
  readonly ids: RequestIds;
  readonly keyspace: Keyspace;
  readonly statistics: Statistics;
  readonly options: Pick<MemberOptions, "requestSizeMax" | "tickMs">;
  readonly nowMs: () => number;
}

export class PendingProposals {
  /** Bytes of the proposals that are not settled yet, and of those among them that are queued. */
  pendingSize = 0;
  queuedSize = 0;
  readonly #parts: PendingProposalsParts;
  readonly #pending = new IdMap<Pending>();
  readonly #pause: AccessChangePause;
  /** No pending request is timed from before this time. */
  #oldestMs = -Infinity;
  #queue: Pending[] = [];
  #isQueueSorted = true;
  /** The attempts that the queue waits for, and the conditions under which they were selected. */
  #awaited: Pending[] = [];
  #awaitedAt = { term: 0, isFenced: true, authRevision: 0 };
  #appliedTerm = 0;
  #attemptCount = 0;
  /** The last attempt before the connection to the leader last broke. */
  #interruptedAttempt = 0;
  /** Attempts up to this one are not repeated after a failover. */
  #unrepeatableAttempt = 0;
  #isStopped = false;

  constructor(parts: PendingProposalsParts) {
    this.#parts = parts;
    this.#pause = new AccessChangePause(parts.options.tickMs);
  }

  /** Proposals accepted and not yet settled. */
  get pendingCount(): number {
    return this.#pending.size;
  }

  get hasQueued(): boolean {
    return this.#queue.length > 0;
  }

  /** Encodes and queues an operation. `body` is copied. `reservation` is as `ApplyContext.reservation`; it stays the caller's. */
  add(
    operation: number,
    body: Uint8Array,
    nowMs: number,
    settle: Settle,
    reservation?: Reservation,
    requester: Requester = NO_USER,
    call: Patience = NO_DEADLINE,
    caller?: Caller,
  ): void {
    if (this.#isStopped) return settle(undefined, "stopped");
    const id = this.#parts.ids.next();
    const data = encodeRaftRequest(operation, body, id, encodeRequester(requester));
    if (data.length > this.#parts.options.requestSizeMax) return settle(undefined, "request_too_large");
    const pending: Pending = {
      id: id.sequence,
      order: id.sequence,
      operation,
      settle,
      sinceMs: nowMs,
      timedFromMs: nowMs,
      call,
      caller,
      data,
      authRevision: requester.authRevision,
      stage: "queued",
      term: 0,
      attempt: 0,
      lastIndex: 0,
      reservation,
    };
    this.#pending.add(pending);
    this.pendingSize += data.length;
    this.#enqueue(pending);
  }

  /**
   * Gives the queued proposals to Raft, which is in `term`, unless they must wait for earlier ones. `isFenced` says whether they
   * can be appended only in that term. A proposal for which `propose` returns false stays in the queue.
   */
  drain(nowMs: number, term: number, isFenced: boolean, propose: (data: Uint8Array) => boolean): void {
    if (this.#mustWait(term, isFenced)) return;
    const isPaused = this.#pause.isOn(nowMs);
    let isHeld = false;
    for (const pending of this.#takeQueue()) {
      if (pending.stage !== "queued") continue;
      // The writes behind a paused change wait with it, to keep their order.
      isHeld ||= isPaused && changesAccess(pending.operation) && pending.operation !== RaftOperation.AUTHENTICATE;
      if (isHeld) {
        this.#enqueue(pending);
        continue;
      }
      if (pending.attempt > 0 && isAbandoned(pending.call)) {
        this.#end(pending, undefined, "not_taken");
        continue;
      }
      const refusal = this.#isOutdated(pending) ? this.#renew(pending) : undefined;
      if (refusal !== undefined) this.#end(pending, failed(refusal), undefined);
      else if (!propose(pending.data)) this.#enqueue(pending);
      else {
        if (pending.attempt > 0) this.#parts.statistics.repeatedProposalCount++;
        pending.stage = isFenced ? "fenced" : "unfenced";
        pending.term = term;
        pending.attempt = ++this.#attemptCount;
      }
    }
  }

  /** Returns undefined if no caller here waits for the outcome of this request. */
  waiterFor(member: number, sequence: number): Waiter | undefined {
    return this.#find(member, sequence);
  }

  /** A request has been applied. `settle` follows, perhaps only after a failover. */
  onApplied(member: number, sequence: number): void {
    const pending = this.#find(member, sequence);
    if (pending === undefined) return;
    pending.stage = "applied";
    // This write has overtaken those that the broken connection has lost. Repeating them would reverse the order.
    if (pending.attempt > this.#interruptedAttempt) {
      this.#unrepeatableAttempt = Math.max(this.#unrepeatableAttempt, this.#interruptedAttempt);
    }
  }

  /** Tells the caller the outcome of an entry that was applied at `nowMs`. */
  settle(member: number, sequence: number, outcome: Outcome, nowMs: number): void {
    const isRefused = outcome.error === "auth_old_revision";
    if (isRefused) this.#pause.onRefused(nowMs);
    const pending = this.#find(member, sequence);
    if (pending === undefined) return;
    if (isRefused && this.#isOutdated(pending)) return this.#repeat(pending);
    this.#parts.statistics.requestSeconds.observe(pending.operation, true, nowMs - pending.sinceMs);
    this.#end(pending, outcome, undefined);
  }

  /** The state holds an entry of this term, and so all entries of earlier terms that will ever be committed. */
  onTermApplied(term: number): void {
    if (term <= this.#appliedTerm) return;
    this.#appliedTerm = term;
    for (const pending of this.#pending.values()) {
      if (!isWithRaft(pending) || pending.term >= term) continue;
      if (pending.stage === "fenced" && pending.attempt > this.#unrepeatableAttempt) this.#repeat(pending);
      // A second login does no harm, so its caller tries again.
      else if (pending.operation === RaftOperation.AUTHENTICATE) this.#end(pending, undefined, "leader_changed");
      else if (pending.stage === "fenced") {
        this.#parts.statistics.failedProposalCount++;
        this.#end(pending, undefined, "timeout_leader_failure");
      }
    }
  }

  /** Committed entries will not be seen here, so every attempt so far may be among them. */
  onSkipped(): void {
    this.#unrepeatableAttempt = this.#attemptCount;
  }

  /** Messages to the leader may have been lost. */
  onConnectionLost(): void {
    this.#interruptedAttempt = this.#attemptCount;
  }

  /**
   * Gives up on proposals older than `timeoutMs`, except patient ones that may be in the `backlog` of the log. `error`
   * says why one that a leader was given, and that came at `sinceMs`, got no response. It may still be applied later: the
   * client cannot know.
   */
  expire(
    nowMs: number,
    timeoutMs: number,
    error: (sinceMs: number) => MemberError,
    backlog?: Backlog,
  ): void {
    if (nowMs - this.#oldestMs < timeoutMs) return;
    this.#oldestMs = nowMs;
    const { statistics } = this.#parts;
    for (const pending of this.#pending.values()) {
      const { operation, sinceMs, timedFromMs } = pending;
      if (nowMs - timedFromMs < timeoutMs) {
        this.#oldestMs = Math.min(this.#oldestMs, timedFromMs);
        continue;
      }
      pending.lastIndex = Math.min(pending.lastIndex || Infinity, backlog?.lastIndex ?? 0);
      if (isPatient(pending.call) && pending.lastIndex > (backlog?.appliedIndex ?? 0)) {
        this.#oldestMs = Math.min(this.#oldestMs, timedFromMs);
        continue;
      }
      statistics.failedProposalCount++;
      statistics.requestSeconds.observe(operation, false, nowMs - sinceMs);
      this.#end(pending, undefined, pending.stage === "queued" ? "not_taken" : error(sinceMs));
    }
    // Proposals that have failed must not take the space of new ones.
    for (const pending of this.#takeQueue()) if (pending.stage === "queued") this.#enqueue(pending);
  }

  /** Fails everything pending and refuses what comes. */
  stop(): void {
    this.#isStopped = true;
    for (const pending of this.#pending.values()) this.#end(pending, undefined, "stopped");
  }

  /** Whether Raft has a proposal that may have to be repeated, which a queued one must not overtake. */
  #mustWait(term: number, isFenced: boolean): boolean {
    const authRevision = this.#parts.keyspace.auth.revision, last = this.#awaitedAt;
    if (term !== last.term || isFenced !== last.isFenced || authRevision !== last.authRevision) {
      this.#awaitedAt = { term, isFenced, authRevision };
      this.#awaited = this.#pending.values().filter((pending) => {
        // A leader that has stopped honoring fences has restarted as another program, so its term is over too.
        const mayBeLost = pending.stage === "fenced" && (pending.term < term || !isFenced);
        const isOnItsWay = isWithRaft(pending) && pending.term === term && pending.attempt > this.#interruptedAttempt;
        return mayBeLost || (isOnItsWay && this.#isOutdated(pending));
      });
    }
    while (this.#awaited.length > 0 && !isWithRaft(this.#awaited.at(-1)!)) this.#awaited.pop();
    return this.#awaited.length > 0;
  }

  /** Users or roles have changed since the caller was identified, and it can be identified again. */
  #isOutdated({ caller, authRevision }: Pending): boolean {
    return authRevision !== 0 && caller !== undefined && authRevision < this.#parts.keyspace.auth.revision;
  }

  /** Makes a queued proposal a new request with the current auth revision. Returns why its credential is invalid, if it is. */
  #renew(pending: Pending): AuthError | undefined {
    const { ids, keyspace } = this.#parts, { body } = decodeRaftRequest(pending.data);
    const requester = requesterFor(keyspace, pending.caller!, pending.operation, body);
    if (typeof requester === "string") return requester;
    const id = ids.next(), data = encodeRaftRequest(pending.operation, body, id, encodeRequester(requester));
    this.pendingSize += data.length - pending.data.length;
    this.#pending.delete(pending.id);
    pending.id = id.sequence;
    pending.data = data;
    pending.authRevision = requester.authRevision;
    this.#pending.add(pending);
    return undefined;
  }

  #repeat(pending: Pending): void {
    pending.stage = "queued";
    pending.lastIndex = 0;
    if (isPatient(pending.call)) pending.timedFromMs = this.#parts.nowMs();
    this.#isQueueSorted = false;
    this.#enqueue(pending);
  }

  #enqueue(pending: Pending): void {
    assert(pending.stage === "queued", "only a proposal without an open attempt is queued");
    this.#queue.push(pending);
    this.queuedSize += pending.data.length;
  }

  /** Empties the queue, and returns it in the order of arrival. */
  #takeQueue(): Pending[] {
    const queue = this.#queue;
    if (!this.#isQueueSorted) queue.sort((a, b) => a.order - b.order);
    this.#queue = [];
    this.#isQueueSorted = true;
    this.queuedSize = 0;
    return queue;
  }

  /** Requests of other members may have the same sequence. */
  #find(member: number, sequence: number): Pending | undefined {
    return member === this.#parts.ids.member ? this.#pending.get(sequence) : undefined;
  }

  #end(pending: Pending, outcome: Outcome | undefined, error: MemberError | undefined): void {
    if (pending.stage === "settled") return;
    pending.stage = "settled";
    this.#pending.delete(pending.id);
    this.pendingSize -= pending.data.length;
    pending.settle(outcome, error);
  }
}

function isWithRaft({ stage }: Pending): boolean {
  return stage === "fenced" || stage === "unfenced";
}
