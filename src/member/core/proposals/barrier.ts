/**
 * Finds out whether writes were lost between this follower and a leader that stays in office.
 *
 * Each fenced proposal carries this member's epoch, and the leader drops those of an epoch lower than the highest that
 * it has appended (see raft/proposal.ts). When attempts may have been lost, the follower raises its epoch, and proposes
 * a barrier: an entry without effect. Every earlier attempt is then either before the barrier in the log, or will never
 * be appended, even if an old connection still delivers it. So those that are unseen when the barrier is applied can be
 * repeated.
 *
 * After messages were lost, newer writes wait for the barrier, so that they do not overtake the lost ones. They do not
 * wait for a barrier that only a timeout has caused: commits may just be slow, and each write would then wait for two.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import type { Fence } from "../../../cluster/raft/mod.ts";
import { NO_USER } from "../../../state/auth/mod.ts";
import { encodeRaftRequest, encodeRequester, RaftOperation } from "../../../transport/wire/mod.ts";
import type { MemberOptions } from "../options.ts";
import type { RequestIds } from "../request_ids.ts";
import type { LeaderLink, Proposal } from "./proposal.ts";

export interface BarrierParts {
  readonly ids: RequestIds;
  readonly options: Pick<MemberOptions, "entropy" | "tickMs" | "electionTicks">;
}

interface Suspect {
  readonly proposal: Proposal;
  readonly attempt: number;
}

export class Barrier {
  readonly #parts: BarrierParts;
  #fence: Fence;
  /** The attempts that were in flight when the epoch was raised, and their term. */
  #suspects: Suspect[] = [];
  #term = 0;
  #wasInterrupted = false;
  /** The request IDs of the barriers of this epoch. A barrier can be lost too, and any one of them suffices. */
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
    return this.#wasInterrupted && this.#isPending;
  }

  /** The fence for a proposal that is made now. */
  fenceIn(term: number): Fence {
    return this.#fence.term === term ? this.#fence : this.#fence = { ...this.#fence, term };
  }

  /**
   * Raises the epoch if attempts may have been lost, and proposes a barrier if one is due. `wasInterrupted` says that
   * messages to the leader were lost. The leader can also drop a proposal silently, so an attempt that stays unseen for
   * an election timeout counts as well. The leader must have confirmed that it checks epochs.
   */
  review(nowMs: number, link: LeaderLink, proposals: readonly Proposal[], wasInterrupted: boolean): void {
    const { ids, options: { tickMs, electionTicks } } = this.#parts, timeoutMs = electionTicks * tickMs;
    const isHolding = this.holdsWrites;
    // If newer writes did not wait for the pending barrier, an interruption may have lost them too.
    if (wasInterrupted ? !isHolding : !this.#isPending) {
      const inFlight = proposals.filter(({ stage, term }) => stage === "fenced" && term === link.term);
      if (!inFlight.some(({ attemptMs }) => wasInterrupted || nowMs - attemptMs >= timeoutMs)) return;
      this.#fence = { ...this.#fence, epoch: this.#fence.epoch + 1 };
      this.#suspects = inFlight.map((proposal) => ({ proposal, attempt: proposal.attempt }));
      [this.#term, this.#wasInterrupted, this.#ids, this.#dueMs] = [link.term, wasInterrupted, [], nowMs];
    } else if (wasInterrupted) this.#dueMs = Math.min(this.#dueMs, this.#sentMs + tickMs);
    // After an election, the new leader's first entry decides the fate of the suspects.
    if (nowMs < this.#dueMs || link.term !== this.#term) return;
    const id = ids.next();
    // An empty transaction needs no permission and no space, and creates no revision.
    const data = encodeRaftRequest(RaftOperation.TXN, EMPTY_BYTES, id, encodeRequester(NO_USER));
    if (!link.propose(data, this.fenceIn(link.term))) return;
    this.#ids.push(id.sequence);
    this.#sentMs = nowMs;
    this.#dueMs = nowMs + timeoutMs / 2;
  }

  /** If this request of this member is a barrier, returns the proposals whose attempts can no longer be applied. */
  onApplied(sequence: number): Proposal[] {
    if (!this.#ids.includes(sequence)) return [];
    this.#ids = [];
    return this.#suspects.splice(0).filter(isUnseen).map(({ proposal }) => proposal);
  }

  get #isPending(): boolean {
    const suspects = this.#suspects;
    while (suspects.length > 0 && !isUnseen(suspects[suspects.length - 1])) suspects.pop();
    return suspects.length > 0;
  }
}

/** Whether the suspected attempt is still in flight. A later attempt of the same proposal has the higher epoch. */
function isUnseen({ proposal, attempt }: Suspect): boolean {
  return proposal.stage === "fenced" && proposal.attempt === attempt;
}
