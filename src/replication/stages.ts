/** What the sender records of a proposal, and the stages through which it passes. */
import type { Fence } from "../cluster/raft/mod.ts";

/**
 * - "queued": Raft does not have it, and no earlier attempt can take effect.
 * - "fenced", "unfenced": Raft has it. Only an unfenced proposal can be appended in a later term than its own.
 * - "applied": its entry has been applied. Its caller may still have to wait for the outcome.
 */
export type Stage = "queued" | "fenced" | "unfenced" | "applied" | "settled";

/** The stages that may follow each stage. An applied entry is queued again if the state machine refused it. */
export const NEXT_STAGES: Readonly<Record<Stage, readonly Stage[]>> = {
  queued: ["fenced", "unfenced", "settled"],
  fenced: ["applied", "queued", "settled"],
  unfenced: ["applied", "settled"],
  applied: ["settled", "queued"],
  settled: [],
};

export interface StagedProposal {
  /** Identifies the proposal's entry among those of this member. IDs increase. */
  id: number;
  /** The proposal's first `id`, which gives the order of arrival. */
  readonly order: number;
  /** The proposal's encoded log entry. */
  data: Uint8Array;
  stage: Stage;
  /** The term of its last attempt, and the number that `Attempts` gave that attempt. Both are 0 before the first. */
  term: number;
  attempt: number;
  /** When its last attempt was made. */
  attemptMs: number;
}

export function isWithRaft({ stage }: StagedProposal): boolean {
  return stage === "fenced" || stage === "unfenced";
}

/** Sends proposals to the current leader, which may be this member. */
export interface LeaderLink {
  readonly term: number;
  /** Whether the leader guarantees to append a proposal only in `term`, and only if its epoch is current. */
  readonly isFenced: boolean;
  /** Whether the leader is another member, so that proposals can be lost on the way. */
  readonly isRemote: boolean;
  /** Further proposals wait while this many bytes of fenced proposals are in flight. */
  readonly windowSize: number;
  /** Proposes an encoded entry to Raft. Returns false if Raft does not accept it now. */
  propose(data: Uint8Array, fence: Fence | undefined): boolean;
}
