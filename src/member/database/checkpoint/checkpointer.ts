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
 * A refresh ends after step 2. It only keeps the file current (refresh_policy), and releases nothing.
 *
 * One is made at a time. A failure of the disk is told and tried again later, while the member goes on serving; what
 * is on the disk until then is enough for a restart. (A failure of the log ends the member, as always.)
 *
 * A long rewrite is interrupted for the checkpoints that become due meanwhile (see file.ts). One for which the disk
 * has no space is put off, and the checkpoint appends instead.
 */

import { assert } from "../../../base/assert.ts";
import { formatDuration } from "../../../base/duration.ts";
import { idText } from "../../../cluster/membership/mod.ts";
import type { ConfState, Snapshot } from "../../../cluster/raft/mod.ts";
import type { DataDirectory } from "../../../storage/data_directory.ts";
import { WriteGivenUp } from "../../../storage/database.ts";
import { purgeSegments, type SegmentRetention, type Wal, type WalSnapshot } from "../../../storage/wal/mod.ts";
import {
  backlogSizeMax,
  databaseSizes,
  type MemberOptions,
  type Replica,
  sizeFields,
  StateBroken,
  StateReplaced,
  type Statistics,
} from "../../core/mod.ts";
import { captureState } from "../buckets.ts";
import { type Capture, CheckpointFile, LEASE_SIZE } from "./file.ts";
import { isCheckpointDue } from "./policy.ts";
import type { BackPressure } from "./back_pressure.ts";
import type { CheckpointState } from "./state.ts";
import { CheckpointWriter, RewritePutOff, type Saved } from "./writer.ts";
import type { PositionedSnapshot } from "../database_snapshot.ts";
import { CHECKPOINT_LOG_SIZE } from "./limits.ts";
import { OpenedSnapshot } from "../opened_snapshot.ts";
import { RefreshPolicy } from "./refresh_policy.ts";
import type { Eviction } from "../eviction.ts";
import { Throttle } from "./throttle.ts";
import { encodeV2Store } from "../v2_store.ts";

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
  readonly eviction: Eviction;
  readonly backPressure: BackPressure;
  /** Writes the file that says where a snapshot stands; durable once it resolves. */
  readonly saveSnapshot: (snapshot: Snapshot) => Promise<void>;
  /** Pins were released, so jobs that waited for them may go on. */
  readonly onReleased: () => void;
  /** Has the log record a snapshot between two appends; durable once it resolves. */
  readonly recordSnapshot: (snapshot: WalSnapshot) => Promise<void>;
}

/** Why a checkpoint is made: it is due, the file lags, a snapshot was requested, or the file is to be rewritten. */
type Cause = "due" | "refresh" | "snapshot" | "defragmentation";

export class Checkpointer {
  readonly #parts: CheckpointerParts;
  readonly #file: CheckpointFile;
  readonly #writer: CheckpointWriter;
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
  /** Callers of `openSnapshot` that wait. Each opens the state of the file if that is new enough for it. */
  readonly #snapshotWaits = new Set<() => void>();
  /** Checkpoints begun so far, and the number of the last one that wrote the whole file anew. */
  #startCount = 0;
  #rewriteNumber = 0;

  constructor(parts: CheckpointerParts) {
    this.#parts = parts;
    const { database } = parts.directory;
    this.#file = new CheckpointFile({ ...parts, database });
    this.#writer = new CheckpointWriter({
      ...parts,
      database,
      file: this.#file,
      take: () => this.#take(),
      checkGoesOn: () => this.#checkGoesOn(),
      isAwaited: () => this.#isHurried,
      checkpointIfDue: (nowMs) => this.#interrupt(nowMs),
    });
    this.#sinceMs = parts.options.clock.monotonicMs();
    this.#refresh = new RefreshPolicy(this.#sinceMs, (parts.options.checkpointLogSize ?? CHECKPOINT_LOG_SIZE) / 2);
  }

  /** Bytes of the database file. */
  get fileSize(): number {
    return this.#parts.directory.database.size;
  }

  /** Bytes by which the file would be smaller if it were written anew, about. */
  get reclaimableSize(): number {
    return Math.max(0, this.fileSize - this.#file.freshSize);
  }

  /** Begins a checkpoint if one is due. Call it often. `nowMs` is on the monotonic clock. */
  consider(nowMs: number): void {
    if (this.#isBusy || this.#isStopped || this.#parts.replica.isBroken) return;
    if (nowMs < this.#retryAtMs) {
      // A compaction may be what makes room on the disk. But it forces a rewrite, for which a large file has no space then.
      if (this.#file.isCompactionHeld && !this.#file.isLarge) this.#letCompact();
      return;
    }
    const cause = this.#dueCause(nowMs, this.#file.isCompactionHeld);
    // Its failure is told, and it is tried again.
    if (cause !== undefined) this.#start(cause).catch(() => {});
  }

  #dueCause(nowMs: number, isCompactionHeld: boolean): Cause | undefined {
    const { options, replica, wal } = this.#parts;
    const { index, recordedIndex } = this.#file.state;
    const growth = {
      entryCount: replica.appliedIndex - recordedIndex,
      logSize: wal.writtenSize - this.#sinceLogSize,
      ageMs: nowMs - this.#sinceMs,
      isCompactionHeld,
    };
    const wholeSize = replica.keyspace.lessor.leaseCount * LEASE_SIZE;
    const isDue = isCheckpointDue(growth, {
      snapshotCount: options.snapshotCount,
      logSize: options.checkpointLogSize ?? CHECKPOINT_LOG_SIZE,
      wholeSize,
      tookMs: this.#isHurried ? 0 : this.#tookMs,
    });
    if (isDue || (growth.entryCount > 0 && this.#hasManyValues)) return "due";
    const { appliedIndex } = replica;
    if (options.refreshesDatabase !== true || appliedIndex <= index) return undefined;
    const lag = { appliedIndex, logSize: wal.writtenSize, wholeSize, checksumsSize: this.#file.checksumsSize };
    return this.#refresh.isDue(nowMs, lag) ? "refresh" : undefined;
  }

  /** Puts that keep a large value fill memory without filling the WAL. */
  get #hasManyValues(): boolean {
    const { options, replica } = this.#parts;
    return options.keepsOldValues !== true && replica.keyspace.store.unplacedSize > backlogSizeMax(options) / 2;
  }

  /** A client waits until a compaction has been carried out: nothing is put off for the sake of the disk. */
  hurry(): void {
    this.#isHurried = true;
    this.consider(this.#parts.options.clock.monotonicMs());
  }

  /** See MemberDatabase. */
  async openSnapshot(): Promise<PositionedSnapshot> {
    const { replica, directory: { database } } = this.#parts;
    const index = replica.appliedIndex;
    const isNeeded = (): boolean => this.#file.state.index < index || database.state === undefined;
    let offered: PositionedSnapshot | undefined;
    const offer = Promise.withResolvers<void>();
    const wait = (): void => {
      if (isNeeded()) return;
      this.#snapshotWaits.delete(wait);
      offered = this.#open();
      offer.resolve();
    };
    this.#snapshotWaits.add(wait);
    try {
      // If a rewrite makes the offer, `#make` ends without a checkpoint when that rewrite does.
      await Promise.race([offer.promise, this.#make("snapshot", () => offered === undefined && isNeeded())]);
    } finally {
      this.#snapshotWaits.delete(wait);
    }
    return offered ?? this.#open();
  }

  #open(): PositionedSnapshot {
    const { options: { clock }, replica, directory, statistics } = this.#parts;
    const startMs = clock.monotonicMs();
    return new OpenedSnapshot(directory.database.openView(), this.#file.state, new Throttle(clock, replica), () => {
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
      await directory.snapshots.purge(options.snapshotsMax, this.#file.state.recordedIndex);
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
    this.#file.takeState(state);
    this.#sinceMs = this.#parts.options.clock.monotonicMs();
    this.#sinceLogSize = this.#parts.wal.writtenSize;
    this.#retryAtMs = this.#failureCount = 0;
    this.#refresh.onWritten(this.#sinceMs, this.#sinceLogSize);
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
    this.#file.stopRetaining();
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

  #letCompact(): void {
    this.#file.stopRetaining();
    this.#parts.onReleased();
  }

  /**
   * Writes the database when the member has stopped: whoever opens the file then finds all that was applied. To be called
   * after `stop`, when no entry is half applied and none will be. Gives up at `endMs`: the next start has the log.
   */
  async saveLast(endMs: number): Promise<void> {
    const { options, replica } = this.#parts;
    const { clock, log } = options;
    const startMs = clock.monotonicMs();
    if (replica.appliedIndex === this.#file.state.index) return;
    const capture = this.#take();
    try {
      const written = await this.#writer.writeLast(capture, endMs);
      log.info("saved the database at shutdown", {
        "applied-index": this.#file.state.index,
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
        const isPutOff = error instanceof RewritePutOff;
        if (isPutOff && cause === "defragmentation") throw error.cause;
        if (!isPutOff && !(error instanceof StateReplaced)) throw error;
      }
    }
  }

  #checkGoesOn(): void {
    if (this.#isStopped) throw stopped();
    if (this.#parts.replica.isBroken) throw new StateBroken();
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
    const number = ++this.#startCount;
    try {
      const write = cause === "defragmentation"
        ? (capture: Capture) => this.#writer.rewrite(capture)
        : await this.#writer.choose();
      await this.#save(cause, async (capture) => {
        const saved = await write(capture);
        if (saved.isRewrite) this.#rewriteNumber = number;
        return saved;
      });
    } catch (error) {
      if (!(error instanceof WriteGivenUp)) this.#tellFailure(error as Error);
      throw error;
    }
  }

  /** The steps of one checkpoint, with `write` as the second. */
  async #save(cause: Cause, write: (capture: Capture) => Promise<Saved>): Promise<void> {
    const { log, clock } = this.#parts.options;
    const startMs = clock.monotonicMs();
    const first = await this.#capture(cause);
    const { capture, size, isRewrite } = await write(first).finally(() => this.#release(first));
    const nowMs = clock.monotonicMs();
    this.#refresh.onWritten(nowMs, capture.logSize, cause === "refresh" && !isRewrite ? nowMs - startMs : undefined);
    if (cause === "refresh") {
      this.#failureCount = this.#retryAtMs = 0;
      log.debug("refreshed the database file", { "written-bytes": size });
      return;
    }
    await this.#record(capture);
    this.#tookMs = clock.monotonicMs() - startMs;
    this.#sinceMs = startMs;
    this.#sinceLogSize = capture.logSize;
    this.#failureCount = this.#retryAtMs = 0;
    log.info("saved snapshot to disk", {
      "snapshot-index": capture.state.index,
      "written-bytes": size,
      "rewritten": isRewrite,
      "took": formatDuration(this.#tookMs),
    });
    await this.purge();
  }

  /** Appends a checkpoint to the old file in the middle of a rewrite, if one is due or awaited. */
  #interrupt(nowMs: number): Promise<void> | undefined {
    // The rewrite holds back compactions, so no checkpoint would help them.
    const cause = this.#snapshotWaits.size > 0 ? "snapshot" : this.#dueCause(nowMs, false);
    if (cause === undefined) return undefined;
    const isHurried = this.#isHurried;
    return this.#save(cause, (capture) => this.#writer.append(capture)).then(() => {
      this.#isHurried ||= isHurried;
      for (const wait of this.#snapshotWaits) wait();
    });
  }

  #release({ pin }: Capture): void {
    pin.release();
    this.#parts.onReleased();
  }

  #capture(cause: Cause): Promise<Capture> {
    const { options, memberId, replica } = this.#parts;
    return replica.capture(() => {
      const capture = this.#take();
      if (cause === "refresh") return capture;
      options.log.info("triggering snapshot", {
        "local-member-id": idText(memberId),
        "local-member-applied-index": capture.state.index,
        "local-member-snapshot-index": this.#file.state.recordedIndex,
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

  async #record({ state, v2Store }: Capture): Promise<void> {
    const { saveSnapshot, recordSnapshot } = this.#parts;
    const { index, term, confState } = state;
    await saveSnapshot({ index, term, confState, data: v2Store });
    await recordSnapshot({ index, term, confState });
    this.#file.onRecorded(index);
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
