/**
 * Numbers the attempts to propose a write. Tracks which attempts may be repeated, and which ones newer writes must wait
 * for. An attempt is fenced if a leader can append it only in the term in which it was made.
 */
import { assert } from "../base/assert.ts";
import { isWithRaft, type StagedProposal } from "./stages.ts";

export class Attempts<Proposal extends StagedProposal> {
  #count = 0;
  /** The highest attempt number among the proposals that were applied. */
  #applied = 0;
  /**
   * Proposal attempts up to this number may be among the committed entries that this member has skipped. They are not
   * repeated, because that could apply a write twice.
   */
  #skipped = 0;
  /** Unfenced attempts up to this number may never have reached the leader, so newer writes do not wait for them. */
  #interrupted = 0;
  /**
   * The proposals that may have to be repeated, and that newer writes therefore wait for. The list is rebuilt when the
   * term, the leader's support for fencing or the state's version differs from `#selectedIn`.
   */
  #awaited: Proposal[] = [];
  #selectedIn = { term: 0, isFenced: true, version: 0 };

  /** Bytes of the fenced attempts that are in flight. */
  windowSize = 0;
  readonly #isOutdated: (proposal: Proposal) => boolean;

  /** See `Sender.isOutdated`. */
  constructor(isOutdated: (proposal: Proposal) => boolean) {
    this.#isOutdated = isOutdated;
  }

  /** Numbers an attempt that Raft has accepted. The proposal's stage must already be set. */
  begin(proposal: Proposal): void {
    proposal.attempt = ++this.#count;
    if (proposal.stage === "fenced") this.windowSize += proposal.data.length;
  }

  /** Removes a proposal from `windowSize`. Call it before the proposal's stage changes. */
  end({ stage, data }: Proposal): void {
    if (stage === "fenced") this.windowSize -= data.length;
    assert(this.windowSize >= 0, "an attempt leaves the window once");
  }

  onApplied(attempt: number): void {
    if (attempt > this.#applied) this.#applied = attempt;
  }

  /** Records that this member skips committed entries, which may include any attempt so far. */
  onSkipped(): void {
    this.#skipped = this.#count;
  }

  /** Records that messages to the leader may have been lost. No barrier can find the unfenced ones among them. */
  onInterrupted(): void {
    this.#interrupted = this.#count;
  }

  /**
   * Whether a proposal is known to have had no effect, given that an entry of a later term or a barrier has been
   * applied, and the proposal has not.
   */
  isLost({ stage, attempt }: Proposal): boolean {
    return stage === "fenced" && attempt > this.#skipped;
  }

  /** Whether new proposals must wait, so that they do not overtake an earlier one that may have to be repeated. */
  mustWait(term: number, isFenced: boolean, version: number, proposals: { values(): Proposal[] }): boolean {
    const last = this.#selectedIn;
    if (term !== last.term || isFenced !== last.isFenced || version !== last.version) {
      this.#selectedIn = { term, isFenced, version };
      this.#awaited = proposals.values().filter((proposal) => this.#isAwaited(proposal));
    }
    while (this.#awaited.length > 0 && !this.#isAwaited(this.#awaited.at(-1)!)) this.#awaited.pop();
    return this.#awaited.length > 0;
  }

  #isAwaited(proposal: Proposal): boolean {
    const { term, isFenced } = this.#selectedIn;
    // If the leader no longer supports fencing, it has restarted as etcd. The attempt's term may be over then,
    // even if this member has not seen a later term yet.
    const mayBeLost = proposal.stage === "fenced" && (proposal.term < term || !isFenced);
    const isGivenUp = proposal.stage === "unfenced" && proposal.attempt <= this.#interrupted;
    const isOnItsWay = isWithRaft(proposal) && proposal.term === term && proposal.attempt > this.#applied && !isGivenUp;
    return mayBeLost || (isOnItsWay && this.#isOutdated(proposal));
  }
}
