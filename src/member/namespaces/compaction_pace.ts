/**
 * The upper limit of `historyMs`. Kubernetes keeps up to ten minutes of history: every five minutes, it compacts up to
 * the time of its previous compaction.
 */
const HISTORY_MS_MAX = 600_000;

/** How much history tenants must expect to hold, judging by the compactions that this member has seen. */
export class CompactionPace {
  #revision: number | undefined = undefined;
  #seenMs = -Infinity;
  #intervalMs = Infinity;

  observe(compactRevision: number, nowMs: number): void {
    if (compactRevision === (this.#revision ??= compactRevision)) return;
    this.#revision = compactRevision;
    this.#intervalMs = nowMs - this.#seenMs;
    this.#seenMs = nowMs;
  }

  /** Returns the expected age of the oldest history: two compaction intervals, in milliseconds. */
  historyMs(nowMs: number): number {
    return Math.min(HISTORY_MS_MAX, 2 * Math.max(this.#intervalMs, nowMs - this.#seenMs));
  }
}
