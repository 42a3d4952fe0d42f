import { formatDuration } from "../../base/text/duration.ts";
import { idText, quorumOf } from "../../cluster/membership/mod.ts";
import type { ProgressTracker } from "../../cluster/raft/mod.ts";
import type { Core } from "../core/mod.ts";
import { successorOf } from "./successor.ts";

/** The parts of Raft that DiskWatch reads. */
export interface WatchedRaft {
  readonly id: bigint;
  readonly commitIndex: number;
  readonly transferee: bigint;
  readonly progress: ProgressTracker;
}

export interface DiskWatchParts extends Pick<Core, "log" | "statistics" | "isLeader"> {
  readonly raft: WatchedRaft;
  /** How many appends to the log were begun so far, and whether the last of them is still under way. */
  readonly appendCount: () => number;
  readonly isAppending: () => boolean;
  /** The peer can be reached now. */
  readonly isActive: (id: bigint) => boolean;
  /** Asks a peer which members it can reach. The list is empty if it does not say. Never rejects. */
  readonly connectedIds: (id: bigint) => Promise<readonly bigint[]>;
  readonly transfer: (target: bigint) => void;
  readonly tickMs: number;
  readonly electionTicks: number;
}

/**
 * Detects a stalled WAL write, and then transfers leadership. A stalled leader commits only while it reaches a quorum
 * of other members, so one broken link would stop all writes, while its heartbeats kept the followers from taking over.
 *
 * Time is counted in ticks, so that a pause of the whole process is not mistaken for a stalled disk.
 */
export class DiskWatch {
  readonly #parts: DiskWatchParts;
  readonly #ticksMax: number;
  #appendCount = 0;
  /** Ticks since the write under way was first seen. */
  #ticks = 0;
  #isStalled = false;
  #isAsking = false;

  constructor(parts: DiskWatchParts) {
    this.#parts = parts;
    this.#ticksMax = Math.max(2, Math.floor(parts.electionTicks / 2));
  }

  /** How long the current write has been stalled at least, in milliseconds; 0 if the disk works. */
  get stalledMs(): number {
    return this.#isStalled ? this.#ticks * this.#parts.tickMs : 0;
  }

  tick(): void {
    const { isAppending, appendCount } = this.#parts;
    const isSame = isAppending() && appendCount() === this.#appendCount;
    if (!isSame) {
      if (this.#isStalled) this.#onRecovered();
      this.#appendCount = appendCount();
      this.#ticks = 0;
      return;
    }
    if (++this.#ticks < this.#ticksMax) return;
    if (!this.#isStalled) this.#onStalled();
    this.#handOver();
  }

  #onStalled(): void {
    const { log, statistics, raft } = this.#parts;
    this.#isStalled = true;
    statistics.diskStallCount++;
    log.warn("the disk is stalled on a WAL write", {
      "local-member-id": idText(raft.id),
      "since": formatDuration(this.stalledMs),
    });
  }

  #onRecovered(): void {
    const { log, raft } = this.#parts;
    log.info("the stalled WAL write has finished", {
      "local-member-id": idText(raft.id),
      "took": formatDuration(this.stalledMs),
    });
    this.#isStalled = false;
  }

  #handOver(): void {
    const { raft, isActive, connectedIds } = this.#parts;
    const target = successorOf(raft, isActive), own = raft.progress.progressOf(raft.id);
    if (target === undefined || own === undefined || !this.#mayHandOver) return;
    // A quorum that has committed entries without this member's disk can also elect a leader without it.
    if (raft.commitIndex > own.match) return this.#transferTo(target);
    // If no peer is ahead, their disks are no faster, or no entry is waiting for this member's disk.
    if (this.#isAsking || raft.progress.progressOf(target)!.match <= own.match) return;
    this.#isAsking = true;
    void connectedIds(target).then((ids) => {
      this.#isAsking = false;
      if (this.#mayHandOver && this.#couldWin(target, ids, own.match)) this.#transferTo(target);
    });
  }

  get #mayHandOver(): boolean {
    return this.#isStalled && this.#parts.isLeader() && this.#parts.raft.transferee === 0n;
  }

  /**
   * Whether `target`, which reaches the members `ids`, could be elected without this member's vote. A voter counts if
   * it has stored entries after `ownIndex`, or if only its link to this leader is broken. If the election failed, the
   * cluster would lose its reads too.
   */
  #couldWin(target: bigint, ids: readonly bigint[], ownIndex: number): boolean {
    const { id: ownId, progress } = this.#parts.raft, voters = progress.members.filter(({ isLearner }) => !isLearner);
    const able = voters.filter(({ id, match, isRecentlyActive }) =>
      id !== ownId && ids.includes(id) && (match > ownIndex || !isRecentlyActive)
    );
    return progress.progressOf(target)?.isRecentlyActive === true && able.length >= quorumOf(voters.length);
  }

  #transferTo(target: bigint): void {
    const { log, raft, statistics, transfer } = this.#parts;
    statistics.diskHandOverCount++;
    log.warn("handing over leadership because the disk is stalled", {
      "local-member-id": idText(raft.id),
      "transferee-member-id": idText(target),
      "since": formatDuration(this.stalledMs),
    });
    transfer(target);
  }
}
