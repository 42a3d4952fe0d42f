/**
 * The number of microtasks for which a reserved turn (a slot in the client's write queue) keeps later writes waiting.
 * The reservation must end before any I/O, since the program's code may itself await a later write. A timeout would
 * never fire in a test with fake timers.
 */
const RESERVED_MICROTASKS_MAX = 1000;

export interface Turn {
  /** Resolves once all earlier writes have been sent. Returns undefined if that is already so. */
  wait(): Promise<void> | undefined;
  /** Lets later writes follow, because this write has been sent or given up. */
  pass(): void;
  /** Queues the write again after `pass`, ahead of all later writes that still wait. */
  reclaim(): void;
}

/**
 * A turn in the circular list of unsent writes, which is sorted by `#number`. Outside the list, a turn links to itself.
 * On Node.js, draining a long array from its front would take quadratic time.
 */
class LinkedTurn implements Turn {
  readonly #head: LinkedTurn;
  readonly #number: number;
  #previous: LinkedTurn = this;
  #next: LinkedTurn = this;
  #wake: (() => void) | undefined;

  /** Without `head`, this turn is the head of a new list, and stands for no write. */
  constructor(number: number, head?: LinkedTurn) {
    this.#number = number;
    this.#head = head ?? this;
    this.reclaim();
  }

  wait(): Promise<void> | undefined {
    return this.#previous === this.#head ? undefined : new Promise((resolve) => this.#wake = resolve);
  }

  pass(): void {
    this.#previous.#link(this.#next);
    this.#link(this);
    this.#head.#next.#wake?.();
  }

  reclaim(): void {
    let previous = this.#head.#previous;
    while (previous.#number > this.#number) previous = previous.#previous;
    this.#link(previous.#next);
    previous.#link(this);
  }

  #link(next: LinkedTurn): void {
    this.#next = next;
    next.#previous = this;
  }
}

/** Sends the writes of a client in the order of their calls. No write waits for the response to another. */
export class WriteOrder {
  readonly #head = new LinkedTurn(0);
  #count = 0;

  enter(): Turn {
    return new LinkedTurn(++this.#count, this.#head);
  }

  /**
   * Takes a turn for a write that the program is still building. Resolves to undefined if that fails or waits for I/O.
   */
  async reserve(building: Promise<unknown>): Promise<Turn | undefined> {
    const turn = this.enter();
    let isBuilt = false;
    building.then(() => isBuilt = true, () => {});
    for (let count = 0; count < RESERVED_MICROTASKS_MAX && !isBuilt; count++) await undefined;
    return isBuilt ? turn : void turn.pass();
  }
}
