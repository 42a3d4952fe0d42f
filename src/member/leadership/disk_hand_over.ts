import { formatDuration } from "../../base/text/duration.ts";
import { idText, quorumOf } from "../../cluster/membership/mod.ts";
import type { Common } from "../common/mod.ts";

export interface DiskHandOverParts extends Common {
  readonly successor: () => bigint | undefined;
  /** Asks a peer which members it can reach. The list is empty if it does not say. Never rejects. */
  readonly connectedIds: (id: bigint) => Promise<readonly bigint[]>;
  readonly transfer: (target: bigint) => void;
}

/** What `DiskHealth` has measured. */
interface Disk {
  readonly stalledMs: number;
  readonly laggingTicks: number;
  readonly isCommitting: boolean;
}

/**
 * Transfers leadership away from a slow disk. While the other members commit without that disk, the leader serves its
 * clients, so there is no hurry. One broken link would stop all writes, though, while the leader's heartbeats kept the
 * followers from taking over. So a stalled leader that cannot commit hands over at once.
 *
 * If the other disks are just as slow, the leader stays: an election needs several syncs in a row, and would time out.
 */
export class DiskHandOver {
  readonly #parts: DiskHandOverParts;
  #isAsking = false;
  /** The ticks until a leader that commits may try again. A transfer pauses writes, also if it fails. */
  #pauseTicks = 0;

  constructor(parts: DiskHandOverParts) {
    this.#parts = parts;
  }

  tick(disk: Disk): void {
    const { raft, options: { tickMs }, diskPatienceTicks, successor, connectedIds } = this.#parts;
    this.#pauseTicks--;
    const target = (disk.laggingTicks > 0 || disk.stalledMs > 0) && this.#mayHandOver ? successor() : undefined;
    if (target === undefined) return;
    if (disk.isCommitting) {
      const isDue = disk.laggingTicks >= diskPatienceTicks && this.#pauseTicks <= 0;
      return isDue ? this.#transferTo(target, disk.laggingTicks * tickMs) : undefined;
    }
    // Unless the successor has stored an entry that waits for this member's disk, a transfer would not commit it.
    const index = Math.max(raft.commitIndex, raft.durableIndex);
    const progress = raft.progress.progressOf(target)!;
    if (this.#isAsking || disk.stalledMs === 0 || progress.match <= index || !progress.isRecentlyActive) return;
    this.#isAsking = true;
    void connectedIds(target).then((ids) => {
      this.#isAsking = false;
      if (disk.stalledMs > 0 && this.#mayHandOver && this.#couldWin(ids, index)) {
        this.#transferTo(target, disk.stalledMs);
      }
    });
  }

  get #mayHandOver(): boolean {
    return this.#parts.isLeader() && this.#parts.raft.transferee === 0n;
  }

  /**
   * Whether a successor that reaches the members `ids` could be elected without this member's vote, although this
   * leader cannot commit the entries after `index`. A voter counts if it has stored some of them, or if only its link
   * to this leader is broken. If the election failed, the cluster would lose its reads too.
   */
  #couldWin(ids: readonly bigint[], index: number): boolean {
    const { id: ownId, commitIndex, progress } = this.#parts.raft;
    const voters = progress.members.filter(({ isLearner }) => !isLearner);
    const able = voters.filter(({ id, match, isRecentlyActive }) =>
      id !== ownId && ids.includes(id) && (match > index || !isRecentlyActive)
    );
    return commitIndex <= index && able.length >= quorumOf(voters.length);
  }

  #transferTo(target: bigint, sinceMs: number): void {
    const { log, raft, statistics, options, diskPatienceTicks, transfer } = this.#parts;
    this.#pauseTicks = options.electionTicks + diskPatienceTicks;
    statistics.diskHandOverCount++;
    log.warn("handing over leadership because the disk is stalled", {
      "local-member-id": idText(raft.id),
      "transferee-member-id": idText(target),
      "since": formatDuration(sinceMs),
    });
    transfer(target);
  }
}
