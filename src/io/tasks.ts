import { type Clock, sleep, type Timer } from "./clock.ts";

/**
 * Background work that ends together, such as a member's. A class that takes its timers from a group needs no stop flag
 * and no `stop` method: when the group stops, its timers are canceled and its sleeps reject, and later ones never
 * start.
 */
export class TaskGroup implements Clock {
  readonly #clock: Clock;
  readonly #controller = new AbortController();
  readonly #timers = new Set<Timer>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  get isStopped(): boolean {
    return this.signal.aborted;
  }

  /** Stops the group and cancels its timers. Its sleeps reject with `reason`, and `throwIfStopped` throws it. */
  stop(reason: Error = new Error("stopped")): void {
    this.#controller.abort(reason);
    for (const timer of this.#timers) timer.cancel();
    this.#timers.clear();
  }

  throwIfStopped(): void {
    this.signal.throwIfAborted();
  }

  /** Runs `callback` when the group stops, at once if it has. Callbacks run in the order in which they were added. */
  onStop(callback: () => void): void {
    if (this.isStopped) callback();
    else this.signal.addEventListener("abort", callback, { once: true });
  }

  /** Starts a task, unless the group has stopped. An error before the stop is a fault, and is left unhandled. */
  run(task: () => Promise<unknown>): void {
    if (this.isStopped) return;
    task().catch((error) => {
      if (!this.isStopped) throw error;
    });
  }

  sleep(delayMs: number): Promise<void> {
    return sleep(this.#clock, delayMs, this.signal);
  }

  after(delayMs: number, callback: () => void): Timer {
    const timer = this.#clock.after(delayMs, () => {
      this.#timers.delete(timer);
      callback();
    });
    return this.#adopt(timer);
  }

  every(intervalMs: number, callback: () => void): Timer {
    return this.#adopt(this.#clock.every(intervalMs, callback));
  }

  /**
   * Runs `task` at an interval, as `run` does, but skips a run while the last one has not ended. On a stalled disk,
   * each run would otherwise block another thread of the runtime's pool.
   */
  repeat(intervalMs: number, task: () => Promise<unknown>): void {
    let isRunning = false;
    this.every(intervalMs, () => {
      if (isRunning) return;
      isRunning = true;
      this.run(() => task().finally(() => isRunning = false));
    });
  }

  defer(callback: () => void): void {
    this.#clock.defer(() => this.isStopped || callback());
  }

  monotonicMs(): number {
    return this.#clock.monotonicMs();
  }

  wallMs(): number {
    return this.#clock.wallMs();
  }

  #adopt(timer: Timer): Timer {
    if (this.isStopped) timer.cancel();
    else this.#timers.add(timer);
    return {
      cancel: () => {
        this.#timers.delete(timer);
        timer.cancel();
      },
    };
  }
}
