/**
 * Decides when a checkpoint is due. With `isRewriteDue`, these rules limit write amplification at any data size. Each
 * revision is written once to the WAL, and appended once to the database. The other buckets are written whole, so a
 * checkpoint normally waits until the WAL has grown by their size.
 *
 * A refresh updates the file although no checkpoint is due. Operators copy `member/snap/db` without the WAL and expect
 * it to be as current as etcd's. And a restart applies only the entries that the file lacks.
 */

import { backlogSizeMax, type MemberOptions, type Replica } from "../../common/mod.ts";
import { type CheckpointFile, LEASE_SIZE } from "./file.ts";

/** After `--snapshot-count` entries, a checkpoint is due once the WAL has grown by this many bytes. */
const LOG_SIZE = 16 << 20;
/** After `--snapshot-count` entries, a checkpoint is also due once the previous one is this old. */
export const CHECKPOINT_INTERVAL_MS = 30_000;
/**
 * After this much WAL growth, a checkpoint is due whatever the number of entries, unless `wholeSize` is larger still.
 * That limits a restart's replay, and the values that cannot leave memory before a checkpoint.
 */
const LOG_SIZE_MAX = 2 * LOG_SIZE;
/** A refresh, or a checkpoint that a compaction waits for, is delayed by this many times the previous one's duration. */
const PAUSE_FACTOR = 10;
/** A refresh is due once the file has lagged behind the state this long. With a tick and the write, that is a second. */
const LAG_MS = 700;
/**
 * Limits how often refreshes run: the bytes per millisecond allowed for what each one writes whole. That is a refresh a
 * second for 5,000 leases, or for the checksums of 4 GB.
 */
const WHOLE_RATE = 256;
/**
 * WAL growth triggers a refresh only once it is this many times the fixed cost of an append: the bytes of the checksums
 * and of the buckets that are written whole.
 */
const GROWTH_FACTOR = 32;
/** A file is cheap to rewrite if its size is at most this share of the WAL growth that triggers a checkpoint. */
const CHEAP_REWRITE_SHARE = 1 / 4;
/** A compaction is frequent if it follows the last checkpoint within this many times that checkpoint's duration. */
const FREQUENT_FACTOR = 100;

/** Changes since the last checkpoint. */
export interface Growth {
  readonly entryCount: number;
  /** Bytes written to the WAL. */
  readonly logSize: number;
  readonly ageMs: number;
  /** Whether a compaction is waiting until the database has the revisions that the compaction will remove. */
  readonly isCompactionHeld: boolean;
}

export interface DueOptions {
  readonly snapshotCount: number;
  /** The growth of the WAL, in bytes, that justifies a new checkpoint. */
  readonly logSize: number;
  /** Bytes of the buckets that each checkpoint writes whole. */
  readonly wholeSize: number;
  /** How long the last checkpoint took. */
  readonly tookMs: number;
}

export function isCheckpointDue(
  { entryCount, logSize, ageMs, isCompactionHeld }: Growth,
  options: DueOptions,
): boolean {
  if (entryCount === 0) return false;
  if (isCompactionHeld && ageMs >= Math.min(PAUSE_FACTOR * options.tookMs, CHECKPOINT_INTERVAL_MS)) return true;
  if (logSize >= Math.max(LOG_SIZE_MAX, options.wholeSize)) return true;
  if (entryCount < options.snapshotCount) return false;
  return logSize >= Math.max(options.logSize, options.wholeSize) || ageMs >= CHECKPOINT_INTERVAL_MS;
}

export interface ScheduleParts {
  readonly options: MemberOptions;
  readonly replica: Replica;
  readonly wal: { readonly writtenSize: number };
  readonly file: CheckpointFile;
}

/** When the file was written, the WAL's size when the written state was captured, and how long the write took. */
interface LastWrite {
  readonly atMs: number;
  readonly logSize: number;
  readonly tookMs: number;
}

/** Decides when a checkpoint or a refresh is due. All times are monotonic milliseconds. */
export class Schedule {
  /** Set while a client waits for a compaction. The checkpoint that it needs then begins without the usual delay. */
  isHurried = false;
  readonly #parts: ScheduleParts;
  #checkpoint: LastWrite;
  /**
   * The time and WAL size at the last write of the database file. Its `tookMs` is the duration of the last refresh,
   * which is a write that only brings a lagging file up to date.
   */
  #write: LastWrite;
  /** When an entry that the file lacks was first seen. */
  #behindSinceMs: number | undefined;

  constructor(parts: ScheduleParts) {
    this.#parts = parts;
    this.#checkpoint = this.#write = { atMs: parts.options.clock.monotonicMs(), logSize: 0, tookMs: 0 };
  }

  /** Whether unwritten values take too much memory. Puts with `ignore_value` fill memory without growing the WAL. */
  get hasManyValues(): boolean {
    const { options, replica } = this.#parts;
    return options.keepsOldValues !== true && replica.keyspace.store.unwrittenSize > backlogSizeMax(options) / 2;
  }

  /** Whether compactions come so often that one later rewrite of the file costs less than a checkpoint for each. */
  prefersRewrite(nowMs: number): boolean {
    const { options: { checkpointLogSize = LOG_SIZE }, file } = this.#parts;
    const { atMs, tookMs } = this.#checkpoint;
    return nowMs - atMs < FREQUENT_FACTOR * tookMs && file.freshSize <= CHEAP_REWRITE_SHARE * checkpointLogSize;
  }

  /** Returns whether a checkpoint ("due"), a refresh or neither should begin. Call it often. */
  dueCause(nowMs: number, isCompactionHeld: boolean): "due" | "refresh" | undefined {
    const { options: { snapshotCount, checkpointLogSize = LOG_SIZE }, replica, wal, file } = this.#parts;
    const last = this.#checkpoint;
    const entryCount = replica.appliedIndex - file.state.recordedIndex;
    const growth = { entryCount, logSize: wal.writtenSize - last.logSize, ageMs: nowMs - last.atMs, isCompactionHeld };
    const wholeSize = replica.keyspace.lessor.leaseCount * LEASE_SIZE;
    const limits = { snapshotCount, logSize: checkpointLogSize, wholeSize, tookMs: this.isHurried ? 0 : last.tookMs };
    if (isCheckpointDue(growth, limits) || (entryCount > 0 && this.hasManyValues)) return "due";
    return replica.appliedIndex > file.state.index && this.#isRefreshDue(nowMs, limits) ? "refresh" : undefined;
  }

  /** Records a write of the state captured at WAL size `logSize`. Only a refresh that appended passes `tookMs`. */
  onWritten(nowMs: number, logSize: number, tookMs: number = this.#write.tookMs): void {
    this.#write = { atMs: nowMs, logSize, tookMs };
    this.#behindSinceMs = undefined;
  }

  /** Called once the WAL has the record of a checkpoint that began at `atMs`. */
  onRecorded(atMs: number, logSize: number, tookMs: number = this.#checkpoint.tookMs): void {
    this.#checkpoint = { atMs, logSize, tookMs };
  }

  #isRefreshDue(nowMs: number, { logSize, wholeSize }: DueOptions): boolean {
    const { wal, file } = this.#parts;
    const last = this.#write;
    const fixedSize = wholeSize + file.checksumsSize;
    if (wal.writtenSize - last.logSize >= Math.max(logSize / 2, GROWTH_FACTOR * fixedSize)) return true;
    this.#behindSinceMs ??= nowMs;
    const costMs = Math.max(PAUSE_FACTOR * last.tookMs, fixedSize / WHOLE_RATE);
    return nowMs - this.#behindSinceMs >= LAG_MS && nowMs - last.atMs >= Math.min(costMs, CHECKPOINT_INTERVAL_MS);
  }
}
