/**
 * Notices a front thread that has stopped running. Its connections are then ended, so that their clients connect again
 * and reach another thread.
 *
 * The supervisor reports the stall, and clears it when the thread runs again. As with a stalled core thread, the
 * liveness probe decides on a restart. A cause that all members share, such as TLS files on a volume that hangs, must
 * not end them all.
 */
import { type Condition, condition } from "../../base/conditions/condition.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import type { Logger } from "../../io/log.ts";

const CHECK_INTERVAL_MS = 1000;
/**
 * A thread counts as stalled after this many consecutive checks without progress. Checks are counted instead of time,
 * so a pause of the whole process or of the core thread is one check, however long it lasts.
 */
const STALL_CHECK_COUNT = 10;
/** A thread gets no new connections after this many consecutive checks without progress. */
const SILENT_CHECK_COUNT = 3;

export interface Supervised {
  /** A heartbeat value, which changes about once a second or more often unless the thread is stalled. */
  readonly progress: number;
  /** Ends the thread's connections without its help. */
  interruptConnections(): void;
}

interface State {
  readonly number: number;
  progress: number;
  missedCount: number;
}

export class FrontSupervisor {
  /** Called after each check, with whether a thread is stalled. */
  onCheck: ((isStalled: boolean) => void) | undefined;
  readonly #log: Logger;
  readonly #clock: Clock;
  readonly #states = new Map<Supervised, State>();
  #timer: Timer | undefined = undefined;

  constructor(clock: Clock, log: Logger) {
    this.#clock = clock;
    this.#log = log;
  }

  add(front: Supervised, number: number): void {
    this.#states.set(front, { number, progress: front.progress, missedCount: 0 });
    this.#timer ??= this.#clock.every(CHECK_INTERVAL_MS, () => {
      for (const [front, state] of this.#states) this.#check(front, state);
      this.onCheck?.(this.stall !== undefined);
    });
  }

  delete(front: Supervised): void {
    this.#states.delete(front);
  }

  isSilent(front: Supervised): boolean {
    return this.#states.get(front)!.missedCount >= SILENT_CHECK_COUNT;
  }

  /** The FRONT_THREAD_STALLED condition, or undefined if no front thread is stalled. */
  get stall(): Condition | undefined {
    const counts = Array.from(this.#states.values(), ({ missedCount }) => missedCount).filter((count) =>
      count >= STALL_CHECK_COUNT
    );
    if (counts.length === 0) return undefined;
    const stalledMs = Math.min(...counts) * CHECK_INTERVAL_MS;
    return condition("FRONT_THREAD_STALLED", { threadCount: counts.length, stalledMs });
  }

  #check(supervised: Supervised, state: State): void {
    const { progress } = supervised;
    const front = state.number;
    if (progress !== state.progress) {
      if (state.missedCount >= STALL_CHECK_COUNT) this.#log.info("a stalled front thread runs again", { front });
      state.progress = progress;
      state.missedCount = 0;
    } else if (++state.missedCount === STALL_CHECK_COUNT) {
      this.#log.error("a front thread has stalled; ending its connections, and failing health checks", { front });
      supervised.interruptConnections();
    }
  }
}
