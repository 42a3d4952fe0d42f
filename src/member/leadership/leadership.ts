import { formatDuration } from "../../base/text/duration.ts";
import { type ConfState, type Entry, NO_MEMBER, type SoftState } from "../../cluster/raft/mod.ts";
import { ElectionLog } from "./election_log.ts";
import type { Common, MemberError } from "../common/mod.ts";
import type { LearnerProgress } from "../cluster/mod.ts";

export interface LeadershipParts
  extends Pick<Common, "clock" | "log" | "raft" | "replica" | "statistics" | "impairments"> {
  readonly tickMs: number;
  readonly electionTicks: number;
  /** Whether a peer has been connected without interruption since before `sinceMs`. */
  readonly isActiveSince: (id: bigint, sinceMs: number) => boolean;
  /** Whether a quorum has been connected without interruption since before `sinceMs`. */
  readonly isQuorumActiveSince: (sinceMs: number) => boolean;
  /** Called when this member has become the leader and has applied everything committed before its term. */
  readonly onLeading: () => void;
}

/**
 * A quorum's confirmation of the leader stays valid for this fraction of an election timeout. The rest is a margin for
 * clock drift.
 */
const CONFIRMATION_FRACTION = 1 / 2;

/**
 * A member is impaired after this many election timeouts without a leader. An election with a split vote is repeated
 * within two timeouts, so an ordinary election makes no client fail over.
 */
const LEADERLESS_TIMEOUTS = 2;
/** Streams that require a leader end after this many election timeouts without one (etcd's value). */
const LOST_TIMEOUTS = 3;

/** Heartbeats that come so many ticks apart count as missed (etcd's value). */
const LATE_HEARTBEAT_TICKS = 2;

/** Knows which member leads, since when, and whether this member may act as the leader. */
export class Leadership {
  /** Ticks since there last was a leader. */
  leaderlessTicks = 0;
  /** These are called each time that `isLost` becomes true. */
  readonly lossListeners: (() => void)[] = [];
  readonly #parts: LeadershipParts;
  readonly #log: ElectionLog;
  #leader = NO_MEMBER;
  /** The monotonic time at which this member learned of the latest leader; -Infinity if there has been none. */
  #sinceMs = -Infinity;
  /** The last term in which this member, as the leader, applied the term's first entry; 0 if there is none. */
  #ledTerm = 0;
  /**
   * The last log index when this member became the only voter. Former members may have acknowledged writes up to this
   * index, so `canReadAlone` is false until it is applied.
   */
  #aloneFromIndex = 0;
  /** Monotonic milliseconds of the last tick. */
  #lastTickMs = -Infinity;
  /** The term in which a quorum last confirmed this leader, and the monotonic time at which it was asked. */
  #confirmedTerm = 0;
  #confirmedMs = -Infinity;
  /** When the leader's address last refused a connection, on the monotonic clock. */
  #leaderGoneMs = -Infinity;

  constructor(parts: LeadershipParts) {
    this.#parts = parts;
    this.#log = new ElectionLog(parts.log, parts.raft.id);
  }

  /** This member leads, and its state holds all that was committed before its term. */
  get isLeading(): boolean {
    const { raft } = this.#parts;
    return raft.role === "leader" && this.#ledTerm === raft.term;
  }

  /**
   * Whether a read at the applied state is linearizable without asking a peer. If the cluster has learners, this member
   * must also have applied all committed entries, because a learner may have applied them already.
   */
  get canReadAlone(): boolean {
    const { raft, replica } = this.#parts;
    if (!raft.canReadAlone || !this.isLeading) return false;
    const fromIndex = raft.progress.members.length > 1 ? raft.commitIndex : 0;
    return replica.appliedIndex >= Math.max(fromIndex, this.#aloneFromIndex);
  }

  /** The leader's commit index as far as this member has heard. It stands still while the member is cut off. */
  get leaderCommitIndex(): number {
    const { raft, statistics } = this.#parts;
    return Math.max(raft.commitIndex, raft.role === "leader" ? 0 : statistics.announcedCommitIndex);
  }

  /** Whether there is a leader that accepts proposals. A leader that was removed cannot be reached any more. */
  get takesProposals(): boolean {
    const { raft: { leader, transferee }, replica } = this.#parts;
    return leader !== NO_MEMBER && transferee === NO_MEMBER && !replica.membership.isRemoved(leader);
  }

  /**
   * Whether a quorum has confirmed this leader within the last half election timeout. A successor extends every lease
   * by a whole election timeout, so a renewal that this member acknowledges now is honoured. The role alone does not
   * show that: after a refused connection, a leadership transfer or a restart, followers vote without waiting for their
   * election timeout.
   */
  get isConfirmed(): boolean {
    const { clock, raft } = this.#parts;
    if (raft.canReadAlone) return true;
    return raft.role === "leader" && raft.term === this.#confirmedTerm &&
      clock.monotonicMs() - this.#confirmedMs < CONFIRMATION_FRACTION * this.#electionTimeoutMs;
  }

  /**
   * Call it before a ReadIndex round is requested, and call the function that it returns when the round has succeeded.
   * That function returns false if another leader responded.
   */
  beginConfirming(): () => boolean {
    const { clock, raft } = this.#parts;
    const term = raft.term;
    const startMs = clock.monotonicMs();
    return () => {
      if (raft.role !== "leader" || raft.term !== term) return false;
      this.#confirmedTerm = term;
      this.#confirmedMs = startMs;
      return true;
    };
  }

  /** A peer's address refuses connections. If it is the leader, the next election comes early (Raft.reportGone). */
  onGone(id: bigint): void {
    if (id === this.#parts.raft.leader) this.#leaderGoneMs = this.#parts.clock.monotonicMs();
  }

  /**
   * The time that a new leader adds to every lease. It is one election timeout, as in etcd, plus the time by which an
   * early election (see `onGone`) has shortened the failover. The latter is needed because a previous leader that runs
   * etcd acknowledges lease renewals without a quorum for up to two election timeouts.
   */
  get leaseExtensionMs(): number {
    const savedMs = this.#leaderGoneMs + this.#electionTimeoutMs - this.#parts.clock.monotonicMs();
    return this.#electionTimeoutMs + Math.max(0, savedMs);
  }

  /** How much of this leader's log a learner has. */
  learnerProgress(id: bigint): LearnerProgress {
    const { raft } = this.#parts;
    const own = raft.progress.progressOf(raft.id);
    if (!this.isLeading || own === undefined) return "not_leader";
    const progress = raft.progress.progressOf(id);
    return progress === undefined ? "member_not_found" : progress.match / own.match;
  }

  /** Whether there has been no leader for LOST_TIMEOUTS election timeouts. */
  get isLost(): boolean {
    return this.leaderlessTicks >= LOST_TIMEOUTS * this.#parts.electionTicks;
  }

  /** Whether another member leads, or an election has only just begun. */
  get expectsOtherLeader(): boolean {
    return !this.isLost && this.#parts.raft.role !== "leader";
  }

  tick(nowMs: number): void {
    const { log, raft, statistics, impairments, tickMs, electionTicks } = this.#parts;
    const others = raft.progress.members.length - 1;
    const lateMs = nowMs - this.#lastTickMs - LATE_HEARTBEAT_TICKS * tickMs;
    if (raft.role === "leader" && others > 0 && lateMs > 0) {
      statistics.lateHeartbeatCount += others;
      log.warn(
        "leader failed to send out heartbeat on time; took too long, leader is overloaded likely from slow disk",
        {
          "heartbeat-interval": formatDuration(tickMs),
          "expected-duration": formatDuration(LATE_HEARTBEAT_TICKS * tickMs),
          "exceeded-duration": formatDuration(lateMs),
        },
      );
    }
    this.#lastTickMs = nowMs;
    this.leaderlessTicks = this.#leader === NO_MEMBER ? this.leaderlessTicks + 1 : 0;
    impairments.set("NO_LEADER", this.leaderlessTicks > LEADERLESS_TIMEOUTS * electionTicks);
    if (this.leaderlessTicks === LOST_TIMEOUTS * electionTicks) this.lossListeners.forEach((listener) => listener());
  }

  /** Handles a change of this member's role or leader. */
  onSoftState(state: SoftState): void {
    const { leader } = state;
    const { clock, raft, replica: { keyspace: { lessor } }, statistics } = this.#parts;
    if (raft.role !== "leader" && lessor.isPrimary) lessor.demote();
    this.#log.onSoftState(state, raft.term);
    if (leader === this.#leader) return;
    this.#leader = leader;
    if (leader === NO_MEMBER) return;
    this.#sinceMs = clock.monotonicMs();
    statistics.leaderChangeCount++;
  }

  /** Detects that a new leader's first entry was applied. Later empty entries are refused membership changes. */
  onEmptyEntry({ term }: Entry): void {
    const { raft, onLeading } = this.#parts;
    if (raft.role !== "leader" || term !== raft.term || this.#ledTerm === raft.term) return;
    this.#ledTerm = raft.term;
    onLeading();
  }

  /** Records the end of the log if a membership change leaves a single voter. */
  onConfState({ voters }: ConfState): void {
    if (voters.length === 1) this.#aloneFromIndex = this.#parts.raft.log.lastIndex;
  }

  /** Chooses etcd's timeout error for a request that arrived at `sinceMs`. */
  readonly whyTimedOut = (sinceMs: number): MemberError => {
    const { raft, electionTicks, tickMs, isActiveSince, isQuorumActiveSince } = this.#parts;
    const previousLostMs = this.#sinceMs - 2 * electionTicks * tickMs;
    if (sinceMs > previousLostMs && sinceMs < this.#sinceMs) return "timeout_leader_failure";
    if (this.#leader === NO_MEMBER) return "timeout";
    const isConnected = this.#leader === raft.id ? isQuorumActiveSince(sinceMs) : isActiveSince(this.#leader, sinceMs);
    return isConnected ? "timeout" : "timeout_connection_lost";
  };

  get #electionTimeoutMs(): number {
    return this.#parts.electionTicks * this.#parts.tickMs;
  }
}
