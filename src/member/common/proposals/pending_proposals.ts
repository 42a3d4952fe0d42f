/**
 * The writes of this member's callers, from their arrival until their outcome is known.
 *
 * `Sender` repeats the writes that are lost. A write is also repeated if its auth revision is old, since every member
 * then refuses its entry. Its caller is identified again, and the write becomes a new request.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { failed, type Outcome } from "../../../state/apply/mod.ts";
import { type AuthError, NO_USER, type Requester } from "../../../state/auth/mod.ts";
import type { Keyspace } from "../../../state/keyspace/mod.ts";
import { decodeRaftRequest, encodeRaftRequest, encodeRequester, RaftOperation } from "../../../transport/wire/mod.ts";
import { type Caller, isAbandoned, isPatient, type Patience } from "../caller.ts";
import type { MemberError } from "../member_error.ts";
import type { MemberOptions } from "../options.ts";
import type { RequestIds } from "../request_ids.ts";
import type { Statistics } from "../statistics.ts";
import { AccessChangePause, PROMPT_REPEATS_MAX } from "./access_change_pause.ts";
import { CallerWaits, type CallerWaitsParts } from "./caller_waits.ts";
import {
  administersUsers,
  hasUser,
  KEY_WRITES,
  type Objection,
  type Proposal,
  raisesAuthRevision,
  type Settle,
  type Source,
  type TenantsShare,
  tokenRefusalOf,
} from "./proposal.ts";
import { type LeaderLink, Sender } from "../../../replication/mod.ts";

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

export class PendingProposals extends Sender<Proposal> {
  readonly #parts: PendingProposalsParts;
  readonly #pause: AccessChangePause;
  readonly #waits: CallerWaits;
  /** A lower bound on `timedFromMs` of all pending proposals, which lets `expire` skip its scan. */
  #oldestMs = -Infinity;
  #isStopped = false;

  constructor(parts: PendingProposalsParts) {
    super({ ...parts, newBarrier: () => newBarrier(parts.ids) });
    this.#parts = parts;
    this.#pause = new AccessChangePause(parts.options.tickMs);
    this.#waits = new CallerWaits(parts, this.pending);
  }

  /**
   * Encodes and queues an operation. `body` is copied. `checkedTerm` is the term of this member's leader, or 0 without
   * one.
   */
  add(operation: number, body: Uint8Array, settle: Settle, source: Source, checkedTerm: number): void {
    if (this.#isStopped) return settle(undefined, "stopped");
    const { ids, options, nowMs } = this.#parts;
    const id = ids.next();
    const sinceMs = nowMs();
    const data = encodeRaftRequest(operation, body, id, encodeRequester(source.requester));
    if (data.length > options.requestSizeMax) return settle(undefined, "request_too_large");
    // A member that is connected to its leader rarely lags, so only changes of users and roles always wait for a read.
    const needsRead = this.barrier.holdsWrites ||
      (source.requester.authRevision !== 0 && raisesAuthRevision(operation));
    this.accept({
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
    });
  }

  override review(nowMs: number, link: LeaderLink): void {
    // This member may lag after an interruption, so the writes that wait for a barrier need a read too (see `add`).
    if (this.wasInterrupted) { for (const waiting of this.queue) waiting.checkedTerm = 0; }
    super.review(nowMs, link);
  }

  /**
   * Returns the user and the call behind the pending proposal with this request ID, or undefined if no caller on this
   * member waits for its outcome.
   */
  sourceOf(member: number, sequence: number): Source | undefined {
    return this.#find(member, sequence)?.source;
  }

  /** Tells the caller the outcome of an entry that was applied at `nowMs`. */
  settle(member: number, sequence: number, outcome: Outcome, nowMs: number): void {
    const proposal = this.#find(member, sequence);
    const isRefused = outcome.error === "auth_old_revision";
    if (isRefused) this.#pause.onRefused(nowMs, proposal !== undefined);
    if (proposal === undefined) return;
    const { statistics, timeoutMs } = this.#parts;
    if (isRefused && this.isOutdated(proposal)) {
      // A write that is repeatedly overtaken by changes of users or roles gets this definite error, before a timeout
      // would leave its outcome unknown.
      const isStarved = ++proposal.refusalCount > PROMPT_REPEATS_MAX && nowMs - proposal.sinceMs > timeoutMs / 2;
      if (!isStarved) return this.repeat(proposal);
    }
    statistics.requestSeconds.observe(proposal.operation, true, nowMs - proposal.sinceMs);
    this.#end(proposal, outcome, undefined);
  }

  /**
   * Fails proposals older than `timeoutMs`, unless their call has a later deadline and their entry may be in `backlog`.
   * For a proposal that was sent to a leader, `error` chooses the error from its arrival time. Such a proposal may
   * still be applied later, which the client cannot know.
   */
  expire(nowMs: number, timeoutMs: number, error: (sinceMs: number) => MemberError, backlog?: Backlog): void {
    if (nowMs - this.#oldestMs < timeoutMs) return;
    this.#oldestMs = nowMs;
    const { statistics } = this.#parts;
    for (const proposal of this.pending.values()) {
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
    this.pruneQueue();
  }

  /** Fails all pending proposals and refuses new ones. */
  stop(): void {
    this.#isStopped = true;
    for (const proposal of this.pending.values()) this.#end(proposal, undefined, "stopped");
  }

  protected get version(): number {
    return this.#parts.keyspace.auth.revision;
  }

  /** Whether users or roles have changed since its caller was identified. */
  protected isOutdated(proposal: Proposal): boolean {
    return proposal.authRevision < this.version && hasUser(proposal);
  }

  /**
   * The administration of users and roles waits often. It holds back only its own kind, since a write of keys right
   * behind a change would be refused anyway.
   */
  protected readonly mayBePassed = administersUsers;

  protected read(onSuccess: () => void): void {
    this.#waits.read(onSuccess);
  }

  protected giveUp(proposal: Proposal, proof: "barrier" | "later term"): void {
    // A login is safe to repeat, so fail it with an error after which its caller retries.
    if (proposal.operation === RaftOperation.AUTHENTICATE) this.#end(proposal, undefined, "leader_changed");
    else if (proposal.stage === "fenced") {
      this.#parts.statistics.failedProposalCount++;
      this.#end(proposal, undefined, proof === "barrier" ? "timeout_connection_lost" : "timeout_leader_failure");
    }
  }

  /**
   * Checks a proposal again just before it goes to Raft, and fails it if it is now refused. One that had to wait is
   * also admitted again. It is dropped if its call has ended, because it could overwrite what its client wrote later.
   */
  protected prepareAttempt(proposal: Proposal, nowMs: number, term: number): "wait" | "done" {
    if (this.#pause.holds(proposal, nowMs)) return "wait";
    if (this.appliedTerm === term) this.#waits.prepare(proposal, term);
    if (this.#waits.holds(proposal, term)) return "wait";
    const hasWaited = proposal.attempt > 0 || nowMs - proposal.sinceMs >= this.#parts.options.tickMs;
    if (hasWaited && isAbandoned(proposal.source.call)) this.#end(proposal, undefined, "not_taken");
    else {
      const refusal = this.isOutdated(proposal) ? this.#renew(proposal) : tokenRefusalOf(proposal, hasWaited);
      if (refusal !== undefined) this.#end(proposal, failed(refusal), undefined);
      else if (hasWaited) this.#admitAgain(proposal);
    }
    return "done";
  }

  protected override repeat(proposal: Proposal): void {
    super.repeat(proposal);
    proposal.lastIndex = 0;
    if (isPatient(proposal.source.call)) proposal.timedFromMs = this.#parts.nowMs();
  }

  #admitAgain(proposal: Proposal): void {
    const { source, operation, data } = proposal;
    if (source.caller === undefined || !KEY_WRITES.includes(operation)) return;
    // The write must not count twice against the limits of its tenants.
    (proposal.tenants ?? source.tenants)?.end();
    const verdict = this.#parts.admitAgain(source.caller, source.call, operation, decodeRaftRequest(data).body);
    if (typeof verdict === "string") this.#end(proposal, undefined, verdict);
    else if (verdict !== undefined && "text" in verdict) this.#end(proposal, undefined, "not_taken", verdict);
    else proposal.tenants = verdict;
  }

  /**
   * Identifies a queued proposal's caller again, and re-encodes the proposal with a new request ID and the current auth
   * revision. Returns an error instead if the caller is now refused.
   */
  #renew(proposal: Proposal): AuthError | undefined {
    const { ids, identifyAgain } = this.#parts;
    const { operation, source } = proposal;
    const { body } = decodeRaftRequest(proposal.data);
    const requester = identifyAgain(source.caller!, operation, body, source.requester);
    if (typeof requester === "string") return requester;
    const id = ids.next();
    this.replace(proposal, id.sequence, encodeRaftRequest(operation, body, id, encodeRequester(requester)));
    proposal.authRevision = requester.authRevision;
    return undefined;
  }

  /** Finds a pending proposal by its request ID. `member` is checked because other members use the same sequences. */
  #find(member: number, sequence: number): Proposal | undefined {
    return member === this.#parts.ids.member ? this.pending.get(sequence) : undefined;
  }

  #end(proposal: Proposal, outcome: Outcome | undefined, error: MemberError | undefined, objection?: Objection): void {
    if (proposal.stage === "settled") return;
    this.remove(proposal);
    proposal.tenants?.end();
    proposal.settle(outcome, error, objection);
  }
}

/** A barrier is an empty transaction, which needs no permission and no space, and creates no revision. */
function newBarrier(ids: RequestIds): Pick<Proposal, "id" | "data"> {
  const id = ids.next();
  return { id: id.sequence, data: encodeRaftRequest(RaftOperation.TXN, EMPTY_BYTES, id, encodeRequester(NO_USER)) };
}
