/** A callback that receives a result of any type. */
type AnySettle = (...result: never[]) => void;

interface Asker<Settle> {
  readonly settle: Settle;
  readonly isGone: () => boolean;
}

/** Starts a shared job. The job may stop early once `isCancelled` returns true, but must always call `done`. */
export type Begin<Settle> = (done: Settle, isCancelled: () => boolean) => void;

/**
 * Runs work that any client may request and whose cost grows with all stored data. One job runs at a time, and callers
 * that request the same job before it begins share it. A client may send thousands of requests per second. Run
 * concurrently, each would hold a buffer and block compaction, none would finish, and they would long outlive their
 * client.
 */
export class SharedWork<Settle extends AnySettle> {
  readonly #waiting = new Map<number, { begin: Begin<Settle>; askers: Asker<Settle>[] }>();
  #isBusy = false;

  /**
   * Queues the job that `begin` starts, or joins a queued job with the same `key`. Passes the job's result to `settle`,
   * unless `isGone` returns true by then.
   */
  ask(key: number, begin: Begin<Settle>, settle: Settle, isGone: () => boolean): void {
    const found = this.#waiting.get(key);
    if (found === undefined) this.#waiting.set(key, { begin, askers: [{ settle, isGone }] });
    else found.askers.push({ settle, isGone });
    this.#run();
  }

  #run(): void {
    if (this.#isBusy) return;
    // Work may finish synchronously, so this loops instead of recursing.
    for (const [key, { begin, askers }] of this.#waiting) {
      this.#waiting.delete(key);
      const isCancelled = () => askers.every(({ isGone }) => isGone());
      if (isCancelled()) continue;
      this.#isBusy = true;
      let hasReturned = false;
      const done = (...result: Parameters<Settle>) => {
        this.#isBusy = false;
        for (const { settle, isGone } of askers) if (!isGone()) settle(...result);
        if (hasReturned) this.#run();
      };
      begin(done as Settle, isCancelled);
      hasReturned = true;
      if (this.#isBusy) return;
    }
  }
}
