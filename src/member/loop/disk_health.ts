import { formatDuration } from "../../base/text/duration.ts";
import { idText } from "../../cluster/membership/mod.ts";
import { NO_MEMBER } from "../../cluster/raft/mod.ts";
import { within } from "../../io/clock.ts";
import type { Common } from "../common/mod.ts";
import type { Leadership } from "../leadership/mod.ts";
import type { Driver } from "../../replication/mod.ts";

export interface DiskHealthParts extends Common {
  readonly driver: Pick<Driver, "writes" | "whenDurable">;
  readonly leadership: Leadership;
  /** Whether something that applying needs, other than the current WAL write, waits for this member's disk. */
  readonly awaitsDisk: () => boolean;
}

/** The highest commit latency is remembered, and shrinks to this share with each tick: to half in 35 ticks. */
const LATENCY_DECAY = 0.98;

/** Measures for how many ticks one index has trailed another, by timing one value of the other index at a time. */
class Lag {
  ticks = 0;
  #target = 0;

  tick(index: number, ahead: number): void {
    if (index < Math.min(this.#target, ahead)) {
      this.ticks++;
    } else {
      this.ticks = 0;
      this.#target = ahead;
    }
  }
}

/**
 * Judges this member's disk, and sets three impairments:
 *
 * - DISK_LAGGING: its WAL lacks committed entries, so writes would wait for it if another member stopped.
 * - DISK_STALLED: one WAL write does not finish. If no member commits without this one, the storage of all may be just
 *   as slow, so the stall is only reported until `diskPatienceTicks` have passed.
 * - DISK_TOO_SLOW: it cannot apply committed entries. A stall alone does not cause that, since entries are applied from
 *   memory. That ends when the backlog reaches its limit, when an entry needs the disk, or when the leader is etcd,
 *   which stops sending. Until `diskPatienceTicks` have passed, its calls wait.
 *
 * Time is counted in ticks, so that a pause of the whole process is not mistaken for a slow disk.
 */
export class DiskHealth {
  /** The ticks for which the WAL has lagged without recovering; 0 if it does not lag at this tick. */
  laggingTicks = 0;
  readonly #parts: DiskHealthParts;
  /** Half an election timeout. */
  readonly #slowTicks: number;
  /** How far the commit index trails the log, and how far the WAL and the state trail the leader's commit index. */
  readonly #commit = new Lag();
  readonly #wal = new Lag();
  readonly #apply = new Lag();
  /** The ticks that the quorum has lately needed to commit an entry, at most `diskPatienceTicks`. */
  #latencyTicks = 0;
  #writeCount = 0;
  #writeTicks = 0;
  #tickCount = 0;
  /** The ticks at which the WAL began to lag, and at which it will count as recovered. */
  #lagging = { fromTick: 0, untilTick: 0 };
  /** The ticks of `#apply` at which this member waited for its disk. */
  #waitTicks = 0;
  #cannotFollow = false;

  constructor(parts: DiskHealthParts) {
    this.#parts = parts;
    this.#slowTicks = Math.max(2, Math.floor(parts.options.electionTicks / 2));
  }

  /** How long the current WAL write has been stalled at least, in milliseconds; 0 if the disk works. */
  get stalledMs(): number {
    return this.#writeTicks < this.#slowTicks ? 0 : this.#writeTicks * this.#parts.options.tickMs;
  }

  /** Whether no entry has lately stayed uncommitted for half an election timeout. */
  get isCommitting(): boolean {
    return this.#latencyTicks < this.#slowTicks;
  }

  /**
   * Resolves once the WAL has the entries that are applied now, or has been found to lag. A readiness probe waits for
   * this, since a burst of writes can leave the WAL far behind before any time has passed.
   */
  async whenJudged(): Promise<void> {
    const { clock, options: { tickMs, electionTicks }, impairments, replica, driver } = this.#parts;
    let written: Promise<boolean> | undefined;
    for (let i = 0; i <= electionTicks && !impairments.has("DISK_LAGGING"); i++) {
      written ??= driver.whenDurable(replica.applied).then(() => true, () => true);
      if (await within(clock, tickMs, written)) return;
    }
  }

  tick(): void {
    this.#watchWrite();
    this.#watchWal();
    this.#watchApplying();
  }

  #watchWrite(): void {
    const { driver, log, statistics } = this.#parts;
    const { isWriting, writeCount } = driver.writes;
    if (!isWriting || writeCount !== this.#writeCount) {
      if (this.stalledMs > 0) log.info("the stalled WAL write has finished", this.#stallFields("took"));
      this.#writeCount = writeCount;
      this.#writeTicks = 0;
    } else if (++this.#writeTicks === this.#slowTicks) {
      statistics.diskStallCount++;
      log.warn("the disk is stalled on a WAL write", this.#stallFields("since"));
    }
  }

  #stallFields(name: string): Record<string, string> {
    return { "local-member-id": idText(this.#parts.memberId), [name]: formatDuration(this.stalledMs) };
  }

  #watchWal(): void {
    const { raft, impairments, leadership: { leaderCommitIndex }, options, diskPatienceTicks } = this.#parts;
    const tick = ++this.#tickCount;
    const { lastIndex } = raft.log;
    // Entries that this member lacks for want of a leader or of space, or at its start, are no sign of a slow disk.
    const isReceiving = raft.leader !== NO_MEMBER && !impairments.has("FALLING_BEHIND") && !impairments.has("STARTING");
    this.#commit.tick(leaderCommitIndex, lastIndex);
    this.#latencyTicks = Math.min(Math.max(this.#commit.ticks, this.#latencyTicks * LATENCY_DECAY), diskPatienceTicks);
    this.#wal.tick(raft.durableIndex, Math.min(leaderCommitIndex, isReceiving ? Infinity : lastIndex));
    // Equally slow disks finish their writes in turn, so each trails the quorum by up to the quorum's own latency.
    const lags = this.#wal.ticks >= this.#slowTicks + Math.floor(this.#latencyTicks);
    if (lags && tick > this.#lagging.untilTick) this.#lagging.fromTick = tick - this.#wal.ticks;
    if (lags) this.#lagging.untilTick = tick + options.electionTicks;
    this.laggingTicks = lags ? tick - this.#lagging.fromTick : 0;
    impairments.set("DISK_LAGGING", tick < this.#lagging.untilTick);
    impairments.set("DISK_STALLED", this.#writeTicks >= (lags ? this.#slowTicks : diskPatienceTicks));
  }

  #watchApplying(): void {
    const { log, memberId, replica, impairments, leadership, awaitsDisk, diskPatienceTicks } = this.#parts;
    // A member that took long to reach its target still lacks all that was committed meanwhile.
    const wasPrompt = this.#apply.ticks < this.#slowTicks;
    this.#apply.tick(replica.appliedIndex, leadership.leaderCommitIndex);
    if (this.#apply.ticks === 0) {
      this.#waitTicks = 0;
      if (wasPrompt) this.#cannotFollow = false;
    } else if ((this.stalledMs > 0 || awaitsDisk()) && ++this.#waitTicks >= diskPatienceTicks) {
      this.#cannotFollow = true;
    }
    // Without another leader, no member may serve better.
    const isTooSlow = this.#cannotFollow && leadership.expectsOtherLeader;
    if (isTooSlow === impairments.has("DISK_TOO_SLOW")) return;
    const fields = {
      "local-member-id": idText(memberId),
      "applied-index": replica.appliedIndex,
      "leader-commit-index": leadership.leaderCommitIndex,
    };
    if (!isTooSlow) log.info("this member accepts clients again", fields);
    else log.warn("this member cannot follow its leader because of its disk; sending clients to other members", fields);
    impairments.set("DISK_TOO_SLOW", isTooSlow);
  }
}
