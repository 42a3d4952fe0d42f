/**
 * Notices a front thread that has stopped running. The system still gives it a share of the new connections, which then
 * hang.
 *
 * The supervisor only reports a stall, and clears it when the thread runs again. As with a stalled core thread, the
 * liveness probe decides on a restart. A cause that all members share, such as TLS files on a volume that hangs, must
 * not end them all.
 */
import { type Condition, condition } from "../../base/conditions/condition.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/log.ts";

const CHECK_INTERVAL_MS = 1000;
/**
 * A thread counts as stalled after this many consecutive checks without progress. Checks are counted instead of time,
 * so a pause of the whole process or of the core thread is one check, however long it lasts.
 */
const STALL_CHECK_COUNT = 10;

export interface Supervised {
  /** A heartbeat value, which changes about once a second or more often unless the thread is stalled. */
  readonly progress: number;
}

export class FrontSupervisor {
  /** Called after each check, with whether a thread is stalled. */
  onCheck: ((isStalled: boolean) => void) | undefined;
  readonly #log: Logger;
  readonly #states: { progress: number; missedCount: number }[];

  constructor(fronts: readonly Supervised[], clock: Clock, log: Logger) {
    this.#log = log;
    this.#states = fronts.map(({ progress }) => ({ progress, missedCount: 0 }));
    clock.every(CHECK_INTERVAL_MS, () => {
      fronts.forEach(({ progress }, number) => this.#check(number, progress));
      this.onCheck?.(this.stall !== undefined);
    });
  }

  /** The FRONT_THREAD_STALLED condition, or undefined if no front thread is stalled. */
  get stall(): Condition | undefined {
    const counts = this.#states.map(({ missedCount }) => missedCount).filter((count) => count >= STALL_CHECK_COUNT);
    if (counts.length === 0) return undefined;
    const stalledMs = Math.min(...counts) * CHECK_INTERVAL_MS;
    return condition("FRONT_THREAD_STALLED", { threadCount: counts.length, stalledMs });
  }

  #check(front: number, progress: number): void {
    const state = this.#states[front];
    if (progress !== state.progress) {
      if (state.missedCount >= STALL_CHECK_COUNT) this.#log.info("a stalled front thread runs again", { front });
      state.progress = progress;
      state.missedCount = 0;
    } else if (++state.missedCount === STALL_CHECK_COUNT) {
      this.#log.error("a front thread has stalled; health checks fail until it runs again", { front });
    }
  }
}
