/**
 * Finds out whether writes were lost between this follower and a leader that stays in office. The follower raises its
 * epoch, which voids its earlier attempts, and proposes a barrier: an entry without effect. The attempts that are unseen
 * when the barrier is applied can be repeated. docs/internals/raft-extensions.md states the rules.
 */
import { assert } from "../base/assert.ts";
import type { Fence } from "../cluster/raft/mod.ts";
import type { Entropy } from "../io/entropy.ts";
import type { LeaderLink, StagedProposal } from "./stages.ts";

export interface BarrierParts {
  readonly options: { readonly entropy: Entropy; readonly tickMs: number; readonly electionTicks: number };
  /** Encodes an entry that has no effect, with a new ID. */
  readonly newBarrier: () => Pick<StagedProposal, "id" | "data">;
}

interface Suspect<Proposal> {
  readonly proposal: Proposal;
  readonly attempt: number;
}

/**
 * - "idle": no suspect is left.
 * - "probing": an attempt has stayed unseen for long. Newer writes continue, because commits may just be slow, and each
 *   write would then wait for two.
 * - "holding": messages were lost. Newer writes wait, so that they do not overtake the lost ones.
 */
type BarrierState = "idle" | "probing" | "holding";

export class Barrier<Proposal extends StagedProposal> {
  readonly #parts: BarrierParts;
  #fence: Fence;
  /** The attempts that were in flight when the epoch was raised. They have the term of `#fence`. */
  #suspects: Suspect<Proposal>[] = [];
  #stateWithSuspects: Exclude<BarrierState, "idle"> = "probing";
  /** The IDs of the barriers of this epoch. A barrier can be lost too, and any one of them suffices. */
  #ids: number[] = [];
  #sentMs = -Infinity;
  #dueMs = 0;

  constructor(parts: BarrierParts) {
    this.#parts = parts;
    const random = new DataView(parts.options.entropy.fill(new Uint8Array(8)).buffer).getBigUint64(0);
    this.#fence = { term: 0, run: Number(random >> 12n), epoch: 1 };
  }

  /** Whether newer writes must wait, because messages were lost and the fate of earlier attempts is not known yet. */
  get holdsWrites(): boolean {
    return this.#state === "holding";
  }

  /** The fence for a proposal that is made now. */
  fenceIn(term: number): Fence {
    if (this.#fence.term === term) return this.#fence;
    assert(this.#state === "idle", "nothing is proposed in a later term while a suspect is left");
    return this.#fence = { ...this.#fence, term };
  }

  /**
   * Raises the epoch if attempts may have been lost, and proposes a barrier if one is due. `wasInterrupted` says that
   * messages to the leader were lost. The leader can also drop a proposal silently, so an attempt that stays unseen for
   * an election timeout counts as well.
   */
  review(nowMs: number, link: LeaderLink, proposals: readonly Proposal[], wasInterrupted: boolean): void {
    const { newBarrier, options: { tickMs, electionTicks } } = this.#parts;
    const timeoutMs = electionTicks * tickMs;
    // Newer writes have not waited while probing, so an interruption may have lost them too.
    if (this.#state === "idle" || (this.#state === "probing" && wasInterrupted)) {
      const inFlight = proposals.filter(({ stage, term }) => stage === "fenced" && term === link.term);
      if (!inFlight.some(({ attemptMs }) => wasInterrupted || nowMs - attemptMs >= timeoutMs)) return;
      this.#fence = { ...this.#fence, term: link.term, epoch: this.#fence.epoch + 1 };
      this.#suspects = inFlight.map((proposal) => ({ proposal, attempt: proposal.attempt }));
      this.#stateWithSuspects = wasInterrupted ? "holding" : "probing";
      this.#ids = [];
      this.#dueMs = nowMs;
    } else if (wasInterrupted) this.#dueMs = Math.min(this.#dueMs, this.#sentMs + tickMs);
    // After an election, the new leader's first entry decides the fate of the suspects. A leader that no longer honors
    // fences has restarted as etcd, so an election follows.
    if (nowMs < this.#dueMs || link.term !== this.#fence.term || !link.isFenced) return;
    const { id, data } = newBarrier();
    if (!link.propose(data, this.#fence)) return;
    this.#ids.push(id);
    this.#sentMs = nowMs;
    this.#dueMs = nowMs + timeoutMs / 2;
  }

  /** If this entry of this member is a barrier, returns the proposals whose attempts can no longer be applied. */
  onApplied(id: number): Proposal[] {
    if (!this.#ids.includes(id)) return [];
    this.#ids = [];
    return this.#suspects.splice(0).filter(isUnseen).map(({ proposal }) => proposal);
  }

  get #state(): BarrierState {
    const suspects = this.#suspects;
    while (suspects.length > 0 && !isUnseen(suspects[suspects.length - 1])) suspects.pop();
    return suspects.length > 0 ? this.#stateWithSuspects : "idle";
  }
}

/** Whether the suspected attempt is still in flight. A later attempt of the same proposal has the higher epoch. */
function isUnseen({ proposal, attempt }: Suspect<StagedProposal>): boolean {
  return proposal.stage === "fenced" && proposal.attempt === attempt;
}
