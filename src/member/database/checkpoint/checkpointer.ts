/**
 * Checkpoints: the state at one applied index, written to the database in the background, so that a restart replays
 * little and the WAL can be released. The steps have this order, so that a crash between any two is safe:
 *
 *   1. the state is captured between two entries; the store is pinned at its compact revision, so that no row vanishes
 *   2. the WAL durably has all entries of that state, and then the database is durable: it may be ahead of the WAL's
 *      snapshots, but is never behind one, and never ahead of the WAL's entries
 *   3. the snapshot file is durable, and its directory sync covers the database's name too: after the process was
 *      killed, a rewritten database may have been found under a name that is not durable yet
 *   4. the WAL durably records a commit index that covers the snapshot, and then the snapshot itself, because a restart
 *      ignores a snapshot record beyond the commit index
 *   5. segments before it are released, and purged beyond what the operator keeps and followers need
 *
 * The file is long because these steps, and the decision when to begin them, share the state of the running checkpoint.
 *
 * A refresh only updates the database: it ends after step 2. Since it frees no WAL, it may not use the reserve of a
 * full disk.
 *
 * `consider` starts every checkpoint, one at a time. The exception is a long rewrite, which pauses while a later
 * checkpoint "passes" it by appending to the old file. The rewrite then catches up in rounds. No checkpoint may pass
 * between the end of a round and the start of the next round or the replacement of the file (file.ts).
 *
 * A failure of the disk is logged and retried while the member serves; what is on the disk is enough for a restart.
 */

import { assert } from "../../../base/assert.ts";
import { Backoff } from "../../../base/time/backoff.ts";
import { formatDuration } from "../../../base/text/duration.ts";
import { idText } from "../../../cluster/membership/mod.ts";
import type { ConfState, Snapshot } from "../../../cluster/raft/mod.ts";
import { type Certify, type Durable, StateReplaced } from "../../../replication/mod.ts";
import { isDiskFull, WriteGivenUp } from "../../../io/disk.ts";
import { NO_RESERVE, NoSpace, writeAdvice } from "../../../storage/free_space.ts";
import { purgeSegments, type SegmentRetention, type Wal, type WalSnapshot } from "../../../storage/wal/mod.ts";
import { exceedsQuota, fitsRewrite, lacksReserve, planOf, sizeBeside } from "./ledger.ts";
import { StateBroken, type Statistics } from "../../common/mod.ts";
import { captureState } from "../buckets.ts";
import type { PositionedSnapshot, SnapshotState } from "../database_snapshot.ts";
import { openedSnapshot, type SnapshotBytes } from "../opened_snapshot.ts";
import { streamSnapshot } from "../streamed_snapshot.ts";
import { encodeV2Store } from "../v2_store.ts";
import type { Capture } from "./file.ts";
import { type Priority, Throttle } from "./pace.ts";
import { Schedule } from "./schedule.ts";
import { addedSizeOf, type CheckpointState } from "./state.ts";
import { CheckpointWriter, type CheckpointWriterParts, RewritePutOff, type Saved, SpaceAwaited } from "./writer.ts";

/** The first pause after a failure, and the time between two measurements of the disk. */
const PAUSE_MS = 1000;
/** Limits the pause after a failure. A rewrite that blocks a compaction also becomes urgent after this time. */
const PATIENCE_MS = 60_000;
/** A rewrite runs at least this long, or as long as the last checkpoint took, before a checkpoint may pass it. */
const REWRITE_STRETCH_MS = 250;
/** Maximum catch-up rounds of a rewrite. No checkpoint passes the last one, so the rewrite ends under any load. */
const CATCH_UP_ROUNDS_MAX = 4;

export interface CheckpointerParts extends CheckpointWriterParts {
  readonly memberId: bigint;
  readonly confState: () => ConfState;
  readonly wal: Wal;
  readonly retention: SegmentRetention;
  readonly statistics: Statistics;
  /** Writes the file that records the position of a snapshot; durable once it resolves. */
  readonly saveSnapshot: (snapshot: Snapshot) => Promise<void>;
  /**
   * Saves state that is kept outside the database (the simple tokens). A restart cannot rebuild it from entries that
   * the checkpoint covers, since they are not replayed. Never rejects.
   */
  readonly beforeCheckpoint: () => Promise<void>;
  /** Pins were released, so jobs that waited for them may continue. */
  readonly onReleased: () => void;
  /** Resolves once the WAL durably has the entries of a captured state. Rejects with WriteGivenUp. */
  readonly whenDurable: (capture: Capture) => Promise<Durable<Capture>>;
  /** Has the WAL record a snapshot between two appends; durable once it resolves. */
  readonly recordSnapshot: (snapshot: WalSnapshot) => Promise<void>;
}

/** Why a checkpoint is made: it is due, the file lags, a snapshot was requested, or the file is to be rewritten. */
type Cause = "due" | "refresh" | "snapshot" | "defragmentation";

/** A caller that waits for a checkpoint. All that arrive while one runs share the next. */
interface Request {
  readonly cause: Cause;
  /** The log index that the database file must reach before this request is complete. */
  readonly index: number;
  /** The number of checkpoints that had begun before this request. */
  readonly startCount: number;
  /** Called at a moment when the database file is not being written. */
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

export class Checkpointer {
  readonly #parts: CheckpointerParts;
  readonly #writer: CheckpointWriter;
  readonly #schedule: Schedule;
  readonly #backoff = new Backoff(PAUSE_MS, PATIENCE_MS);
  #requests: Request[] = [];
  /** The running checkpoint, and the checkpoint that appends while a running rewrite pauses. Neither rejects. */
  #running: Promise<void> | undefined;
  #passing: Promise<void> | undefined;
  /** The earliest time at which another checkpoint may pass the running one; Infinity if none may. */
  #passAtMs = Infinity;
  /**
   * The end of the pause after a failure. If a rewrite did not fit on the disk then, the pause ends as soon as one
   * does, because a member with a full disk needs the rewrite to free space.
   */
  #retryAtMs = 0;
  #didRewriteFit = true;
  #measureAtMs = 0;
  /** How many checkpoints have begun, not counting those that appended during a rewrite. This numbers them. */
  #startCount = 0;
  /** The number of the last checkpoint that succeeded. */
  #doneNumber = 0;
  /** The checkpoint number and applied index of the last rewrite of the database file. */
  #rewritten = { number: 0, index: 0 };

  constructor(parts: CheckpointerParts) {
    this.#parts = parts;
    this.#writer = new CheckpointWriter(parts);
    this.#schedule = new Schedule(parts);
    parts.tasks.onStop(() => this.#reject(() => true, parts.tasks.signal.reason));
  }

  /** Bytes of the database file. */
  get fileSize(): number {
    return this.#parts.directory.database.size;
  }

  /** The estimated bytes that a rewrite would free. */
  get reclaimableSize(): number {
    return Math.max(0, this.fileSize - this.#parts.file.freshSize);
  }

  /** Whether a checkpoint is reading the MVCC store. */
  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /** Begins a checkpoint if one is due or requested. Call it often. `nowMs` is on the monotonic clock. */
  consider(nowMs: number): void {
    const { tasks, replica } = this.#parts;
    if (replica.isBroken) return this.#reject(() => true, new StateBroken());
    if (tasks.isStopped || replica.phase === "installing" || this.#passing !== undefined) return;
    if (this.#running === undefined) this.#considerStarting(nowMs);
    else if (nowMs >= this.#passAtMs && this.#mayPass) this.#considerPassing(nowMs);
  }

  /** Skips the usual pause between checkpoints, because a client is waiting for a compaction to finish. */
  hurry(): void {
    this.#schedule.isHurried = true;
    this.consider(this.#nowMs);
  }

  /** Opens a snapshot of all applied entries: from a checkpoint, or from memory if the disk is too full for one. */
  async openSnapshot(): Promise<PositionedSnapshot> {
    const { options: { clock }, replica, directory: { database }, file, statistics } = this.#parts;
    const opened = (...source: [SnapshotBytes, SnapshotState]): PositionedSnapshot => {
      const startMs = this.#nowMs;
      return openedSnapshot(...source, new Throttle(clock, replica), () => {
        statistics.databaseReadSeconds.observe((this.#nowMs - startMs) / 1000);
      });
    };
    try {
      return await this.#request("snapshot", replica.appliedIndex, () => opened(database.openView(), file.state));
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      const { store, capture } = await replica.capture(() => ({
        store: replica.keyspace.store,
        capture: this.#take(),
      }));
      const bytes = await streamSnapshot(store, capture, this.#writer.pace(capture), this.#parts.onReleased);
      return opened(bytes, { ...capture.state, v2Store: capture.v2Store });
    }
  }

  /** Brings the file up to the applied state; durable once it resolves. */
  saveNow(): Promise<void> {
    return this.#request("snapshot", this.#parts.replica.appliedIndex, () => {});
  }

  /** Whether the last checkpoint has failed. */
  get isFailing(): boolean {
    return this.#retryAtMs > 0;
  }

  /** Rewrites the database file from the current state. Resolves once it is durable, and rejects if that fails. */
  rewriteNow(): Promise<void> {
    return this.#request("defragmentation", 0, () => {});
  }

  /** Removes old snapshot files, and released segments beyond `countMax`. */
  async purge(countMax: number = this.#parts.options.walsMax): Promise<void> {
    const { options: { disk, log, snapshotsMax }, directory, wal, retention } = this.#parts;
    try {
      await directory.snapshots.purge(snapshotsMax);
      const firstNeeded = wal.firstSequence;
      await purgeSegments(disk, { directory: directory.walPath, countMax, firstNeeded, retention, log });
    } catch (error) {
      log.warn("cannot purge old files; they are tried again later", { "error": (error as Error).message });
    }
  }

  /** Waits for the running checkpoint, which aborts itself when a snapshot is being installed. */
  async giveWay(): Promise<void> {
    await this.#running;
  }

  /** Restarts the schedule after the database file was replaced by one that holds `state`. */
  takeState(state: CheckpointState): void {
    const { file, wal } = this.#parts;
    file.takeState(state);
    this.#schedule.onWritten(this.#nowMs, wal.writtenSize);
    this.#schedule.onRecorded(this.#nowMs, wal.writtenSize);
    this.#backoff.reset();
    this.#retryAtMs = 0;
  }

  /**
   * Forces the next checkpoint to be a rewrite, because the state in memory was replaced at the same applied index.
   * Call it in the turn of that replacement, while no checkpoint runs.
   */
  onStateReplaced(): void {
    assert(this.#running === undefined, "no checkpoint reads the state that is replaced");
    this.#parts.file.stopRetaining();
  }

  /** Call it once the member's tasks have stopped. Resolves when nothing is being written. */
  async stop(): Promise<void> {
    // A failed member never finishes a half-applied entry, so a capture must not keep waiting for it.
    this.#parts.replica.dropCaptures(this.#parts.tasks.signal.reason);
    await this.#running;
  }

  /**
   * Writes the database when the member has stopped, so that the file has all that was applied. Call it after `stop`,
   * when no entry is half applied. Gives up at `endMs`: the next start has the WAL.
   */
  async saveLast(certify: Certify, endMs: number): Promise<void> {
    const { options: { log }, replica, file } = this.#parts;
    const startMs = this.#nowMs;
    if (replica.appliedIndex === file.state.index) return;
    const capture = this.#take();
    try {
      const written = await this.#writer.writeLast(certify(capture), endMs);
      log.info("saved the database at shutdown", {
        "applied-index": file.state.index,
        "written-bytes": written.size,
        "took": formatDuration(this.#nowMs - startMs),
      });
    } catch (error) {
      const message = "cannot save the database at shutdown; no data is lost, the next start replays the WAL";
      log.warn(message, { "error": (error as Error).message });
    } finally {
      capture.pin.release();
    }
  }

  get #nowMs(): number {
    return this.#parts.options.clock.monotonicMs();
  }

  #considerStarting(nowMs: number): void {
    const { file, space, onReleased } = this.#parts;
    this.#resolveRequests();
    let cause = this.#requests.at(0)?.cause;
    const isMeasuring = nowMs >= this.#measureAtMs;
    if (isMeasuring) {
      this.#measureAtMs = Infinity;
      void space.measure().then(() => {
        this.#measureAtMs = nowMs + PAUSE_MS;
        space.endReaders();
      });
    }
    const prefersRewrite = file.isCompactionHeld && this.#schedule.prefersRewrite(nowMs);
    if (prefersRewrite && fitsRewrite(space.ledger) && !planOf(space.ledger, true).endsReaders) {
      file.stopRetaining();
      onReleased();
    }
    if (cause === undefined && nowMs < this.#retryAtMs && (this.#didRewriteFit || !fitsRewrite(space.ledger))) {
      // Checkpoints are failing, so stop holding back a compaction, which may free space. A large file is the
      // exception: the compaction would force a rewrite, for which the disk may lack the space.
      if (!file.isCompactionHeld || file.isLarge) return;
      file.stopRetaining();
      return onReleased();
    }
    cause ??= this.#schedule.dueCause(nowMs, file.isCompactionHeld);
    if (cause === "refresh" && lacksReserve(space.ledger) && !fitsRewrite(space.ledger)) cause = undefined;
    if (isMeasuring && this.#wouldFreeSpace) cause ??= "due";
    if (cause === undefined) return;
    const { ledger } = space;
    const plan = planOf(ledger, cause === "defragmentation" || !file.canAppend);
    // A request never waits for a reader that is not ended, and an operator's rewrite ends none.
    if (plan.missingSize > 0 && (!plan.endsReaders || cause === "defragmentation")) {
      const what = "a new database file beside an old one that is still being read";
      const freeSize = sizeBeside(0, ledger);
      const error = new NoSpace(what, freeSize + plan.missingSize, freeSize, NO_RESERVE);
      return this.#reject((request) => request.cause === cause, error);
    }
    // Readers are ended only after a measurement, so do not wait for the next one.
    if (plan.endsReaders && this.#measureAtMs !== Infinity) this.#measureAtMs = nowMs;
    if (plan.action === "wait") return;
    this.#running = this.#guard(cause, this.#checkpoint(cause, ++this.#startCount), () => this.#running = undefined);
  }

  #considerPassing(nowMs: number): void {
    this.#resolveRequests();
    const isRequested = this.#requests.some(({ index }) => index > this.#parts.file.state.index);
    if (!isRequested && nowMs < this.#retryAtMs) return;
    // A waiting compaction is no reason for a checkpoint here, since the running rewrite would still block it.
    const cause = isRequested ? "snapshot" : this.#schedule.dueCause(nowMs, false);
    if (cause === undefined) return;
    this.#passing = this.#guard(cause, this.#save(cause, (capture) => this.#writer.append(capture)), () => {
      this.#passing = undefined;
      this.#passAtMs = Math.max(this.#passAtMs, this.#nowMs + Math.max(REWRITE_STRETCH_MS, this.#nowMs - nowMs));
      if (this.#mayPass && this.#parts.replica.phase !== "installing") this.#resolveRequests();
    });
  }

  /** Whether a checkpoint would free disk space. While puts wait for space, nothing else makes a checkpoint due. */
  get #wouldFreeSpace(): boolean {
    const { space: { ledger }, replica: { appliedIndex }, wal, file } = this.#parts;
    const releasesWal = appliedIndex > file.state.recordedIndex && wal.releasableCount(appliedIndex) > 0;
    if (releasesWal && lacksReserve(ledger)) return true;
    if (appliedIndex <= this.#rewritten.index) return false;
    // A compaction or a fuller disk can make a rewrite due even if the database file is up to date.
    return planOf({ ...ledger, pendingSize: 0 }).action === "rewrite" || planOf(ledger).holdsPuts;
  }

  /**
   * Whether a checkpoint may append during a rewrite. If memory is short, it may do so even beyond the file size that
   * the quota allows, since the alternative is to refuse writes.
   */
  get #mayPass(): boolean {
    const { file, space: { ledger } } = this.#parts;
    return file.canAppend && planOf(ledger).action === "append" &&
      (!exceedsQuota(ledger) || this.#schedule.hasManyValues);
  }

  #request<Result>(cause: Cause, index: number, finish: () => Result): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.#parts.tasks.throwIfStopped();
      this.#requests.push({ cause, index, startCount: this.#startCount, resolve: () => resolve(finish()), reject });
      this.consider(this.#nowMs);
    });
  }

  #resolveRequests(): void {
    if (this.#requests.length === 0) return;
    const { file, directory: { database }, replica: { keyspace: { quota } } } = this.#parts;
    this.#requests = this.#requests.filter(({ cause, index, startCount, resolve }) => {
      // If the file exceeds the quota, the request waits for one more checkpoint, which may shrink the file. A snapshot
      // above the quota would raise NOSPACE on etcd.
      const isDone = cause === "defragmentation" ? this.#rewritten.number > startCount : database.state !== undefined &&
        file.state.index >= index && (database.size < quota.limit || this.#doneNumber > startCount);
      if (isDone) resolve();
      return !isDone;
    });
  }

  #reject(isAffected: (request: Request) => boolean, error: unknown): void {
    for (const { reject } of this.#requests.filter(isAffected)) reject(error);
    this.#requests = this.#requests.filter((request) => !isAffected(request));
  }

  /** Handles the end of a checkpoint. If it was interrupted, as by a snapshot from the leader, its requests stay queued. */
  async #guard(cause: Cause, checkpoint: Promise<unknown>, onEnd: () => void): Promise<void> {
    const served = new Set(this.#requests.filter((request) => request.cause === cause));
    try {
      await checkpoint;
      this.#backoff.reset();
      this.#retryAtMs = 0;
    } catch (error) {
      const isPutOff = error instanceof RewritePutOff;
      const isInterrupted = error instanceof StateReplaced || error instanceof SpaceAwaited;
      if (isPutOff ? cause === "defragmentation" && !this.#writer.isRetry : !isInterrupted) {
        this.#reject((request) => served.has(request), isPutOff ? error.cause : error);
      }
      if (!(error instanceof WriteGivenUp)) this.#logFailure(error as Error);
    }
    onEnd();
    this.consider(this.#nowMs);
  }

  async #checkpoint(cause: Cause, number: number): Promise<void> {
    this.#schedule.isHurried = false;
    const mustRewrite = cause === "defragmentation";
    await this.#writer.prepare(mustRewrite);
    const write = async (capture: Durable<Capture>): Promise<Saved> =>
      await this.#writer.choose(mustRewrite) ? this.#rewrite(capture) : this.#writer.append(capture);
    const saved = await this.#save(cause, write);
    this.#doneNumber = number;
    if (saved.isRewrite) this.#rewritten = { number, index: saved.capture.state.index };
  }

  #rewrite(first: Durable<Capture>): Promise<Saved> {
    const { replica } = this.#parts;
    const startMs = this.#nowMs;
    let round = 0;
    this.#passAtMs = this.#writer.isRetry ? Infinity : startMs + REWRITE_STRETCH_MS;
    return this.#writer.rewrite(first, {
      priority: (): Priority => {
        if (this.#passAtMs === Infinity || !this.#mayPass) return "blocking";
        const isAwaited = this.#schedule.isHurried || this.#nowMs - startMs >= PATIENCE_MS;
        if (round > 1 || (isAwaited && replica.keyspace.store.isCompacting)) return "urgent";
        // A call of Defragment also waits for a rewrite that began before it.
        return this.#requests.some(({ cause }) => cause === "defragmentation") ? "requested" : "background";
      },
      passing: () => this.#passing,
      stopPassing: async () => {
        this.#passAtMs = Infinity;
        await this.#passing;
      },
      catchUp: async () => {
        const capture = await replica.capture(() => this.#take());
        // The first capture's pin is at a lower revision, so it protects these rows too.
        capture.pin.release();
        const durable = await this.#prepareWrite(capture);
        if (++round < CATCH_UP_ROUNDS_MAX) this.#passAtMs = this.#nowMs + REWRITE_STRETCH_MS;
        return durable;
      },
    });
  }

  /** Runs the steps listed at the top of this file. `write` is step 2. */
  async #save(cause: Cause, write: (capture: Durable<Capture>) => Promise<Saved>): Promise<Saved> {
    const { options: { log }, file, saveSnapshot, recordSnapshot, onReleased } = this.#parts;
    const startMs = this.#nowMs;
    const first = await this.#capture(cause);
    const saved = await this.#prepareWrite(first).then(write).finally(() => {
      first.pin.release();
      onReleased();
    });
    const { capture: { state: { index, term, confState }, v2Store, logSize }, size, isRewrite } = saved;
    const refreshMs = cause === "refresh" && !isRewrite ? this.#nowMs - startMs : undefined;
    this.#schedule.onWritten(this.#nowMs, logSize, refreshMs);
    if (cause === "refresh") {
      log[isRewrite ? "info" : "debug"]("refreshed the database file", {
        "written-bytes": size,
        "rewritten": isRewrite,
      });
      return saved;
    }
    await saveSnapshot({ index, term, confState, data: v2Store });
    await recordSnapshot({ index, term, confState });
    file.onRecorded(index);
    this.#schedule.onRecorded(startMs, logSize, this.#nowMs - startMs);
    log.info("saved snapshot to disk", {
      "snapshot-index": index,
      "written-bytes": size,
      "rewritten": isRewrite,
      "took": formatDuration(this.#nowMs - startMs),
    });
    await this.purge();
    return saved;
  }

  /** Waits until everything that must be stored before the captured state is stored. */
  async #prepareWrite(capture: Capture): Promise<Durable<Capture>> {
    const { tasks, whenDurable, beforeCheckpoint } = this.#parts;
    tasks.throwIfStopped();
    const durable = await whenDurable(capture);
    await beforeCheckpoint();
    return durable;
  }

  #capture(cause: Cause): Promise<Capture> {
    const { options, tasks, memberId, replica, file } = this.#parts;
    tasks.throwIfStopped();
    return replica.capture(() => {
      const capture = this.#take();
      if (cause === "refresh") return capture;
      options.log.info("triggering snapshot", {
        "local-member-id": idText(memberId),
        "local-member-applied-index": capture.state.index,
        "local-member-snapshot-index": file.state.recordedIndex,
        "local-member-snapshot-count": options.snapshotCount,
        "snapshot-forced": cause !== "due",
      });
      return capture;
    });
  }

  /** Captures the state. Call it only between two entries. */
  #take(): Capture {
    const { replica: { keyspace, membership, applied }, confState, wal } = this.#parts;
    const state = captureState({ keyspace, membership, confState: confState(), ...applied });
    const pin = keyspace.store.pin(Math.max(state.compactRevision, 1));
    const addedSize = addedSizeOf(keyspace.store);
    return { index: state.index, state, v2Store: encodeV2Store(membership), pin, logSize: wal.writtenSize, addedSize };
  }

  #logFailure(error: Error): void {
    const waitMs = this.#backoff.next();
    this.#retryAtMs = this.#nowMs + waitMs;
    this.#didRewriteFit = fitsRewrite(this.#parts.space.ledger);
    this.#parts.options.log.error(
      "cannot write a checkpoint; no data is lost, but the WAL grows and a restart takes longer",
      {
        "error": error.message,
        "advice": writeAdvice(error),
        "retry-in": formatDuration(waitMs),
      },
    );
  }
}
