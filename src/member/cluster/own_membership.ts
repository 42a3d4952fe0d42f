import { applyConfChange } from "../../state/apply/mod.ts";
import { idText } from "../../cluster/membership/mod.ts";
import type { ConfChange, ConfState, Entry } from "../../cluster/raft/mod.ts";
import type { Core } from "../core/mod.ts";
import type { Peers } from "./peers.ts";
import type { Reconfiguration } from "./reconfiguration.ts";

export interface OwnMembershipParts extends Pick<Core, "tasks" | "log" | "raft" | "membership"> {
  readonly peers: Peers;
  readonly reconfiguration: Reconfiguration;
  /** A change is in force. */
  readonly onConfState: (confState: ConfState) => void;
  /** This member was removed, and the others have had the time to hear of it. */
  readonly onRemoved: (reason: MemberRemovedError) => void;
}

/** The cluster has removed this member for ever; it stops on purpose. */
export class MemberRemovedError extends Error {
  constructor() {
    super("the member has been permanently removed from the cluster");
    this.name = "MemberRemovedError";
  }
}

/** A member that was removed continues for so long, so that the others hear of it (etcd's value). */
const REMOVAL_DELAY_MS = 1000;
/** As long as no other member has said that it knows, for so many times that. */
const REMOVAL_DELAYS_MAX = 60;

/** Follows what the log says of the cluster: who belongs to it, and whether this member still does. */
export class OwnMembership {
  readonly #parts: OwnMembershipParts;
  #isLearner = false;
  #isLeaving = false;
  #isToldOfRemoval = false;

  constructor(parts: OwnMembershipParts) {
    this.#parts = parts;
  }

  /** This member receives everything and has no vote. */
  get isLearner(): boolean {
    return this.#isLearner;
  }

  /** Brings a committed change into force. */
  apply({ data }: Entry): void {
    const { log, raft, membership, reconfiguration, onConfState } = this.#parts;
    const applied = applyConfChange(membership, data);
    const confState = raft.applyConfChange({ type: applied.type as ConfChange["type"], memberId: applied.memberId });
    onConfState(confState);
    if (applied.error === undefined) this.update();
    else log.error("Validation on configuration change failed", { error: applied.error });
    reconfiguration.onApplied(applied);
  }

  /** The membership has changed. */
  update(): void {
    const { raft, membership, peers } = this.#parts;
    peers.update();
    this.#isLearner = membership.get(raft.id)?.isLearner ?? false;
    if (!membership.isRemoved(raft.id)) return;
    raft.reportRemoved();
    this.#leave();
  }

  /** Another member says that this one was removed. */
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
   * Where one of two members is removed, the other may lose its power before it hears that. It then needs this member's vote to
   * lead again, and without it the cluster would have no leader any more.
   */
  #awaitOthers(count: number): void {
    const { tasks, onRemoved } = this.#parts;
    tasks.after(REMOVAL_DELAY_MS, () => {
      if (this.#isToldOfRemoval || count === REMOVAL_DELAYS_MAX) onRemoved(new MemberRemovedError());
      else this.#awaitOthers(count + 1);
    });
  }
}
