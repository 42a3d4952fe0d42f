/** Maximum requests that may wait for this member to apply committed entries. Further ones fail as timed out. */
export const APPLIED_WAITS_MAX = 4096;

interface Wait {
  readonly index: number;
  readonly sinceMs: number;
  readonly settle: (isApplied: boolean) => void;
}

/** Tracks callers that wait, with a timeout, until a given log index has been applied. */
export class AppliedWaits {
  #waits: Wait[] = [];

  /** Calls `settle` with true once `index` is applied, which may be at once, or with false on a timeout. */
  add(index: number, appliedIndex: number, nowMs: number, settle: (isApplied: boolean) => void): void {
    if (index <= appliedIndex) settle(true);
    else if (this.#waits.length >= APPLIED_WAITS_MAX) settle(false);
    else this.#waits.push({ index, sinceMs: nowMs, settle });
  }

  release(appliedIndex: number): void {
    this.#settle(true, ({ index }) => index <= appliedIndex);
  }

  expire(nowMs: number, timeoutMs: number): void {
    this.#settle(false, ({ sinceMs }) => nowMs - sinceMs >= timeoutMs);
  }

  stop(): void {
    this.#settle(false, () => true);
  }

  #settle(isApplied: boolean, isDue: (wait: Wait) => boolean): void {
    if (this.#waits.length === 0) return;
    const waits = this.#waits;
    this.#waits = waits.filter((wait) => !isDue(wait));
    for (const wait of waits) if (isDue(wait)) wait.settle(isApplied);
  }
}
