/** Time and timers. The real clock is in io/system. The simulation's clock advances only when it is told to. */

export interface Timer {
  cancel(): void;
}

export interface Clock {
  /** Monotonic milliseconds, with a fraction; the origin is arbitrary. */
  monotonicMs(): number;
  /** Wall-clock milliseconds since the Unix epoch. */
  wallMs(): number;
  /** Runs `callback` once, not before `delayMs`. */
  after(delayMs: number, callback: () => void): Timer;
  /**
   * Runs `callback` every `intervalMs`, up to 100 ms late to share a wake-up with other timers. Missed ticks are
   * coalesced.
   */
  every(intervalMs: number, callback: () => void): Timer;
  /** Runs `callback` in a later turn of the event loop, after pending input has been read. Not cancellable. */
  defer(callback: () => void): void;
}

/** Resolves after `delayMs`. Rejects with the signal's reason as soon as that is aborted. */
export function sleep(clock: Clock, delayMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const onAbort = (): void => {
      timer.cancel();
      reject(signal!.reason);
    };
    const timer = clock.after(delayMs, () => {
      signal?.removeEventListener("abort", onAbort);
      resolve();
    });
    signal?.addEventListener("abort", onAbort, { once: true });
  });
}

/** The outcome of `work`, or undefined if that takes longer than `timeoutMs`. The work itself continues. */
export function within<Result>(clock: Clock, timeoutMs: number, work: Promise<Result>): Promise<Result | undefined> {
  return new Promise((resolve, reject) => {
    const timer = clock.after(timeoutMs, () => resolve(undefined));
    work.then(resolve, reject).finally(() => timer.cancel());
  });
}
