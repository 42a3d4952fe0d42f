export interface Turn {
  /** Resolves once all earlier writes have been sent. Undefined: they have. */
  wait(): Promise<void> | undefined;
  /** The write is sent or given up, so later ones may follow. */
  pass(): void;
  /** The write is to be sent again, before all later ones that still wait. */
  reclaim(): void;
}

/** Keeps the writes of a client in the order of their calls. None waits for the response to another. */
export class WriteOrder {
  /** Sorted by `number`. */
  readonly #unsent: { readonly number: number; wake?(): void }[] = [];
  #count = 0;

  enter(): Turn {
    const unsent = this.#unsent, own: typeof unsent[0] = { number: this.#count++ };
    unsent.push(own);
    return {
      wait: () => unsent[0] === own ? undefined : new Promise((resolve) => own.wake = resolve),
      pass() {
        if (unsent[0] === own) unsent.shift();
        else if (unsent[0]?.number < own.number && unsent.includes(own)) unsent.splice(unsent.indexOf(own), 1);
        unsent[0]?.wake?.();
      },
      reclaim: () => void unsent.splice(unsent.findLastIndex(({ number }) => number < own.number) + 1, 0, own),
    };
  }
}
