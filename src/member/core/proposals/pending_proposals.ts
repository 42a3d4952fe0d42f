/**
 * The writes of this member's callers, from their arrival until their outcome is known.
 *
 * A write is proposed again only if its earlier attempt is known to have had no effect. A later term or a barrier proves
 * that an attempt was lost (docs/reference/raft-extensions.md). An attempt whose auth revision is old is refused by
 * every member. Its caller is then identified again, and the write becomes a new request.
 *
 * Writes leave the queue in the order of their arrival, so one that has to wait holds back those behind it. The
 * administration of users and roles waits often, and holds back only its own kind: a write of keys right behind a
 * change would be refused anyway.
 */
import { assert } from "../../../base/assert.ts";
import { IdMap } from "../../../base/id_map.ts";
import { failed, type Outcome } from "../../../state/apply/mod.ts";
import type { AuthError, Requester } from "../../../state/auth/mod.ts";
import type { Keyspace } from "../../../state/keyspace/mod.ts";
import { decodeRaftRequest, encodeRaftRequest, encodeRequester, RaftOperation } from "../../../transport/wire/mod.ts";
import { type Caller, isAbandoned, isPatient, type Patience } from "../caller.ts";
import type { MemberError } from "../member_error.ts";
import type { MemberOptions } from "../options.ts";
import type { RequestIds } from "../request_ids.ts";
import type { Statistics } from "../statistics.ts";
import { AccessChangePause, PROMPT_REPEATS_MAX } from "./access_change_pause.ts";
import { Attempts } from "./attempts.ts";
import { Barrier } from "./barrier.ts";
import { CallerWaits, type CallerWaitsParts } from "./caller_waits.ts";
import {
  administersUsers,
  isOutdated,
  isWithRaft,
  KEY_WRITES,
  type LeaderLink,
  NEXT_STAGES,
  type Objection,
  type Proposal,
  raisesAuthRevision,
  type Settle,
  type Source,
  type Stage,
  type TenantsShare,
  tokenRefusalOf,
} from "./proposal.ts";

/** The entries of the log that are not applied yet. */
interface Backlog {
  readonly appliedIndex: number;
  readonly lastIndex: number;
}

export interface PendingProposalsParts extends CallerWaitsParts {
  readonly ids: RequestIds;
  readonly keyspace: Keyspace;
  readonly statistics: Statistics;
  readonly options: Pick<MemberOptions, "requestSizeMax" | "entropy" | "tickMs" | "electionTicks">;
  /** The request timeout. */
  readonly timeoutMs: number;
  /**
   * Identifies a caller again, to repeat its write after users or roles have changed. See StateFacade.identifyAgain.
   */
  readonly identifyAgain: (
    caller: Caller,
    operation: number,
    body: Uint8Array,
    admitted: Requester,
  ) => Requester | AuthError;
  /** Checks a write of keys that had to wait against the member's space and the limits of its namespaces. */
  readonly admitAgain: (
    caller: Caller,
    call: Patience,
    operation: number,
    body: Uint8Array,
  ) => TenantsShare | Objection | MemberError | undefined;
}

export class PendingProposals {
  /** Bytes of the proposals that are not settled yet, and of those among them that are queued. */
  pendingSize = 0;
  queuedSize = 0;
  readonly #parts: PendingProposalsParts;
  readonly #pending = new IdMap<Proposal>();
  readonly #attempts = new Attempts();
  readonly #pause: AccessChangePause;
  readonly #waits: CallerWaits;
  readonly #barrier: Barrier;
  /** A lower bound on `timedFromMs` of all pending proposals, which lets `expire` skip its scan. */
  #oldestMs = -Infinity;
  #queue: Proposal[] = [];
  #isQueueSorted = true;
  #appliedTerm = 0;
  /**
   * The time since which queued proposals have waited for earlier ones in flight, without any of those being applied.
   * It is Infinity if the queue is not blocked.
   */
  #blockedSinceMs = Infinity;
  /** Whether messages to the leader were lost since the last review, and when the next review is due. */
  #wasInterrupted = false;
  #reviewMs = 0;
  #isStopped = false;

  constructor(parts: PendingProposalsParts) {
    this.#parts = parts;
    this.#pause = new AccessChangePause(parts.options.tickMs);
    this.#waits = new CallerWaits(parts, this.#pending);
    this.#barrier = new Barrier(parts);
  }

  /** Proposals accepted and not yet settled. */
  get pendingCount(): number {
    return this.#pending.size;
  }

  get hasQueued(): boolean {
    return this.#queue.length > 0;
  }

  /**
   * Encodes and queues an operation. `body` is copied. `checkedTerm` is the term of this member's leader, or 0 without
   * one.
   */
  add(operation: number, body: Uint8Array, settle: Settle, source: Source, checkedTerm: number): void {
    if (this.#isStopped) return settle(undefined, "stopped");
    const { ids, options, nowMs } = this.#parts, id = ids.next(), sinceMs = nowMs();
    const data = encodeRaftRequest(operation, body, id, encodeRequester(source.requester));
    if (data.length > options.requestSizeMax) return settle(undefined, "request_too_large");
    // A member that is connected to its leader rarely lags, so only changes of users and roles always wait for a read.
    const needsRead = this.#barrier.holdsWrites ||
      (source.requester.authRevision !== 0 && raisesAuthRevision(operation));
    const proposal: Proposal = {
      id: id.sequence,
      order: id.sequence,
      operation,
      settle,
      source,
      sinceMs,
      timedFromMs: sinceMs,
      data,
      authRevision: source.requester.authRevision,
      checkedTerm: needsRead ? 0 : checkedTerm,
      refusalCount: 0,
      stage: "queued",
      term: 0,
      attempt: 0,
      attemptMs: 0,
      tenants: undefined,
      lastIndex: 0,
    };
    this.#pending.add(proposal);
    this.pendingSize += data.length;
    this.#enqueue(proposal);
  }

  isReviewDue(nowMs: number): boolean {
    return this.#pending.size > 0 && (this.#wasInterrupted || nowMs >= this.#reviewMs);
  }

  /** Looks for attempts that may have been lost on the way to the leader. Call it before `drain` when it is due. */
  review(nowMs: number, link: LeaderLink): void {
    // This member may lag after an interruption, so the writes that wait for a barrier need a read too (see `add`).
    if (this.#wasInterrupted) { for (const waiting of this.#queue) waiting.checkedTerm = 0; }
    if (link.checksEpochs) this.#barrier.review(nowMs, link, this.#pending.values(), this.#wasInterrupted);
    else if (this.#wasInterrupted) this.#attempts.onInterrupted();
    this.#wasInterrupted = false;
    this.#reviewMs = nowMs + this.#parts.options.tickMs / 2;
  }

  /** Gives Raft the queued proposals that need not wait. */
  drain(nowMs: number, link: LeaderLink): void {
    if (this.#barrier.holdsWrites) return;
    const { term, isFenced } = link, { revision } = this.#parts.keyspace.auth;
    if (this.#attempts.mustWait(term, isFenced, revision, this.#pending) || this.#isWindowFull(link)) {
      return link.checksEpochs ? undefined : this.#limitWait(nowMs);
    }
    let areAllHeld = false, isAdministrationHeld = false;
    for (const proposal of this.#takeQueue()) {
      if (proposal.stage !== "queued") continue;
      const isAdministration = administersUsers(proposal);
      areAllHeld ||= this.#isWindowFull(link);
      const isBehindOthers: boolean = areAllHeld || (isAdministration && isAdministrationHeld);
      if (!isBehindOthers && this.#offer(proposal, nowMs, link)) continue;
      this.#enqueue(proposal);
      if (isAdministration) isAdministrationHeld = true;
      else areAllHeld = true;
    }
  }

  /**
   * Returns the user and the call behind the pending proposal with this request ID, or undefined if no caller on this
   * member waits for its outcome.
   */
  sourceOf(member: number, sequence: number): Source | undefined {
    return this.#find(member, sequence)?.source;
  }

  /** Records that a request's entry has been applied. `settle` is called later, possibly only after a failover. */
  onApplied(member: number, sequence: number): void {
    if (member !== this.#parts.ids.member) return;
    const proposal = this.#pending.get(sequence);
    if (proposal === undefined) {
      for (const unseen of this.#barrier.onApplied(sequence)) {
        if (this.#attempts.isLost(unseen)) this.#repeat(unseen);
        else this.#giveUp(unseen, "timeout_connection_lost");
      }
      return;
    }
    this.#setStage(proposal, "applied");
    this.#attempts.onApplied(proposal.attempt);
    this.#blockedSinceMs = Infinity;
  }

  /** Tells the caller the outcome of an entry that was applied at `nowMs`. */
  settle(member: number, sequence: number, outcome: Outcome, nowMs: number): void {
    const proposal = this.#find(member, sequence), isRefused = outcome.error === "auth_old_revision";
    if (isRefused) this.#pause.onRefused(nowMs, proposal !== undefined);
    if (proposal === undefined) return;
    const { keyspace, statistics, timeoutMs } = this.#parts;
    if (isRefused && isOutdated(proposal, keyspace.auth.revision)) {
      // A write that is repeatedly overtaken by changes of users or roles gets this definite error, before a timeout
      // would leave its outcome unknown.
      const isStarved = ++proposal.refusalCount > PROMPT_REPEATS_MAX && nowMs - proposal.sinceMs > timeoutMs / 2;
      if (!isStarved) return this.#repeat(proposal);
    }
    statistics.requestSeconds.observe(proposal.operation, true, nowMs - proposal.sinceMs);
    this.#end(proposal, outcome, undefined);
  }

  /**
   * Repeats or fails the proposals of earlier terms. Once an entry of `term` is applied, no further entry of an earlier
   * term can be committed.
   */
  onTermApplied(term: number): void {
    if (term <= this.#appliedTerm) return;
    this.#appliedTerm = term;
    for (const proposal of this.#pending.values()) {
      if (!isWithRaft(proposal) || proposal.term >= term) continue;
      if (this.#attempts.isLost(proposal) && !this.#attempts.isOvertaken(proposal)) this.#repeat(proposal);
      else this.#giveUp(proposal, "timeout_leader_failure");
    }
  }

  /** Records that this member skips committed entries. Proposals in flight may be among them, so none is repeated. */
  onSkipped(): void {
    this.#attempts.onSkipped();
  }

  /** Records that the proposals in flight may have been lost on the way to the leader. */
  onInterrupted(): void {
    this.#wasInterrupted = true;
  }

  /**
   * Fails proposals older than `timeoutMs`, unless their call has a later deadline and their entry may be in `backlog`.
   * For a proposal that was sent to a leader, `error` chooses the error from its arrival time. Such a proposal may
   * still be applied later, which the client cannot know.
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
    for (const proposal of this.#pending.values()) {
      const { operation, sinceMs, timedFromMs } = proposal;
      if (nowMs - timedFromMs < timeoutMs) {
        this.#oldestMs = Math.min(this.#oldestMs, timedFromMs);
        continue;
      }
      proposal.lastIndex = Math.min(proposal.lastIndex || Infinity, backlog?.lastIndex ?? 0);
      if (isPatient(proposal.source.call) && proposal.lastIndex > (backlog?.appliedIndex ?? 0)) {
        this.#oldestMs = Math.min(this.#oldestMs, timedFromMs);
        continue;
      }
      statistics.failedProposalCount++;
      statistics.requestSeconds.observe(operation, false, nowMs - sinceMs);
      this.#end(proposal, undefined, proposal.stage === "queued" ? "not_taken" : error(sinceMs));
    }
    // Remove the failed proposals from the queue, so that they do not take the space of new ones.
    for (const proposal of this.#takeQueue()) if (proposal.stage === "queued") this.#enqueue(proposal);
  }

  /** Fails all pending proposals and refuses new ones. */
  stop(): void {
    this.#isStopped = true;
    for (const proposal of this.#pending.values()) this.#end(proposal, undefined, "stopped");
  }

  #isWindowFull(link: LeaderLink): boolean {
    return this.#attempts.windowSize >= link.windowSize;
  }

  /** Fails a proposal that was not seen before a barrier or a later term, and that cannot be repeated. */
  #giveUp(proposal: Proposal, error: MemberError): void {
    // A login is safe to repeat, so fail it with an error after which its caller retries.
    if (proposal.operation === RaftOperation.AUTHENTICATE) this.#end(proposal, undefined, "leader_changed");
    else if (proposal.stage === "fenced") {
      this.#parts.statistics.failedProposalCount++;
      this.#end(proposal, undefined, error);
    }
  }

  /**
   * Limits how long the queue waits for earlier attempts if no barrier can find those that were dropped. After an
   * election timeout, this member makes a linearizable read. If the read succeeds and the attempts have still not been
   * applied, the queue stops waiting for them.
   */
  #limitWait(nowMs: number): void {
    const { tickMs, electionTicks } = this.#parts.options,
      sinceMs = this.#blockedSinceMs = Math.min(this.#blockedSinceMs, nowMs);
    if (nowMs - sinceMs < electionTicks * tickMs) return;
    this.#waits.read(() => {
      if (this.#blockedSinceMs === sinceMs) this.#attempts.onInterrupted();
      this.#blockedSinceMs = Infinity;
    });
  }

  /** Proposes a queued write, or fails it if it is now refused. Returns false if it has to stay in the queue. */
  #offer(proposal: Proposal, nowMs: number, link: LeaderLink): boolean {
    if (this.#pause.holds(proposal, nowMs)) return false;
    if (this.#appliedTerm === link.term) this.#waits.prepare(proposal, link.term);
    if (this.#waits.holds(proposal, link.term)) return false;
    return !this.#passesChecks(proposal, nowMs) || this.#propose(proposal, nowMs, link);
  }

  /**
   * Checks a proposal again just before it goes to Raft, and fails it if it is now refused. One that had to wait is
   * also admitted again. It is dropped if its call has ended, because it could overwrite what its client wrote later.
   */
  #passesChecks(proposal: Proposal, nowMs: number): boolean {
    const { keyspace, options } = this.#parts;
    const hasWaited = proposal.attempt > 0 || nowMs - proposal.sinceMs >= options.tickMs;
    if (hasWaited && isAbandoned(proposal.source.call)) this.#end(proposal, undefined, "not_taken");
    else {
      const refusal = isOutdated(proposal, keyspace.auth.revision)
        ? this.#renew(proposal)
        : tokenRefusalOf(proposal, hasWaited);
      if (refusal !== undefined) this.#end(proposal, failed(refusal), undefined);
      else if (hasWaited) this.#admitAgain(proposal);
    }
    return proposal.stage === "queued";
  }

  #admitAgain(proposal: Proposal): void {
    const { source, operation } = proposal;
    if (source.caller === undefined || !KEY_WRITES.includes(operation)) return;
    // The write must not count twice against the limits of its tenants.
    (proposal.tenants ?? source.tenants)?.end();
    const verdict = this.#parts.admitAgain(
      source.caller,
      source.call,
      operation,
      decodeRaftRequest(proposal.data).body,
    );
    if (typeof verdict === "string") this.#end(proposal, undefined, verdict);
    else if (verdict !== undefined && "text" in verdict) this.#end(proposal, undefined, "not_taken", verdict);
    else proposal.tenants = verdict;
  }

  /** Returns false if Raft does not accept the proposal now. */
  #propose(proposal: Proposal, nowMs: number, link: LeaderLink): boolean {
    if (!link.propose(proposal.data, link.isFenced ? this.#barrier.fenceIn(link.term) : undefined)) return false;
    if (proposal.attempt > 0) this.#parts.statistics.repeatedProposalCount++;
    this.#setStage(proposal, link.isFenced ? "fenced" : "unfenced");
    proposal.term = link.term;
    proposal.attemptMs = nowMs;
    this.#attempts.begin(proposal);
    this.#blockedSinceMs = Infinity;
    return true;
  }

  /**
   * Identifies a queued proposal's caller again, and re-encodes the proposal with a new request ID and the current auth
   * revision. Returns an error instead if the caller is now refused.
   */
  #renew(proposal: Proposal): AuthError | undefined {
    const { ids, identifyAgain } = this.#parts, { operation, source } = proposal;
    const { body } = decodeRaftRequest(proposal.data);
    const requester = identifyAgain(source.caller!, operation, body, source.requester);
    if (typeof requester === "string") return requester;
    const id = ids.next(), data = encodeRaftRequest(operation, body, id, encodeRequester(requester));
    this.pendingSize += data.length - proposal.data.length;
    this.#pending.delete(proposal.id);
    proposal.id = id.sequence;
    proposal.data = data;
    proposal.authRevision = requester.authRevision;
    this.#pending.add(proposal);
    return undefined;
  }

  #repeat(proposal: Proposal): void {
    this.#setStage(proposal, "queued");
    proposal.lastIndex = 0;
    if (isPatient(proposal.source.call)) proposal.timedFromMs = this.#parts.nowMs();
    this.#isQueueSorted = false;
    this.#enqueue(proposal);
  }

  #enqueue(proposal: Proposal): void {
    this.#queue.push(proposal);
    this.queuedSize += proposal.data.length;
  }

  /** Empties the queue, and returns it in the order of arrival. */
  #takeQueue(): Proposal[] {
    const queue = this.#queue;
    if (!this.#isQueueSorted) queue.sort((a, b) => a.order - b.order);
    this.#queue = [];
    this.#isQueueSorted = true;
    this.queuedSize = 0;
    return queue;
  }

  /** Finds a pending proposal by its request ID. `member` is checked because other members use the same sequences. */
  #find(member: number, sequence: number): Proposal | undefined {
    return member === this.#parts.ids.member ? this.#pending.get(sequence) : undefined;
  }

  #setStage(proposal: Proposal, stage: Stage): void {
    assert(NEXT_STAGES[proposal.stage].includes(stage), "a proposal moves only to a stage that may follow its own");
    this.#attempts.end(proposal);
    proposal.stage = stage;
  }

  #end(proposal: Proposal, outcome: Outcome | undefined, error: MemberError | undefined, objection?: Objection): void {
    if (proposal.stage === "settled") return;
    this.#setStage(proposal, "settled");
    this.#pending.delete(proposal.id);
    this.pendingSize -= proposal.data.length;
    assert(this.#pending.size > 0 ? this.pendingSize > 0 : this.pendingSize === 0, "only pending bytes are counted");
    proposal.tenants?.end();
    proposal.settle(outcome, error, objection);
  }
}
