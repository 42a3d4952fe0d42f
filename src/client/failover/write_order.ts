/**
 * How long a reserved turn keeps later writes waiting. It must end before any I/O, since the program's code may itself await
 * a later write. A timer would never fire under a test's fake ones.
 */
const RESERVED_MICROTASKS_MAX = 1000;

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

  /** Takes a turn for a write that the program's async code still builds. Undefined: that code has failed, or waits for I/O. */
  async reserve(building: Promise<unknown>): Promise<Turn | undefined> {
    const turn = this.enter();
    let isBuilt = false;
    building.then(() => isBuilt = true, () => {});
    for (let count = 0; count < RESERVED_MICROTASKS_MAX && !isBuilt; count++) await undefined;
    return isBuilt ? turn : void turn.pass();
  }
}
