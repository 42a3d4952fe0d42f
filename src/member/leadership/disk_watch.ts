import { formatDuration } from "../../base/text/duration.ts";
import { idText } from "../../cluster/membership/mod.ts";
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
  readonly transfer: (target: bigint) => void;
  readonly tickMs: number;
  readonly electionTicks: number;
}

/**
 * Detects a stalled WAL write. A leader keeps sending heartbeats meanwhile, so no follower would take over, but its own
 * clients wait for its disk. If the others have committed entries that it has not stored, it transfers leadership.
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
    log.warn("the disk is stalled on a WAL write; writes wait for it", {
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
    const { log, raft, statistics, isLeader, isActive, transfer } = this.#parts;
    if (!isLeader() || raft.transferee !== 0n) return;
    const own = raft.progress.progressOf(raft.id);
    // Transfer leadership only if a quorum has committed entries that this member has not stored. Otherwise the peers'
    // disks are no faster, or no entry is waiting for this member's disk.
    if (own === undefined || raft.commitIndex <= own.match) return;
    const target = successorOf(raft, isActive);
    if (target === undefined) return;
    statistics.diskHandOverCount++;
    log.warn("handing over leadership because the disk is stalled", {
      "local-member-id": idText(raft.id),
      "transferee-member-id": idText(target),
      "since": formatDuration(this.stalledMs),
    });
    transfer(target);
  }
}
