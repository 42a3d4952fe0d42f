import { applyConfChange } from "../../state/apply/mod.ts";
import { idText } from "../../cluster/membership/mod.ts";
import type { ConfChange, ConfState, Entry } from "../../cluster/raft/mod.ts";
import type { Common } from "../common/mod.ts";
import type { Peers } from "./peers.ts";
import type { Reconfiguration } from "./reconfiguration.ts";

export interface OwnMembershipParts extends Pick<Common, "tasks" | "log" | "raft" | "membership" | "impairments"> {
  readonly peers: Peers;
  readonly reconfiguration: Reconfiguration;
  /** Called after a membership change has taken effect. */
  readonly onConfState: (confState: ConfState) => void;
  /** Called when this member was removed and its peers have had time to learn that. */
  readonly onRemoved: (reason: MemberRemovedError) => void;
}

/** The cluster has removed this member for ever; it stops on purpose. */
export class MemberRemovedError extends Error {
  constructor() {
    super("the member has been permanently removed from the cluster");
    this.name = "MemberRemovedError";
  }
}

/** A removed member keeps running this long, so that its peers learn of the removal (etcd's value). */
const REMOVAL_DELAY_MS = 1000;
/** The delay is repeated up to this many times, until a peer confirms the removal. */
const REMOVAL_DELAYS_MAX = 60;

/** Applies membership changes, and stops this member when it is removed. */
export class OwnMembership {
  readonly #parts: OwnMembershipParts;
  #isLeaving = false;
  #isToldOfRemoval = false;

  constructor(parts: OwnMembershipParts) {
    this.#parts = parts;
  }

  /** Applies a committed membership change. */
  apply({ data }: Entry): void {
    const { log, raft, membership, reconfiguration, onConfState } = this.#parts;
    const applied = applyConfChange(membership, data);
    const confState = raft.applyConfChange({ type: applied.type as ConfChange["type"], memberId: applied.memberId });
    onConfState(confState);
    if (applied.error === undefined) this.update();
    else log.error("Validation on configuration change failed", { error: applied.error });
    reconfiguration.onApplied(applied);
  }

  /** Updates the peers and this member's own status after the membership has changed. */
  update(): void {
    const { raft, membership, peers, impairments } = this.#parts;
    peers.update();
    impairments.set("LEARNER", membership.get(raft.id)?.isLearner ?? false);
    if (!membership.isRemoved(raft.id)) return;
    raft.reportRemoved();
    this.#leave();
  }

  /** Begins to shut this member down, because a peer has reported that it was removed from the cluster. */
  onToldOfRemoval(): void {
    this.#isToldOfRemoval = true;
    this.#leave();
  }

  #leave(): void {
    if (this.#isLeaving) return;
    this.#isLeaving = true;
    const { log, raft } = this.#parts;
    log.warn("this member was removed from the cluster and is stopping", { "id": idText(raft.id) });
    this.#awaitOthers(1);
  }

  /**
   * Delays the exit until a peer confirms the removal. If one of two members is removed, the other may crash before it
   * learns that. It then needs this member's vote, or the cluster would never have a leader again.
   */
  #awaitOthers(count: number): void {
    const { tasks, onRemoved } = this.#parts;
    tasks.after(REMOVAL_DELAY_MS, () => {
      if (this.#isToldOfRemoval || count === REMOVAL_DELAYS_MAX) onRemoved(new MemberRemovedError());
      else this.#awaitOthers(count + 1);
    });
  }
}
