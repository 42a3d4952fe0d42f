/** What a member in quarantine does next: a pure function of its facts. mod.ts has the table of states. */
import { assert } from "../../base/assert.ts";
import { LOST_VALUE_ADVICE } from "../../base/conditions/table.ts";
import type { Judgement } from "./majority.ts";
import { DIVERGED_COPIES_MAX, type QuarantineRecord } from "./quarantine_record.ts";

/** A member whose data is wrong again within this time stays in quarantine: its machine cannot be trusted. */
const QUARANTINE_REPEATED_MS = 3_600_000;

export const REPLACE = "remove the member and add it again with an empty data directory";
export const TOO_MANY_COPIES =
  `${DIVERGED_COPIES_MAX} diverged databases are kept in member/snap; delete one to allow the repair`;

/** Why a member does not repair itself: the cause and the remedy, for operators. */
export const HOLD_TEXTS = {
  never_agreed:
    "its data was never seen to match that of the other members, so it may be the only correct copy. If it " +
    `is, restore every member from this member's member/snap/db; otherwise ${REPLACE}`,
  repair_disabled: `--self-repair is off. Restart it with --self-repair, or ${REPLACE}`,
  repeated: `its data is wrong again soon after a repair. Check the memory and disk of this machine, then ${REPLACE}`,
} as const;

export type Hold = keyof typeof HOLD_TEXTS;
export type QuarantineState = "serving" | "suspected" | "confirmed" | "rebuilt";

const TRANSITIONS: Readonly<Record<QuarantineState, readonly QuarantineState[]>> = {
  serving: ["suspected", "confirmed"],
  suspected: ["rebuilt", "serving"],
  confirmed: ["rebuilt", "serving"],
  rebuilt: ["rebuilt", "serving"],
};

export function transition(from: QuarantineState, to: QuarantineState): QuarantineState {
  assert(TRANSITIONS[from].includes(to), `a quarantine cannot go from ${from} to ${to}`);
  return to;
}

/**
 * The result of verifying this member's data. The kind "lost" means that some values are unreadable; `canJudge` then
 * tells whether enough peers respond to verify a rebuilt state.
 */
export type Finding = Judgement | { readonly kind: "lost"; readonly reason: string; readonly canJudge: boolean };

export interface Facts {
  readonly state: QuarantineState;
  readonly record: QuarantineRecord;
  readonly hasAgreed: boolean;
  readonly repairsItself: boolean;
  /** Whether a file name is free for keeping a copy of the old database. */
  readonly canKeepCopy: boolean;
  readonly isBroken: boolean;
  readonly peerCount: number;
  readonly activePeers: readonly bigint[];
}

/**
 * The state that a rebuilt state must equal. It is "own" if this member's state is right, but some of its values cannot
 * be read. Their checksums are still known, so one peer is enough, and the others may be down or damaged themselves.
 */
export type Reference = "majority" | "own";

export type Action =
  | { readonly kind: "verify" }
  | { readonly kind: "serve" }
  | { readonly kind: "retry" | "exit"; readonly reason: string }
  | { readonly kind: "stay"; readonly hold: Hold }
  | { readonly kind: "rebuild"; readonly sources: readonly bigint[]; readonly reference: Reference };

export function holdOf(facts: Pick<Facts, "record" | "hasAgreed" | "repairsItself">): Hold | undefined {
  const { foundMs, previousMs, lost } = facts.record;
  if (previousMs > 0 && Math.abs(foundMs - previousMs) < QUARANTINE_REPEATED_MS) return "repeated";
  if (lost === undefined && !facts.hasAgreed) return "never_agreed";
  return facts.repairsItself ? undefined : "repair_disabled";
}

/**
 * Returns the next action. Call it first without `finding`, and again with the result if it returns "verify". A
 * verification hashes all data, so it is requested only if it can change the action.
 */
export function decide(facts: Facts, finding?: Finding): Action {
  assert(facts.state !== "serving", "only a member in quarantine is repaired");
  const hold = holdOf(facts);
  if (finding === undefined) {
    // Lost values are verified even while a `Hold` forbids the repair, because a compaction may remove them.
    if (facts.record.lost !== undefined) return { kind: "verify" };
    if (hold === "repeated" || (hold !== undefined && facts.state === "confirmed")) return { kind: "stay", hold };
    return hold === undefined && !facts.canKeepCopy ? { kind: "retry", reason: TOO_MANY_COPIES } : { kind: "verify" };
  }
  if (finding.kind === "same") return { kind: "serve" };
  if (finding.kind === "lost") return decideOnLoss(facts, hold, finding.reason, finding.canJudge);
  if (finding.kind === "different" && hold !== undefined) return { kind: "stay", hold };
  // A corrupt member's revisions may have drifted, so that its hash can never be compared with its peers'. So even an
  // "unknown" finding leads to a rebuild, if a quorum has responded and nothing forbids a repair. That is safe, because
  // the rebuilt data must match the quorum's before it replaces anything.
  if (finding.kind === "disputed" || (finding.kind === "unknown" && (hold || finding.members.length === 0))) {
    return { kind: "retry", reason: finding.reason };
  }
  return { kind: "rebuild", sources: finding.members, reference: "majority" };
}

function decideOnLoss(facts: Facts, hold: Hold | undefined, loss: string, canJudge: boolean): Action {
  const retry = (obstacle: string): Action => ({ kind: "retry", reason: `${loss}; ${obstacle}` });
  if (facts.peerCount === 0) {
    return { kind: "exit", reason: `${loss}; there is no other member to repair it from. ${LOST_VALUE_ADVICE}` };
  }
  if (hold !== undefined) return retry(HOLD_TEXTS[hold]);
  if (facts.activePeers.length === 0) return retry("no other member can be reached");
  if (facts.isBroken && !canJudge) {
    return retry(`too few other members respond to verify a repair. Start them, or ${REPLACE}`);
  }
  return { kind: "rebuild", sources: facts.activePeers, reference: "own" };
}
