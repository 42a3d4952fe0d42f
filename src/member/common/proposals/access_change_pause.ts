/**
 * Keeps a series of changes to users and roles from starving other writes, and keeps the retries of those writes from
 * flooding the log.
 *
 * A write that was refused for its old auth revision succeeds only if its next attempt reaches the log before the next
 * change. A script that provisions users would win that race every time. All members apply the same refused entries, so
 * they all pause their changes at about the same time, without a message between them.
 */
import { type Proposal, raisesAuthRevision } from "./proposal.ts";

/**
 * The pause of changes to users and roles begins this many heartbeat intervals after an entry was refused. A short
 * series of changes has ended by then, and is not delayed.
 */
const DELAY_TICKS = 5;
/**
 * The pause lasts two round trips: one for the attempt in flight to fail, and one for the next attempt to reach the
 * leader. A heartbeat interval covers a round trip.
 */
const PAUSE_TICKS = 2;
/** A write that was refused more often than this waits BACKOFF_TICKS heartbeat intervals before each new attempt. */
export const PROMPT_REPEATS_MAX = 2;
const BACKOFF_TICKS = 1 / 4;

export class AccessChangePause {
  readonly #tickMs: number;
  #startMs = -Infinity;
  #endMs = -Infinity;
  #refusedMs = -Infinity;
  #backoffEndMs = -Infinity;

  constructor(tickMs: number) {
    this.#tickMs = tickMs;
  }

  /**
   * Records that an entry was refused for its old auth revision, and schedules a pause of changes to users and roles
   * unless one is already scheduled or running. `isOwn` means that the entry's caller is on this member, which also
   * starts the backoff for retries.
   */
  onRefused(nowMs: number, isOwn: boolean): void {
    if (isOwn) this.#backoffEndMs = nowMs + BACKOFF_TICKS * this.#tickMs;
    this.#refusedMs = nowMs;
    if (nowMs < this.#endMs) return;
    this.#startMs = nowMs + DELAY_TICKS * this.#tickMs;
    this.#endMs = this.#startMs + PAUSE_TICKS * this.#tickMs;
  }

  /** Whether the proposal has to stay in the queue for now. */
  holds({ operation, refusalCount }: Proposal, nowMs: number): boolean {
    if (refusalCount > PROMPT_REPEATS_MAX) return nowMs < this.#backoffEndMs;
    // Skip the pause if no write was refused shortly before its start, since the series of changes has then ended.
    const isNeeded = this.#refusedMs >= this.#startMs - PAUSE_TICKS * this.#tickMs;
    return isNeeded && nowMs >= this.#startMs && nowMs < this.#endMs && raisesAuthRevision(operation);
  }
}
