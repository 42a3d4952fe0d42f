/**
 * Checkpoints: the state at one applied index, written to the database in the background, so that a restart replays little
 * and the log can be released. The order, and the crash that each step is for:
 *
 *   1. the state is captured between two entries; the store is pinned at its lowest, so that no row vanishes
 *   2. the database is durable: it may be ahead of the log's snapshots, never behind one
 *   3. the snapshot file is durable, and with its name that of the database: after a mere kill, a database that was
 *      written anew may have been found under a name that is not durable yet
 *   4. the log holds a commit index that covers the snapshot, and behind it the snapshot's record, both durable: only a
 *      record that is committed counts
 *   5. segments before it are released, and purged beyond what the operator keeps and followers need
 *
 * A refresh ends after step 2. It only keeps the file current for operators who copy it, and releases nothing.
 *
 * One is made at a time. A failure of the disk is told and tried again later, while the member goes on serving; what
 * is on the disk until then is enough for a restart. (A failure of the log ends the member, as always.)
 *
 * The database can be appended to only while the store still has every revision that the file lacks. So a compaction
 * beyond the newest revision in the file waits, and brings about a checkpoint. Without that, a member with few writes and
 * regular compactions writes the whole database anew each time.
 */

import { CHECKPOINT_LOG_SIZE } from "./limits.ts";
import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import { formatDuration } from "../../base/duration.ts";
import { assert } from "../../base/assert.ts";
import { idText } from "../../membership/mod.ts";
import type { Pin } from "../../mvcc/mod.ts";
import type { ConfState, Snapshot } from "../../raft/mod.ts";
import { WriteGivenUp, type WritePace, type Written } from "../../storage/database.ts";
import type { DataDirectory } from "../../storage/data_directory.ts";
import { purgeSegments, type SegmentRetention, type Wal, type WalSnapshot } from "../../storage/wal/mod.ts";
import { type CapturedState, captureState, KeyBucket, otherBuckets } from "./buckets.ts";
import type { CheckpointState } from "./checkpoint_state.ts";
import { type FileSizes, freshSize, isCheckpointDue, isRewriteDue } from "./checkpoint_policy.ts";
import {
  databaseSizes,
  type MemberOptions,
  type Replica,
  sizeFields,
  StateReplaced,
  type Statistics,
} from "../core/mod.ts";
import type { PositionedSnapshot } from "./database_snapshot.ts";
import { LeaseRows } from "./lease_rows.ts";
import { OpenedSnapshot } from "./opened_snapshot.ts";
import type { Shelving } from "./shelving.ts";
import { encodeV2Store } from "./v2_store.ts";
import { RefreshPolicy } from "./refresh_policy.ts";
import { Scheduler } from "../../admission/mod.ts";

/** Wait after a checkpoint that failed; it doubles with each further failure, up to the second figure. */
const CHECKPOINT_RETRY_MS = 1000;
const CHECKPOINT_RETRY_MS_MAX = 60_000;

export interface CheckpointerParts {
  readonly options: MemberOptions;
  readonly memberId: bigint;
  readonly replica: Replica;
  readonly confState: () => ConfState;
  readonly wal: Wal;
  readonly retention: SegmentRetention;
  readonly directory: DataDirectory;
  readonly state: CheckpointState;
  readonly statistics: Statistics;
  readonly shelving: Shelving;
  /** Writes the file that says where a snapshot stands; durable once it resolves. */
  readonly saveSnapshot: (snapshot: Snapshot) => Promise<void>;
  /** Pins were released, so jobs that waited for them may go on. */
  readonly onReleased: () => void;
  /** Has the log record a snapshot between two appends; durable once it resolves. */
  readonly recordSnapshot: (snapshot: WalSnapshot) => Promise<void>;
}

interface Capture {
  readonly state: CapturedState;
  /** The membership as etcd up to 3.6 reads it. */
  readonly v2Store: Uint8Array;
  readonly pin: Pin;
  /** Bytes written to the log when it was taken. */
  readonly logSize: number;
}

/** Why a checkpoint is made: it is due, the file lags, a snapshot was requested, or the file is to be rewritten. */
type Cause = "due" | "refresh" | "snapshot" | "defragmentation";

/** Bytes of a lease in the database, about. */
const LEASE_SIZE = 48;

export class Checkpointer {
  readonly #parts: CheckpointerParts;
  #state: CheckpointState;
  /** Keeps in the store what the file lacks; undefined: some of it is gone, and the file has to be written anew. */
  #retained: Pin | undefined;
  #running: Promise<void> | undefined;
  #isStopped = false;
  // Since when, and from where in the log, growth is counted.
  #sinceMs: number;
  #sinceLogSize = 0;
  /** How long the last one took. */
  #tookMs = 0;
  readonly #refresh: RefreshPolicy;
  /** A client waits for a compaction that waits for the next one. */
  #isHurried = false;
  #retryAtMs = 0;
  #failureCount = 0;
  /** Checkpoints begun so far, and the number of the last one that wrote the whole file anew. */
  #startCount = 0;
  #rewriteNumber = 0;

  constructor(parts: CheckpointerParts) {
    this.#parts = parts;
    this.#state = parts.state;
    this.#retained = parts.replica.keyspace.store.retainBehind(parts.state.revision);
    this.#sinceMs = parts.options.clock.monotonicMs();
    this.#refresh = new RefreshPolicy(this.#sinceMs);
  }

  /** Bytes of the database file. */
  get fileSize(): number {
    return this.#parts.directory.database.size;
  }

  /** Bytes by which the file would be smaller if it were written anew, about. */
  get reclaimableSize(): number {
    return Math.max(0, this.fileSize - freshSize(this.#fileSizes(), this.#parts.replica.keyspace.store.storedSize));
  }

  /** Begins a checkpoint if one is due. Call it often. `nowMs` is on the monotonic clock. */
  consider(nowMs: number): void {
    const { options, replica, wal } = this.#parts;
    if (this.#isBusy || this.#isStopped) return;
    if (nowMs < this.#retryAtMs) {
      // A compaction may be what makes room on the disk.
      if (this.#isCompactionHeld) this.#letCompact();
      return;
    }
    const growth = {
      entryCount: replica.appliedIndex - this.#state.recordedIndex,
      logSize: wal.writtenSize - this.#sinceLogSize,
      ageMs: nowMs - this.#sinceMs,
      isCompactionHeld: this.#isCompactionHeld,
    };
    const wholeSize = replica.keyspace.lessor.leaseCount * LEASE_SIZE;
    const isDue = isCheckpointDue(growth, {
      snapshotCount: options.snapshotCount,
      logSize: options.checkpointLogSize ?? CHECKPOINT_LOG_SIZE,
      wholeSize,
      tookMs: this.#isHurried ? 0 : this.#tookMs,
    });
    const isRefreshDue = options.refreshesDatabase === true && replica.appliedIndex > this.#state.index &&
      this.#refresh.isDue(nowMs, replica.appliedIndex, wholeSize);
    // Its failure is told, and it is tried again.
    if (isDue || isRefreshDue) this.#start(isDue ? "due" : "refresh").catch(() => {});
  }

  /** A client waits until a compaction has been carried out: nothing is put off for the sake of the disk. */
  hurry(): void {
    this.#isHurried = true;
    this.consider(this.#parts.options.clock.monotonicMs());
  }

  /** See MemberDatabase. */
  async openSnapshot(): Promise<PositionedSnapshot> {
    const { options: { clock }, replica, directory, statistics } = this.#parts;
    const index = replica.appliedIndex;
    await this.#make("snapshot", () => this.#state.index < index || directory.database.state === undefined);
    const startMs = clock.monotonicMs();
    return new OpenedSnapshot(directory.database.openView(), this.#state, () => {
      statistics.databaseReadSeconds.observe((clock.monotonicMs() - startMs) / 1000);
    });
  }

  /** See MemberDatabase. */
  async defragment(): Promise<void> {
    const { options: { log, clock }, directory: { database: { path } }, replica } = this.#parts;
    const startMs = clock.monotonicMs();
    const before = databaseSizes(this.fileSize, replica.keyspace.quota);
    log.info("defragmenting", { path, ...sizeFields(before) });
    // All who ask while one checkpoint runs share the next one: a client may ask thousands of times in a second.
    await this.writeAnew();
    const after = databaseSizes(this.fileSize, replica.keyspace.quota);
    log.info("finished defragmenting directory", {
      path,
      "current-db-size-bytes-diff": after.total - before.total,
      "current-db-size-in-use-bytes-diff": after.inUse - before.inUse,
      ...sizeFields(after),
      "took": formatDuration(clock.monotonicMs() - startMs),
    });
  }

  /** Removes released segments and old snapshot files beyond what is to be kept. */
  async purge(): Promise<void> {
    const { options, directory, wal, retention } = this.#parts;
    try {
      await directory.snapshots.purge(options.snapshotsMax, this.#state.recordedIndex);
      await purgeSegments(options.disk, {
        directory: directory.walPath,
        countMax: options.walsMax,
        firstNeeded: wal.firstSequence,
        retention,
        log: options.log,
      });
    } catch (error) {
      options.log.warn("cannot purge old files; they are tried again later", { "error": (error as Error).message });
    }
  }

  /** A snapshot is being installed, and so the checkpoint at hand is given up. Resolves when nothing is written any more. */
  async giveWay(): Promise<void> {
    await this.#running?.catch(() => {});
  }

  /** The database holds this state now. */
  takeState(state: CheckpointState): void {
    this.#state = state;
    this.#retain();
    this.#sinceMs = this.#parts.options.clock.monotonicMs();
    this.#sinceLogSize = this.#parts.wal.writtenSize;
    this.#retryAtMs = this.#failureCount = 0;
    this.#refresh.onWritten(this.#sinceMs);
  }

  /** A state is being read out of the store. */
  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /**
   * Another state has taken the place of the one in the store, after the same entry. Call it in the same turn, while no
   * checkpoint runs: the next one writes the whole database anew.
   */
  onStateReplaced(): void {
    assert(this.#running === undefined, "nobody reads the state that is replaced");
    this.#retained?.release();
    this.#retained = undefined;
  }

  /** Writes the whole database anew, from the state as it is now; durable once it resolves. Rejects as `openSnapshot`. */
  async writeAnew(): Promise<void> {
    const startCount = this.#startCount;
    await this.#make("defragmentation", () => this.#rewriteNumber <= startCount);
  }

  /** Gives up the checkpoint that is being written, if any; resolves when nothing is being written any more. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    // An entry that is half applied when the member fails stays so.
    this.#parts.replica.dropCaptures(stopped());
    await this.#running?.catch(() => {});
  }

  /** A compaction waits for the database to have what it is going to remove. */
  get #isCompactionHeld(): boolean {
    const { store } = this.#parts.replica.keyspace;
    return this.#retained !== undefined && store.isCompacting && store.compactRevision > this.#state.revision;
  }

  #letCompact(): void {
    this.#retained?.release();
    this.#retained = undefined;
    this.#parts.onReleased();
  }

  /** Makes the store keep all revisions that the newest state in the file lacks. */
  #retain(): void {
    const previous = this.#retained;
    this.#retained = this.#parts.replica.keyspace.store.retainBehind(this.#state.revision);
    previous?.release();
  }

  /**
   * Writes the database when the member has stopped: whoever opens the file then finds all that was applied. To be called
   * after `stop`, when no entry is half applied and none will be. Gives up at `endMs`: the next start has the log.
   */
  async saveLast(endMs: number): Promise<void> {
    const { options, replica } = this.#parts;
    const { clock, log } = options;
    const startMs = clock.monotonicMs();
    if (replica.appliedIndex === this.#state.index) return;
    const check = (): void => {
      if (clock.monotonicMs() >= endMs) throw new WriteGivenUp("it takes too long");
    };
    const capture = this.#take();
    try {
      const written = await this.#write(capture, !this.#canAppend, { turn: () => this.#turn(), check });
      log.info("saved the database at shutdown", {
        "applied-index": this.#state.index,
        "written-bytes": written.size,
        "took": formatDuration(clock.monotonicMs() - startMs),
      });
    } catch (error) {
      const message = "cannot save the database at shutdown; no data is lost, the next start replays the WAL";
      log.warn(message, { "error": (error as Error).message });
    } finally {
      capture.pin.release();
    }
  }

  get #isBusy(): boolean {
    return this.#running !== undefined || this.#parts.replica.phase === "installing";
  }

  /** Resolves when what makes it busy is over. Others wait too: whoever goes on looks again, and then does not wait. */
  async #rest(): Promise<void> {
    if (this.#running !== undefined) await this.#running.catch(() => {});
    else await this.#parts.replica.whenInstalled;
  }

  /** Makes a checkpoint that somebody waits for. If a snapshot from the leader comes in between, it is made of that state. */
  async #make(cause: Cause, isNeeded: () => boolean): Promise<void> {
    for (;;) {
      while (this.#isBusy) await this.#rest();
      this.#checkGoesOn();
      if (!isNeeded()) return;
      try {
        return await this.#start(cause);
      } catch (error) {
        if (!(error instanceof StateReplaced)) throw error;
      }
    }
  }

  #checkGoesOn(): void {
    if (this.#isStopped) throw stopped();
  }

  #start(cause: Cause): Promise<void> {
    assert(this.#running === undefined, "one checkpoint at a time");
    const running = this.#checkpoint(cause).finally(() => {
      this.#running = undefined;
      this.consider(this.#parts.options.clock.monotonicMs());
    });
    this.#running = running;
    return running;
  }

  async #checkpoint(cause: Cause): Promise<void> {
    const { options } = this.#parts;
    const { log, clock } = options;
    const startMs = clock.monotonicMs();
    const number = ++this.#startCount;
    try {
      const capture = await this.#capture(cause);
      let written: Written;
      try {
        const isRewrite = cause === "defragmentation" || this.#isRewriteDue;
        written = await this.#write(capture, isRewrite, this.#pace(capture.pin));
      } finally {
        capture.pin.release();
        this.#parts.onReleased();
      }
      if (written.isRewrite) this.#rewriteNumber = number;
      const nowMs = clock.monotonicMs();
      this.#refresh.onWritten(nowMs, cause === "refresh" && !written.isRewrite ? nowMs - startMs : undefined);
      if (cause === "refresh") {
        this.#failureCount = this.#retryAtMs = 0;
        return log.debug("refreshed the database file", { "written-bytes": written.size });
      }
      await this.#record(capture);
      this.#tookMs = clock.monotonicMs() - startMs;
      this.#sinceMs = startMs;
      this.#sinceLogSize = capture.logSize;
      this.#failureCount = this.#retryAtMs = 0;
      log.info("saved snapshot to disk", {
        "snapshot-index": capture.state.index,
        "written-bytes": written.size,
        "rewritten": written.isRewrite,
        "took": formatDuration(this.#tookMs),
      });
    } catch (error) {
      if (!(error instanceof WriteGivenUp)) this.#tellFailure(error as Error);
      throw error;
    }
    await this.purge();
  }

  #capture(cause: Cause): Promise<Capture> {
    const { options, memberId, replica } = this.#parts;
    return replica.capture(() => {
      const capture = this.#take();
      if (cause === "refresh") return capture;
      options.log.info("triggering snapshot", {
        "local-member-id": idText(memberId),
        "local-member-applied-index": capture.state.index,
        "local-member-snapshot-index": this.#state.recordedIndex,
        "local-member-snapshot-count": options.snapshotCount,
        "snapshot-forced": cause !== "due",
      });
      return capture;
    });
  }

  /** The state as it is between two entries. */
  #take(): Capture {
    const { replica: { keyspace, membership, applied }, confState, wal } = this.#parts;
    this.#isHurried = false;
    const state = captureState({ keyspace, membership, confState: confState(), ...applied });
    const pin = keyspace.store.pin(Math.max(state.compactRevision, 1));
    return { state, v2Store: encodeV2Store(membership), pin, logSize: wal.writtenSize };
  }

  get #canAppend(): boolean {
    return this.#parts.directory.database.isAppendable && this.#retained?.isValid === true;
  }

  get #isRewriteDue(): boolean {
    return !this.#canAppend || isRewriteDue(this.#fileSizes(), this.#parts.replica.keyspace.store.storedSize);
  }

  async #write({ state, v2Store }: Capture, isRewrite: boolean, pace: WritePace): Promise<Written> {
    const { replica, directory } = this.#parts;
    const { database } = directory;
    const { store } = replica.keyspace;
    const leases = new LeaseRows(state.leases);
    while (!leases.prepare(JOB_STEP_BUDGET)) await pace.turn();
    // Appending leaves in the file what compactions have removed since; whoever loads it carries them out again.
    const finished = isRewrite ? state.compactRevision : this.#state.finishedCompactRevision;
    const keys = isRewrite ? KeyBucket.whole(store, state) : KeyBucket.behind(this.#state.revision, store, state);
    const others = otherBuckets(state, leases, finished);
    const written = isRewrite
      ? await database.rewrite([keys, ...others], pace)
      : await database.append(keys, others, pace);
    this.#state = {
      index: state.index,
      term: state.term,
      confState: state.confState,
      v2Store,
      revision: state.revision,
      storageVersion: state.storageVersion,
      finishedCompactRevision: finished,
      storedSize: keys.passedSize + (isRewrite ? 0 : this.#state.storedSize),
      recordedIndex: this.#state.recordedIndex,
    };
    this.#retain();
    this.#parts.shelving.onWritten(keys.places, isRewrite, state.compactRevision);
    return written;
  }

  async #record({ state, v2Store }: Capture): Promise<void> {
    const { saveSnapshot, recordSnapshot } = this.#parts;
    const { index, term, confState } = state;
    await saveSnapshot({ index, term, confState, data: v2Store });
    await recordSnapshot({ index, term, confState });
    this.#state = { ...this.#state, recordedIndex: index };
  }

  #turn(): Promise<void> {
    return Scheduler.of(this.#parts.options.clock).wait(undefined);
  }

  #pace(pin: Pin): WritePace {
    return {
      turn: () => this.#turn(),
      check: () => {
        if (this.#isStopped) throw stopped();
        if (this.#parts.replica.phase === "installing") throw new StateReplaced();
        if (!pin.isValid) throw new WriteGivenUp("a compaction has passed over the revisions being written");
      },
    };
  }

  #fileSizes(): FileSizes {
    const { size, state } = this.#parts.directory.database;
    const { storedSize } = this.#state;
    const livePages = state?.livePages;
    // The two meta pages are no part of any tree.
    return { size, liveSize: livePages === undefined ? size : (livePages + 2) * state!.pageSize, storedSize };
  }

  #tellFailure(error: Error): void {
    const { log, clock } = this.#parts.options;
    const waitMs = Math.min(CHECKPOINT_RETRY_MS * 2 ** this.#failureCount++, CHECKPOINT_RETRY_MS_MAX);
    this.#retryAtMs = clock.monotonicMs() + waitMs;
    log.error("cannot write a checkpoint; no data is lost, but the WAL grows and a restart takes longer", {
      "error": error.message,
      "advice": "free space on the disk of the data directory, or check the disk",
      "retry-in": formatDuration(waitMs),
    });
  }
}

function stopped(): WriteGivenUp {
  return new WriteGivenUp("the member is being stopped");
}
