import { type ConfChange, ConfChangeType, type ConfState } from "../types.ts";

export interface ConfigurationChange {
  readonly error?: undefined;
  readonly configuration: ConfState;
  /** The IDs of the added members. Any state kept for an earlier member with one of these IDs is obsolete. */
  readonly added: readonly bigint[];
}

/** The next configuration, or an error with the text that etcd's Raft uses. */
export type ChangeResult = ConfigurationChange | { readonly error: string };

/** A configuration while changes are made to it. */
export class Draft {
  readonly #voters: Set<bigint>;
  readonly #outgoing: Set<bigint>;
  readonly #learners: Set<bigint>;
  readonly #learnersNext: Set<bigint>;
  /** New members, including those that these changes remove first and then add again. */
  readonly #added = new Set<bigint>();

  constructor({ voters, votersOutgoing, learners, learnersNext }: ConfState) {
    this.#voters = new Set(voters);
    this.#outgoing = new Set(votersOutgoing);
    this.#learners = new Set(learners);
    this.#learnersNext = new Set(learnersNext);
  }

  get hasVoters(): boolean {
    return this.#voters.size > 0;
  }

  /** Copies the current voters to the outgoing set, which takes part in every decision until `leaveOutgoing`. */
  enterOutgoing(): void {
    for (const id of this.#voters) this.#outgoing.add(id);
  }

  /** Removes the outgoing voters, and turns the staged members into learners. */
  leaveOutgoing(): void {
    for (const id of this.#learnersNext) this.#learners.add(id);
    this.#learnersNext.clear();
    this.#outgoing.clear();
  }

  /**
   * Applies membership changes to the draft, in order. A change may have no effect. Changes with member ID 0, which
   * marks a refused change, are skipped.
   */
  make(changes: readonly ConfChange[]): void {
    for (const { type, memberId } of changes) {
      if (memberId === 0n) continue;
      if (type === ConfChangeType.ADD_NODE) this.#makeVoter(memberId);
      else if (type === ConfChangeType.ADD_LEARNER_NODE) this.#makeLearner(memberId);
      else if (type === ConfChangeType.REMOVE_NODE) this.#remove(memberId);
    }
  }

  /** How many members vote now and did not in `before`, or the other way round. */
  countChangedVoters(before: ConfState): number {
    const kept = before.voters.filter((id) => this.#voters.has(id)).length;
    return before.voters.length - kept + this.#voters.size - kept;
  }

  finish(autoLeave: boolean): ConfigurationChange {
    const configuration = {
      voters: ascending(this.#voters),
      learners: ascending(this.#learners),
      votersOutgoing: ascending(this.#outgoing),
      learnersNext: ascending(this.#learnersNext),
      autoLeave,
    };
    return { configuration, added: ascending(this.#added).filter((id) => this.#has(id)) };
  }

  #makeVoter(id: bigint): void {
    this.#noteIfNew(id);
    this.#learners.delete(id);
    this.#learnersNext.delete(id);
    this.#voters.add(id);
  }

  #makeLearner(id: bigint): void {
    if (this.#learners.has(id)) return;
    this.#noteIfNew(id);
    this.#voters.delete(id);
    if (this.#outgoing.has(id)) this.#learnersNext.add(id);
    else this.#learners.add(id);
  }

  #remove(id: bigint): void {
    this.#voters.delete(id);
    this.#learners.delete(id);
    this.#learnersNext.delete(id);
  }

  #noteIfNew(id: bigint): void {
    if (!this.#has(id)) this.#added.add(id);
  }

  #has(id: bigint): boolean {
    return this.#voters.has(id) || this.#outgoing.has(id) || this.#learners.has(id);
  }
}

export function ascending(ids: Iterable<bigint>): bigint[] {
  return [...ids].sort((a, b) => a < b ? -1 : a > b ? 1 : 0);
}
