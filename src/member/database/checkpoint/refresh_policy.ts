/**
 * When to bring the database file up to date although no checkpoint is due. Operators copy `member/snap/db` without the WAL
 * and expect it to be as current as etcd's. And a restart applies only the entries that the file lacks, which is slow
 * before the code is compiled.
 */

/** A member is quiet when it has applied nothing for this long. */
const QUIET_MS = 1000;
/** How long a member that is never quiet lets the file lag. */
const LAG_MS = 10_000;
/** The pause after a write of the file. Within these limits it grows with the cost of a refresh. */
const PAUSE_MS_MIN = 2000;
const PAUSE_MS_MAX = 30_000;
/** The pause is this many times as long as the last refresh took. */
const PAUSE_FACTOR = 20;
/** Bytes per millisecond that refreshes may spend on the buckets that are written whole each time. */
const WHOLE_RATE = 64;
/** A refresh that is due to the WAL's growth writes this many times more new bytes than bytes that each one repeats. */
const GROWTH_FACTOR = 32;

/** What the file lacks, and the costs of a refresh that do not depend on it. */
export interface Lag {
  readonly appliedIndex: number;
  /** Bytes written to the WAL since it was opened. */
  readonly logSize: number;
  /** Bytes of the buckets that each refresh writes whole, and of the file's checksums. */
  readonly wholeSize: number;
  readonly checksumsSize: number;
}

/** All times are monotonic milliseconds. */
export class RefreshPolicy {
  readonly #growthMax: number;
  #writtenMs: number;
  #writtenLogSize = 0;
  #tookMs = 0;
  /** The applied index at the last call, and when it was first seen. */
  #seenIndex = 0;
  #seenMs = 0;
  /** When an entry that the file lacks was first seen. */
  #behindSinceMs: number | undefined;

  /** `growthMax`: bytes of WAL after which a refresh is due. */
  constructor(nowMs: number, growthMax: number) {
    this.#growthMax = growthMax;
    this.#writtenMs = nowMs;
  }

  /** Call it often while the file lacks entries. */
  isDue(nowMs: number, { appliedIndex, logSize, wholeSize, checksumsSize }: Lag): boolean {
    const growthMax = Math.max(this.#growthMax, GROWTH_FACTOR * (wholeSize + checksumsSize));
    if (logSize - this.#writtenLogSize >= growthMax) return true;
    if (appliedIndex !== this.#seenIndex) this.#seenMs = nowMs;
    this.#seenIndex = appliedIndex;
    this.#behindSinceMs ??= nowMs;
    const costMs = Math.max(PAUSE_FACTOR * this.#tookMs, wholeSize / WHOLE_RATE);
    if (nowMs - this.#writtenMs < Math.max(PAUSE_MS_MIN, Math.min(costMs, PAUSE_MS_MAX))) return false;
    return nowMs - this.#seenMs >= QUIET_MS || nowMs - this.#behindSinceMs >= LAG_MS;
  }

  /**
   * The file was written, for any reason, with the state at which the WAL had `logSize` bytes. `tookMs` is given for a refresh
   * that appended: the next one will cost as much.
   */
  onWritten(nowMs: number, logSize: number, tookMs: number = this.#tookMs): void {
    this.#writtenLogSize = logSize;
    this.#writtenMs = nowMs;
    this.#tookMs = tookMs;
    this.#behindSinceMs = undefined;
  }
}
