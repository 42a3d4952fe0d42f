/**
 * The writes of this member's callers, from their arrival until their outcome is known.
 *
 * A write is proposed again only if its earlier attempt is known to have had no effect:
 *
 * 1. **It was lost with its leader.** A fenced proposal can be appended only in the term in which it was made, and the
 *    terms in a log never decrease. So once this member has applied an entry of a later term without having seen the
 *    proposal, the proposal will never be applied. That conclusion fails if this member has skipped entries, or if the
 *    proposal had no fence because the leader was etcd or an earlier release. The outcome is then reported as unknown.
 * 2. **Users or roles changed on its way.** Every member refuses an entry whose auth revision is old. The caller is
 *    then identified again, and the write becomes a new request.
 *
 * Writes leave the queue in the order of their arrival, so one that has to wait holds back those behind it. The
 * administration of users and roles waits often, and holds back only its own kind: a write of keys right behind a
 * change would be refused anyway.
 */
import { IdMap } from "../../../base/id_map.ts";
import { failed, type Outcome } from "../../../state/apply/mod.ts";
import type { AuthError, Requester } from "../../../state/auth/mod.ts";
import type { Keyspace } from "../../../state/keyspace/mod.ts";
import { decodeRaftRequest, encodeRaftRequest, encodeRequester, RaftOperation } from "../../../transport/wire/mod.ts";
import { type Caller, isAbandoned, isPatient } from "../caller.ts";
import type { MemberError } from "../member_error.ts";
import type { MemberOptions } from "../options.ts";
import type { Read } from "../pending_reads.ts";
import type { RequestIds } from "../request_ids.ts";
import type { Statistics } from "../statistics.ts";
import { AccessChangePause, PROMPT_REPEATS_MAX } from "./access_change_pause.ts";
import { Attempts } from "./attempts.ts";
import {
  administersUsers,
  hasUser,
  isOutdated,
  isWithRaft,
  KEY_WRITES,
  type Proposal,
  raisesAuthRevision,
  type Settle,
  type Source,
  type Stage,
  tokenRefusalOf,
} from "./proposal.ts";

/**
 * A member proposes a write for a simple token only if it has applied all that was committed this long before the write
 * arrived. Otherwise it might have missed a logout that has already returned. All members must agree on this time
 * (frozen).
 */
export const TRUSTED_TOKENS_MS = 2000;
/**
 * If a write for a simple token arrives this long after the member was last known to be caught up, it starts a
 * linearizable read to confirm that again. This is sooner than TRUSTED_TOKENS_MS, so steady writes never wait. The
 * token exchange with the peers usually provides the confirmation earlier still.
 */
const RENEWAL_AGE_MS = 1500;

/** The entries of the log that are not applied yet. */
interface Backlog {
  readonly appliedIndex: number;
  readonly lastIndex: number;
}

/** Sends proposals to the current leader, which may be this member. */
export interface Outlet {
  readonly term: number;
  /** Whether the leader guarantees to append a proposal only in `term`. */
  readonly isFenced: boolean;
  /** Further proposals wait while this many bytes of fenced proposals are in flight. */
  readonly windowSize: number;
  /** Proposes an encoded entry to Raft. Returns false if Raft does not accept it now. */
  propose(data: Uint8Array): boolean;
}

export interface PendingProposalsParts {
  readonly ids: RequestIds;
  readonly keyspace: Keyspace;
  readonly statistics: Statistics;
  readonly options: Pick<MemberOptions, "requestSizeMax" | "tickMs" | "electionTicks">;
  /** The request timeout. */
  readonly timeoutMs: number;
  readonly nowMs: () => number;
  readonly wake: () => void;
  readonly linearizableRead: (read: Read) => void;
  /** Returns a monotonic time such that this member has applied every entry that was committed by then. */
  readonly currentMs: () => number;
  /**
   * Identifies a caller again, to repeat its write after users or roles have changed. See StateFacade.identifyAgain.
   */
  readonly identifyAgain: (
    caller: Caller,
    operation: number,
    body: Uint8Array,
    admitted: Requester,
  ) => Requester | AuthError;
}

export class PendingProposals {
  /** Bytes of the proposals that are not settled yet, and of those among them that are queued. */
  pendingSize = 0;
  queuedSize = 0;
  readonly #parts: PendingProposalsParts;
  readonly #pending = new IdMap<Proposal>();
  readonly #attempts = new Attempts();
  readonly #pause: AccessChangePause;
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
  #isReading = false;
  /** This member has applied every entry that was committed at this time. */
  #currentMs = -Infinity;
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

  /**
   * Encodes and queues an operation. `body` is copied. `checkedTerm` is the term of this member's leader, or 0 without
   * one.
   */
  add(operation: number, body: Uint8Array, settle: Settle, source: Source, checkedTerm: number): void {
    if (this.#isStopped) return settle(undefined, "stopped");
    const { ids, options, nowMs } = this.#parts, id = ids.next(), sinceMs = nowMs();
    const data = encodeRaftRequest(operation, body, id, encodeRequester(source.requester));
    if (data.length > options.requestSizeMax) return settle(undefined, "request_too_large");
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
      // 0 forces a linearizable read before the proposal. A member with a leader rarely lags, so only changes of users
      // and roles always pay for that read.
      checkedTerm: raisesAuthRevision(operation) ? 0 : checkedTerm,
      refusalCount: 0,
      stage: "queued",
      term: 0,
      attempt: 0,
      lastIndex: 0,
    };
    this.#pending.add(proposal);
    this.pendingSize += data.length;
    this.#enqueue(proposal);
  }

  /** Gives Raft the queued proposals that need not wait. */
  drain(nowMs: number, outlet: Outlet): void {
    const { term, isFenced } = outlet, { revision } = this.#parts.keyspace.auth;
    const isBlocked = this.#attempts.mustWait(term, isFenced, revision, this.#pending);
    if (isBlocked || this.#attempts.windowSize >= outlet.windowSize) return this.#limitWait(nowMs);
    let areAllHeld = false, isAdministrationHeld = false;
    for (const proposal of this.#takeQueue()) {
      if (proposal.stage !== "queued") continue;
      const isAdministration = administersUsers(proposal);
      areAllHeld ||= this.#attempts.windowSize >= outlet.windowSize;
      const isHeld: boolean = areAllHeld || (isAdministration && isAdministrationHeld) ||
        this.#pause.holds(proposal, nowMs) || this.#awaitsCurrentUsers(proposal, term) ||
        this.#awaitsLogouts(proposal, term) ||
        !this.#propose(proposal, outlet);
      if (!isHeld) continue;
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
    const proposal = this.#find(member, sequence);
    if (proposal === undefined) return;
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
      if (this.#attempts.mayRepeat(proposal)) this.#repeat(proposal);
      // A login is safe to repeat, so fail it with an error after which its caller retries.
      else if (proposal.operation === RaftOperation.AUTHENTICATE) this.#end(proposal, undefined, "leader_changed");
      else if (proposal.stage === "fenced") {
        this.#parts.statistics.failedProposalCount++;
        this.#end(proposal, undefined, "timeout_leader_failure");
      }
    }
  }

  /** Records that this member skips committed entries. Proposals in flight may be among them, so none is repeated. */
  onSkipped(): void {
    this.#attempts.onSkipped();
  }

  /** Records that the proposals in flight may have been lost on the way to the leader. */
  onInterrupted(): void {
    this.#attempts.onInterrupted();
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

  /**
   * Returns true if the proposal must wait for a linearizable read, which this method starts. If the caller was checked
   * without a leader or in an earlier term, its credential or role may already have been revoked. Operations on keys
   * need not wait, because the state machine detects a revocation for them, but not for other operations.
   */
  #awaitsCurrentUsers(proposal: Proposal, term: number): boolean {
    if (proposal.checkedTerm === term || !hasUser(proposal) || KEY_WRITES.includes(proposal.operation)) return false;
    // A leader serves no reads before an entry of its term is committed.
    if (this.#isReading || this.#appliedTerm !== term) return true;
    const proposals = this.#pending.values();
    this.#read(() => proposals.forEach((checked) => checked.checkedTerm = term));
    return true;
  }

  /** Whether a write with a simple token must wait, since this member may have missed a logout (TRUSTED_TOKENS_MS). */
  #awaitsLogouts({ source, sinceMs }: Proposal, term: number): boolean {
    if (source.caller?.proof !== "simple token" || sinceMs - this.#currentMs <= RENEWAL_AGE_MS) return false;
    this.#currentMs = Math.max(this.#currentMs, this.#parts.currentMs());
    if (sinceMs - this.#currentMs <= RENEWAL_AGE_MS) return false;
    if (!this.#isReading && this.#appliedTerm === term) this.#read(() => {});
    return sinceMs - this.#currentMs > TRUSTED_TOKENS_MS;
  }

  /**
   * Limits how long the queue waits for earlier attempts, since a leader can drop a proposal silently. After an
   * election timeout, this member makes a linearizable read. If the read succeeds and the attempts have still not been
   * applied, the queue stops waiting for them.
   */
  #limitWait(nowMs: number): void {
    const { tickMs, electionTicks } = this.#parts.options,
      sinceMs = this.#blockedSinceMs = Math.min(this.#blockedSinceMs, nowMs);
    if (this.#isReading || nowMs - sinceMs < electionTicks * tickMs) return;
    this.#read(() => {
      if (this.#blockedSinceMs === sinceMs) this.#attempts.onInterrupted();
      this.#blockedSinceMs = Infinity;
    });
  }

  /** Makes one linearizable read at a time. After a failure, the next iteration of the member's loop tries again. */
  #read(onSuccess: () => void): void {
    const beganMs = this.#parts.nowMs();
    this.#isReading = true;
    this.#parts.linearizableRead((error) => {
      this.#isReading = false;
      if (error !== undefined) return;
      this.#currentMs = Math.max(this.#currentMs, beganMs);
      onSuccess();
      this.#parts.wake();
    });
  }

  /**
   * Gives a queued proposal to Raft. Fails it instead if its caller is now refused, or if it is a retry whose call has
   * ended. Returns false if Raft does not accept it now, so that it has to stay in the queue.
   */
  #propose(proposal: Proposal, outlet: Outlet): boolean {
    const { keyspace, statistics } = this.#parts, isRepeat = proposal.attempt > 0;
    if (isRepeat && isAbandoned(proposal.source.call)) {
      this.#end(proposal, undefined, "not_taken");
      return true;
    }
    const refusal = isOutdated(proposal, keyspace.auth.revision) ? this.#renew(proposal) : tokenRefusalOf(proposal);
    if (refusal !== undefined) {
      this.#end(proposal, failed(refusal), undefined);
      return true;
    }
    if (!outlet.propose(proposal.data)) return false;
    if (isRepeat) statistics.repeatedProposalCount++;
    this.#setStage(proposal, outlet.isFenced ? "fenced" : "unfenced");
    proposal.term = outlet.term;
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
    this.#attempts.end(proposal);
    proposal.stage = stage;
  }

  #end(proposal: Proposal, outcome: Outcome | undefined, error: MemberError | undefined): void {
    if (proposal.stage === "settled") return;
    this.#setStage(proposal, "settled");
    this.#pending.delete(proposal.id);
    this.pendingSize -= proposal.data.length;
    proposal.settle(outcome, error);
  }
}
