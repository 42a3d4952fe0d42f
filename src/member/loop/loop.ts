import { Scheduler } from "../../transport/admission/mod.ts";
import { type ConfState, NO_MEMBER, type Ready, type Snapshot } from "../../cluster/raft/mod.ts";
import { WriteGivenUp } from "../../io/disk.ts";
import { ApplyQueue, type ApplyQueueParts } from "./apply_queue.ts";
import { type Common, EntryTimeline, Jobs, TurnClock } from "../common/mod.ts";
import type { Copies } from "../database/mod.ts";
import type { Leadership } from "../leadership/mod.ts";
import type { Capacity } from "../space/mod.ts";
import { Driver, type DriverParts } from "../../replication/mod.ts";
import { logRetentionOf, type LogRetentionParts } from "./log_retention.ts";
import type { WalCatchUp } from "./wal_catch_up.ts";

export interface LoopParts
  extends
    Common,
    Pick<DriverParts, "wal" | "send" | "honorsFences" | "reconfiguration" | "saveSnapshot">,
    Pick<LogRetentionParts, "logHold">,
    Omit<ApplyQueueParts, "driver" | "onEmptyEntry" | "onLoaded" | "timeline"> {
  readonly leadership: Leadership;
  readonly capacity: Capacity;
  readonly copies: Copies;
  readonly walCatchUp: WalCatchUp;
  /** Puts the received state in the place of the present one. A rejection ends the loop. */
  readonly installSnapshot: (snapshot: Snapshot) => Promise<void>;
  /** Flushes the watch streams, and advances unsynced watchers if `catchesUp`. Returns true if work remains. */
  readonly serveWatchers: (catchesUp: boolean) => boolean;
  /** Called once per turn after applying entries, with the turn's monotonic start time. */
  readonly onProgress: (nowMs: number) => void;
  /** Called after `onProgress` if entries were applied or a job took a step. Most turns of a request do neither. */
  readonly onStateChanged: (nowMs: number) => void;
  readonly onFatal: (reason: Error) => void;
}

/** Ticks without a write, an applied entry or a job after which a member is idle. */
const IDLE_TICKS = 50;

/**
 * The member's main loop. A turn is one iteration of it (see `#work`). Everything that arrives during a WAL write goes
 * into the next write. Committed entries are applied without waiting for that write.
 */
export class Loop {
  readonly jobs: Jobs;
  readonly driver: Driver;
  readonly timeline: EntryTimeline;
  readonly turn: TurnClock;
  readonly #parts: LoopParts;
  readonly #queue: ApplyQueue;
  readonly #scheduler: Scheduler;
  #isScheduled = false;
  /** Whether this turn advances unsynced watchers. The turn right after an append does not, to keep latency low. */
  #isCatchUpDue = false;
  #hasJobStepped = false;
  /** Whether this turn has applied entries, or a job has taken a step since the last one. */
  #changesState = false;
  #quietTicks = 0;
  #isStopped = false;
  #hasFailed = false;

  constructor(parts: LoopParts) {
    this.#parts = parts;
    this.turn = new TurnClock(parts.clock);
    this.#scheduler = Scheduler.of(parts.clock);
    this.jobs = new Jobs({
      scheduler: this.#scheduler,
      isStopped: () => this.#isStopped,
      onStep: () => {
        this.#hasJobStepped = true;
        this.wake();
      },
      onFault: (error) => this.#fail(error),
    });
    const { raft, capacity, copies, directory, walCatchUp } = parts;
    this.timeline = new EntryTimeline(parts.clock, this.turn);
    this.driver = new Driver({
      ...parts,
      sender: parts.proposals,
      admission: capacity,
      holdsWrites: (nowMs) => copies.throttleWrites(nowMs) || capacity.backlog.isWalFull,
      discardSnapshot: (snapshot) => directory.snapshots.discard(snapshot),
      machine: {
        addInputs: () => this.#addInputs(),
        onReady: (ready) => this.#onReady(ready),
        apply: () => this.#apply(),
        onReplacing: () => this.#beginInstalling(),
        onReplaced: (snapshot) => this.#install(snapshot),
      },
      onWritten: () => this.#takeTurn(),
      onFailed: (reason) => this.#fail(reason),
      retention: logRetentionOf({ ...parts, onCompacting: (index) => walCatchUp.onCompacting(index) }),
      turn: this.turn,
      timeline: this.timeline,
    });
    raft.offerOlderLog(walCatchUp);
    this.#queue = new ApplyQueue({
      ...parts,
      driver: this.driver,
      timeline: this.timeline,
      onLoaded: () => this.wake(),
      onEmptyEntry: (entry) => parts.leadership.onEmptyEntry(entry),
    });
  }

  /** Whether the loop was stopped or has failed. */
  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** Neither the log nor the state has changed for a while. */
  get isIdle(): boolean {
    return this.#quietTicks >= IDLE_TICKS;
  }

  /** Whether the next committed entry cannot be applied before this member's disk responds. */
  get awaitsDisk(): boolean {
    return this.#queue.awaitsDisk;
  }

  /** Schedules a turn, which runs after pending I/O has been read. */
  wake(): void {
    if (this.#isScheduled || this.#isStopped) return;
    this.#isScheduled = true;
    this.#parts.clock.defer(this.#scheduledTurn);
  }

  /** Advances Raft's logical clock by one tick. */
  tick(): void {
    this.#quietTicks++;
    this.driver.tick();
    this.#parts.walCatchUp.tick();
    this.jobs.retryWaiting();
    this.wake();
  }

  /** Called after a membership change has taken effect. */
  onConfState(confState: ConfState): void {
    this.#parts.leadership.onConfState(confState);
    // Wake the loop, because the next membership change may be proposed now.
    this.wake();
  }

  /** Stops taking turns. Resolves once the WAL write and the WAL reads in progress have ended. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#scheduler.setApplyBehind(false);
    await Promise.all([this.driver.stop(), this.#parts.walCatchUp.stop()]);
  }

  readonly #scheduledTurn = (): void => {
    this.#isScheduled = false;
    this.#isCatchUpDue = true;
    this.#takeTurn();
  };

  #takeTurn(): void {
    if (this.#isStopped) return;
    this.turn.begin();
    this.#scheduler.leave(this.turn.startMs);
    try {
      if (this.#work()) this.wake();
    } catch (error) {
      this.#fail(error as Error);
    }
    this.turn.end();
  }

  /** Runs one turn. Returns true if more work remains. */
  #work(): boolean {
    const { replica, reads, serveWatchers } = this.#parts;
    this.driver.takeTurn();
    if (this.driver.writes.isWriting) this.#quietTicks = 0;
    if (!replica.isBroken) {
      if (!replica.isInstalling) this.#reportProgress();
      reads.release(replica.appliedIndex);
    }
    const hasUnsyncedWatchers = serveWatchers(this.#isCatchUpDue);
    this.#isCatchUpDue = false;
    this.#scheduler.setApplyBehind(this.#queue.hasWork);
    return hasUnsyncedWatchers || this.#queue.hasWork || this.driver.hasWork;
  }

  /**
   * While background jobs have work, applying entries stops after half of a turn's time limit, so that the jobs run
   * often enough.
   */
  readonly #isApplyTimeUp = (): boolean => this.turn.isPast(this.jobs.hasWork ? 1 / 2 : 1);

  #addInputs(): void {
    const { raft, reads, walCatchUp } = this.#parts;
    walCatchUp.resume();
    if (!reads.isEmpty && raft.leader !== NO_MEMBER) reads.ask(this.turn.startMs, raft.leader);
  }

  #onReady({ softState, entries, committedEntries, readStates }: Ready): void {
    const { leadership, reads } = this.#parts;
    if (softState !== undefined) leadership.onSoftState(softState);
    this.#queue.expect(entries);
    if (committedEntries.length > 0) this.timeline.onCommitted(committedEntries[committedEntries.length - 1].index);
    for (const state of readStates) reads.confirm(state);
  }

  #apply(): void {
    this.#changesState = this.#queue.hasWork || this.#hasJobStepped;
    this.#hasJobStepped = false;
    if (this.#changesState) this.#quietTicks = 0;
    this.#queue.run(this.#isApplyTimeUp);
  }

  #reportProgress(): void {
    this.#parts.onProgress(this.turn.startMs);
    if (this.#changesState) this.#parts.onStateChanged(this.turn.startMs);
  }

  /** Gives up a half-applied entry: the leader's snapshot contains it. */
  #beginInstalling(): void {
    this.#queue.clear();
    this.#parts.replica.beginInstalling();
    this.#parts.impairments.set("INSTALLING_SNAPSHOT", true);
  }

  /** A stop gives the install up before it stops this loop, so WriteGivenUp is no failure. */
  #install(snapshot: Snapshot): void {
    this.#parts.installSnapshot(snapshot).then(() => {
      this.#parts.impairments.set("INSTALLING_SNAPSHOT", false);
      this.driver.onInstalled(snapshot);
      this.wake();
    }, (error) => this.#isStopped || error instanceof WriteGivenUp || this.#fail(error as Error));
  }

  /** Ends the loop permanently. Only the first error is reported. */
  #fail(error: Error): void {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    this.#isStopped = true;
    void this.driver.stop(error);
    this.#parts.onFatal(error);
  }
}
