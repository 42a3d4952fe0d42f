import type { WritePace } from "../../../storage/database.ts";
import { type MemberOptions, ProgressLog, type Replica } from "../../core/mod.ts";
import { Throttle, THROTTLE_SHARE_MIN } from "./throttle.ts";

/** A rewrite runs this long between two checkpoints, or as long as the last one took. A short one is not interrupted. */
export const REWRITE_STRETCH_MS = 250;
/** The last of this many rounds of catching up is not interrupted, so that a rewrite ends under any load. */
const CATCH_UP_ROUNDS_MAX = 4;
/** A rewrite holds back compactions. It gets the second figure as its share once one has waited for the first. */
const COMPACTION_WAIT_MS = 60_000;
const URGENT_SHARE = 0.5;
/**
 * A rewrite is not throttled until it has copied this many times the bytes that were put meanwhile. So each round of
 * catching up is at most half as long as the one before. At its least share alone, it fell behind 64 writers.
 */
const LEAD_MIN = 2;

export interface RewriteLinks {
  /** Whether the old file can take checkpoints. */
  canAppend(): boolean;
  /** Whether a client waits for a compaction. */
  isAwaited(): boolean;
  /** Undefined if none is due. */
  checkpointIfDue(nowMs: number): Promise<void> | undefined;
}

/**
 * What happens between the steps of a rewrite: checkpoints in the old file, pauses for requests, and progress in the log.
 * A rewrite that checkpoints cannot interrupt is not throttled, because memory and the WAL grow until it ends.
 */
export class RewritePace implements WritePace {
  readonly #options: MemberOptions;
  readonly #replica: Replica;
  readonly #base: WritePace;
  readonly #links: RewriteLinks;
  readonly #throttle: Throttle;
  #progress: ProgressLog;
  #interruptAtMs: number;
  #compactionSinceMs: number | undefined;
  #roundCount = 0;
  /** At the last turn, nothing depended on the rewrite's speed. */
  #hasTime = false;
  /** Bytes copied in this round, and bytes that had been put when it began. */
  #copiedSize = 0;
  #putSize: number;

  constructor(options: MemberOptions, replica: Replica, base: WritePace, links: RewriteLinks) {
    this.#options = options;
    this.#replica = replica;
    this.#base = base;
    this.#links = links;
    this.#throttle = new Throttle(options.clock, replica);
    this.#progress = new ProgressLog(options, "still rewriting the database");
    this.#interruptAtMs = options.clock.monotonicMs() + REWRITE_STRETCH_MS;
    this.#putSize = replica.keyspace.store.operations.putSize;
  }

  /** The new file is about to get what the old one has received since the last round. */
  onCatchUp(): void {
    const { clock } = this.#options;
    this.#progress = new ProgressLog(this.#options, "still rewriting the database", { "catch-up": ++this.#roundCount });
    this.#interruptAtMs = clock.monotonicMs() + REWRITE_STRETCH_MS;
    this.#copiedSize = 0;
    this.#putSize = this.#replica.keyspace.store.operations.putSize;
  }

  async turn(): Promise<void> {
    const { clock } = this.#options;
    this.#hasTime = false;
    if (this.#roundCount >= CATCH_UP_ROUNDS_MAX || !this.#links.canAppend()) return await this.#base.turn();
    const startMs = clock.monotonicMs();
    const checkpoint = startMs < this.#interruptAtMs ? undefined : this.#links.checkpointIfDue(startMs);
    if (checkpoint !== undefined) {
      await checkpoint;
      const nowMs = clock.monotonicMs();
      this.#interruptAtMs = nowMs + Math.max(REWRITE_STRETCH_MS, nowMs - startMs);
    }
    const shareMin = this.#shareMin(startMs);
    this.#hasTime = shareMin === THROTTLE_SHARE_MIN;
    await (this.#throttle.pause(shareMin) ?? this.#base.turn());
  }

  isGentle(): boolean {
    return this.#hasTime && this.#replica.keyspace.store.operations.putSize > this.#putSize;
  }

  check(): void {
    this.#base.check();
  }

  measure<Result>(work: () => Result): Result {
    return this.#throttle.measure(work);
  }

  onProgress(size: number, totalSize: number): void {
    this.#copiedSize = size;
    this.#progress.update(size, totalSize);
  }

  #shareMin(nowMs: number): number {
    const { store } = this.#replica.keyspace;
    this.#compactionSinceMs = store.isCompacting ? this.#compactionSinceMs ?? nowMs : undefined;
    if (this.#copiedSize < LEAD_MIN * (store.operations.putSize - this.#putSize)) return 1;
    const waitedMs = nowMs - (this.#compactionSinceMs ?? nowMs);
    const isUrgent = this.#roundCount > 1 || waitedMs >= COMPACTION_WAIT_MS || this.#links.isAwaited();
    return isUrgent ? URGENT_SHARE : THROTTLE_SHARE_MIN;
  }
}
