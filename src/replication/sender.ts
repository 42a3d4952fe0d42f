/**
 * Takes this member's proposals through their stages, and proposes one again only if its earlier attempt is known to
 * have had no effect. A later term or a barrier proves that an attempt was lost (docs/internals/raft-extensions.md).
 *
 * Proposals leave the queue in the order of their arrival. One that has to wait holds back all behind it, unless it
 * `mayBePassed`: it then holds back only the others that may be passed.
 */
import { assert } from "../base/assert.ts";
import { IdMap } from "../base/id_map.ts";
import { Attempts } from "./attempts.ts";
import { Barrier, type BarrierParts } from "./barrier.ts";
import { isWithRaft, type LeaderLink, NEXT_STAGES, type Stage, type StagedProposal } from "./stages.ts";

export interface SenderParts extends BarrierParts {
  readonly statistics: { repeatedProposalCount: number };
}

/**
 * The member extends this class with what its proposals mean: it accepts them, checks them, and tells their callers.
 *
 * `version`, `isOutdated`, `replace` and `mayBePassed` serve entries that are valid only in one version of the state.
 * In the member, that version is the auth revision. An entry carries the revision at which its caller was identified,
 * and every member refuses it if users or roles have changed since. Its proposal is then outdated: it is queued again,
 * and `prepareAttempt` identifies the caller again and calls `replace` with an entry that has the current revision.
 */
export abstract class Sender<Proposal extends StagedProposal> {
  /** Bytes of the proposals that are not settled yet, and of those among them that are queued. */
  pendingSize = 0;
  queuedSize = 0;
  protected readonly pending = new IdMap<Proposal>();
  protected readonly barrier: Barrier<Proposal>;
  protected queue: Proposal[] = [];
  /** The term of the last applied entry. */
  protected appliedTerm = 0;
  /** Whether messages to the leader were lost since the last review. */
  protected wasInterrupted = false;
  readonly #parts: SenderParts;
  readonly #attempts = new Attempts<Proposal>((proposal) => this.isOutdated(proposal));
  #isQueueSorted = true;
  /**
   * The time since which queued proposals have waited for earlier ones in flight, without any of those being applied.
   * It is Infinity if the queue is not blocked.
   */
  #blockedSinceMs = Infinity;
  /** When the next review is due. */
  #reviewMs = 0;

  constructor(parts: SenderParts) {
    this.#parts = parts;
    this.barrier = new Barrier(parts);
  }

  /**
   * Called before each attempt. It may settle the proposal with `remove`, or encode it again with `replace`. Returns
   * "wait" if the proposal has to stay queued.
   */
  protected abstract prepareAttempt(proposal: Proposal, nowMs: number, term: number): "wait" | "done";
  /**
   * Whether other kinds of proposals may overtake this one while it waits in the queue. Proposals that may be passed
   * keep their order among themselves. In the member, they are the calls that administer users and roles.
   */
  protected abstract mayBePassed(proposal: Proposal): boolean;
  /**
   * Whether the entry was encoded for an earlier `version`, so that the state machine will refuse it. Newer proposals
   * wait while such an entry is in flight, because they would overtake its repetition.
   */
  protected abstract isOutdated(proposal: Proposal): boolean;
  /** The version of the applied state. Proposals in flight are searched for outdated ones only when it changes. */
  protected abstract get version(): number;
  /** Called for a proposal that cannot be repeated, and was unseen at `proof`. If "unfenced", it may still be applied. */
  protected abstract giveUp(proposal: Proposal, proof: "barrier" | "later term"): void;
  /** Makes a linearizable read, and calls back only if it succeeds. */
  protected abstract read(onSuccess: () => void): void;

  /** Proposals accepted and not yet settled. */
  get pendingCount(): number {
    return this.pending.size;
  }

  get hasQueued(): boolean {
    return this.queue.length > 0;
  }

  isReviewDue(nowMs: number): boolean {
    return this.pending.size > 0 && (this.wasInterrupted || nowMs >= this.#reviewMs);
  }

  /** Looks for attempts that may have been lost on the way to the leader. Call it before `drain` when it is due. */
  review(nowMs: number, link: LeaderLink): void {
    if (link.isRemote) this.barrier.review(nowMs, link, this.pending.values(), this.wasInterrupted);
    if (this.wasInterrupted) this.#attempts.onInterrupted();
    this.wasInterrupted = false;
    this.#reviewMs = nowMs + this.#parts.options.tickMs / 2;
  }

  /** Gives Raft the queued proposals that need not wait. */
  drain(nowMs: number, link: LeaderLink): void {
    if (this.barrier.holdsWrites) return;
    if (this.#attempts.mustWait(link.term, link.isFenced, this.version, this.pending) || this.#isWindowFull(link)) {
      return link.isFenced ? undefined : this.#limitWait(nowMs);
    }
    let areAllHeld = false;
    let arePassableHeld = false;
    for (const proposal of this.#takeQueue()) {
      if (proposal.stage !== "queued") continue;
      const mayBePassed = this.mayBePassed(proposal);
      areAllHeld ||= this.#isWindowFull(link);
      const isBehindOthers: boolean = areAllHeld || (mayBePassed && arePassableHeld);
      if (!isBehindOthers && this.#offer(proposal, nowMs, link)) continue;
      this.#enqueue(proposal);
      if (mayBePassed) arePassableHeld = true;
      else areAllHeld = true;
    }
  }

  /** Records that the entry of this member with this ID has been applied. It is a proposal's, or a barrier. */
  onApplied(id: number): void {
    const proposal = this.pending.get(id);
    if (proposal === undefined) {
      for (const unseen of this.barrier.onApplied(id)) {
        if (this.#attempts.isLost(unseen)) this.repeat(unseen);
        else this.giveUp(unseen, "barrier");
      }
      return;
    }
    this.#setStage(proposal, "applied");
    this.#attempts.onApplied(proposal.attempt);
    this.#blockedSinceMs = Infinity;
  }

  /**
   * Repeats or gives up the proposals of earlier terms. Once an entry of `term` is applied, no further entry of an
   * earlier term can be committed.
   */
  onTermApplied(term: number): void {
    if (term <= this.appliedTerm) return;
    this.appliedTerm = term;
    for (const proposal of this.pending.values()) {
      if (!isWithRaft(proposal) || proposal.term >= term) continue;
      if (this.#attempts.isLost(proposal)) this.repeat(proposal);
      else this.giveUp(proposal, "later term");
    }
  }

  /** Records that this member skips committed entries. Proposals in flight may be among them, so none is repeated. */
  onSkipped(): void {
    this.#attempts.onSkipped();
  }

  /** Records that the proposals in flight may have been lost on the way to the leader. */
  onInterrupted(): void {
    this.wasInterrupted = true;
  }

  /** Accepts a new proposal, whose stage is "queued". */
  protected accept(proposal: Proposal): void {
    this.pending.add(proposal);
    this.pendingSize += proposal.data.length;
    this.#enqueue(proposal);
  }

  /** Queues a proposal again, at its place in the order of arrival. No earlier attempt may be able to take effect. */
  protected repeat(proposal: Proposal): void {
    this.#setStage(proposal, "queued");
    this.#isQueueSorted = false;
    this.#enqueue(proposal);
  }

  /** Gives an outdated proposal a new entry and ID. It keeps its place in the order. Only `prepareAttempt` calls it. */
  protected replace(proposal: Proposal, id: number, data: Uint8Array): void {
    this.pendingSize += data.length - proposal.data.length;
    this.pending.delete(proposal.id);
    proposal.id = id;
    proposal.data = data;
    this.pending.add(proposal);
  }

  /**
   * Settles a proposal and forgets it. If it was queued, none of its attempts ever takes effect. If Raft has it, its
   * entry may still be applied.
   */
  protected remove(proposal: Proposal): void {
    this.#setStage(proposal, "settled");
    this.pending.delete(proposal.id);
    this.pendingSize -= proposal.data.length;
    assert(this.pending.size > 0 ? this.pendingSize > 0 : this.pendingSize === 0, "only pending bytes are counted");
  }

  /** Removes the settled proposals from the queue, so that they do not take the place of new ones. */
  protected pruneQueue(): void {
    for (const proposal of this.#takeQueue()) if (proposal.stage === "queued") this.#enqueue(proposal);
  }

  /** The forward window limits the bytes that a follower has in flight, so that the leader does not drop them. */
  #isWindowFull(link: LeaderLink): boolean {
    return this.#attempts.windowSize >= link.windowSize;
  }

  /**
   * Limits how long the queue waits for unfenced attempts, since no barrier can find those that were dropped. After an
   * election timeout, this member makes a linearizable read. If the read succeeds and the attempts have still not been
   * applied, the queue stops waiting for them. That gives up the order of writes, since such an attempt may still be
   * applied after a newer one.
   */
  #limitWait(nowMs: number): void {
    const { tickMs, electionTicks } = this.#parts.options;
    const sinceMs = this.#blockedSinceMs = Math.min(this.#blockedSinceMs, nowMs);
    if (nowMs - sinceMs < electionTicks * tickMs) return;
    this.read(() => {
      if (this.#blockedSinceMs === sinceMs) this.#attempts.onInterrupted();
      this.#blockedSinceMs = Infinity;
    });
  }

  /** Makes an attempt, unless `prepareAttempt` settles the proposal. Returns false if it has to stay in the queue. */
  #offer(proposal: Proposal, nowMs: number, link: LeaderLink): boolean {
    if (this.prepareAttempt(proposal, nowMs, link.term) === "wait") return false;
    if (proposal.stage !== "queued") return true;
    if (!link.propose(proposal.data, link.isFenced ? this.barrier.fenceIn(link.term) : undefined)) return false;
    if (proposal.attempt > 0) this.#parts.statistics.repeatedProposalCount++;
    this.#setStage(proposal, link.isFenced ? "fenced" : "unfenced");
    proposal.term = link.term;
    proposal.attemptMs = nowMs;
    this.#attempts.begin(proposal);
    this.#blockedSinceMs = Infinity;
    return true;
  }

  #enqueue(proposal: Proposal): void {
    this.queue.push(proposal);
    this.queuedSize += proposal.data.length;
  }

  /** Empties the queue, and returns it in the order of arrival. */
  #takeQueue(): Proposal[] {
    const { queue } = this;
    if (!this.#isQueueSorted) queue.sort((a, b) => a.order - b.order);
    this.queue = [];
    this.#isQueueSorted = true;
    this.queuedSize = 0;
    return queue;
  }

  #setStage(proposal: Proposal, stage: Stage): void {
    assert(NEXT_STAGES[proposal.stage].includes(stage), "a proposal moves only to a stage that may follow its own");
    this.#attempts.end(proposal);
    proposal.stage = stage;
  }
}
