/**
 * Keeps a stream of changes to users and roles from starving other writes.
 *
 * A write that was refused for its old auth revision succeeds only if its next attempt reaches the log before the next change. A
 * script that provisions users would win that race every time. All members apply the same refused entries, so they all pause
 * their changes at about the same time, without a message between them.
 */

/** Heartbeat intervals from a refused entry to the pause. A short series of changes ends before it, and is not delayed. */
const DELAY_TICKS = 5;
/** An attempt that is in flight has to fail, and the next one has to reach the leader. A heartbeat interval covers a round trip. */
const PAUSE_TICKS = 2;

export class AccessChangePause {
  readonly #tickMs: number;
  #startMs = -Infinity;
  #endMs = -Infinity;

  constructor(tickMs: number) {
    this.#tickMs = tickMs;
  }

  /** An entry of any member was refused for its old auth revision. */
  onRefused(nowMs: number): void {
    if (nowMs < this.#endMs) return;
    this.#startMs = nowMs + DELAY_TICKS * this.#tickMs;
    this.#endMs = this.#startMs + PAUSE_TICKS * this.#tickMs;
  }

  isOn(nowMs: number): boolean {
    return nowMs >= this.#startMs && nowMs < this.#endMs;
  }
}
