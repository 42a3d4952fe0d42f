/** Gets the result, whatever it consists of. */
type AnySettle = (...result: never[]) => void;

interface Asker<Settle> {
  readonly settle: Settle;
  readonly isGone: () => boolean;
}

/** Begins the work. It may give up once `isCancelled`, but has to call `done` in any case. */
export type Begin<Settle> = (done: Settle, isCancelled: () => boolean) => void;

/**
 * Work in proportion to all that is stored, which any client may ask for: done one after the other, and once for all who ask
 * for the same before it begins. A client may ask thousands of times in a second. All at once they would each hold a buffer
 * and a pin, none would ever end, and they would continue long after their client has left.
 */
export class SharedWork<Settle extends AnySettle> {
  readonly #waiting = new Map<number, { begin: Begin<Settle>; askers: Asker<Settle>[] }>();
  #isBusy = false;

  /** Callers with the same `key` share one result. `settle` is not called once `isGone` returns true. */
  ask(key: number, begin: Begin<Settle>, settle: Settle, isGone: () => boolean): void {
    const found = this.#waiting.get(key);
    if (found === undefined) this.#waiting.set(key, { begin, askers: [{ settle, isGone }] });
    else found.askers.push({ settle, isGone });
    this.#run();
  }

  #run(): void {
    if (this.#isBusy) return;
    // Some of it ends at once, thus a loop and no recursion.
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
