import { idText } from "../../cluster/membership/mod.ts";
import type { Core } from "../core/mod.ts";

/**
 * A member is behind once its disk has kept it from applying a committed entry for this many election timeouts. Until
 * then its calls wait, because they succeed if the disk recovers.
 */
const PATIENCE_TIMEOUTS = 3;

export interface DiskLagParts extends Pick<Core, "log" | "memberId" | "replica"> {
  readonly electionTicks: number;
  /** The leader's commit index, as far as this member has heard. */
  readonly leaderCommitIndex: () => number;
  /** Whether this member's disk is stalled, or something that applying needs waits for that disk. */
  readonly awaitsDisk: () => boolean;
  /** Whether another member leads, or an election has only just begun. */
  readonly hasOtherLeader: () => boolean;
  /** Called when this member begins to be behind. */
  readonly onOutOfService: () => void;
}

/**
 * Detects that this member cannot follow its leader because of its disk. A stalled disk alone is not enough, since
 * entries are applied from memory. That ends when the backlog reaches its limit, when an entry needs the disk, or when
 * the leader is etcd or an earlier release, which stops sending.
 *
 * Time is counted in ticks, so that a pause of the whole process is not mistaken for a stalled disk.
 */
export class DiskLag {
  readonly #parts: DiskLagParts;
  /** The leader's commit index when this member last reached the previous target. */
  #targetIndex = 0;
  /** Ticks since the target was set, and those among them at which this member waited for its disk. */
  #ticks = 0;
  #diskTicks = 0;
  #isLagging = false;
  #isBehind = false;

  constructor(parts: DiskLagParts) {
    this.#parts = parts;
  }

  /** Whether clients should use other members. It is false unless another member leads, since none may serve better. */
  get isBehind(): boolean {
    return this.#isBehind;
  }

  /** Returns whether this member has begun to be behind at this tick. */
  tick(): boolean {
    const { replica, electionTicks, leaderCommitIndex, awaitsDisk, hasOtherLeader } = this.#parts;
    if (replica.appliedIndex >= Math.min(this.#targetIndex, leaderCommitIndex())) {
      // A member that took long to reach its target still lacks all that was committed meanwhile.
      if (this.#ticks < electionTicks / 2) this.#isLagging = false;
      this.#targetIndex = leaderCommitIndex();
      this.#ticks = this.#diskTicks = 0;
    } else {
      this.#ticks++;
      if (awaitsDisk() && ++this.#diskTicks >= PATIENCE_TIMEOUTS * electionTicks) this.#isLagging = true;
    }
    const wasBehind = this.#isBehind;
    this.#setBehind(this.#isLagging && hasOtherLeader());
    return this.#isBehind && !wasBehind;
  }

  #setBehind(isBehind: boolean): void {
    if (isBehind === this.#isBehind) return;
    this.#isBehind = isBehind;
    const { log, memberId, replica, leaderCommitIndex, onOutOfService } = this.#parts;
    const fields = {
      "local-member-id": idText(memberId),
      "applied-index": replica.appliedIndex,
      "leader-commit-index": leaderCommitIndex(),
    };
    if (!isBehind) return log.info("this member accepts clients again", fields);
    log.warn("this member cannot follow its leader because of its disk; sending clients to other members", fields);
    onOutOfService();
  }
}
