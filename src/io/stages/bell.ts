import type { Waker } from "../threads.ts";

/** The wake-up counters of one of two threads. They can be sent to another thread. */
export interface BellEnd {
  readonly own: Int32Array;
  readonly other: Int32Array;
}

/** A counter has a cache line of its own. Its second integer is the last count that its thread has answered. */
const COUNTER_SIZE = 64;
const ANSWERED = 1;

export function bellEnds(): [BellEnd, BellEnd] {
  const [own, other] = [0, 1].map(() => new Int32Array(new SharedArrayBuffer(COUNTER_SIZE)));
  return [{ own, other }, { own: other, other: own }];
}

/**
 * Lets two threads tell each other that their shared memory has changed. A wake-up costs as much as several entries, so
 * all streams between the two share one bell, which rings once for a batch of changes.
 */
export class Bell {
  /** All listeners are called at each ring. */
  readonly listeners = new Set<() => void>();
  readonly #end: BellEnd;
  readonly #waker: Waker;
  #isRingDue = false;
  #isClosed = false;

  constructor(end: BellEnd, waker: Waker) {
    this.#end = end;
    this.#waker = waker;
    waker.wait(end.own, 0, this.#onWake);
  }

  /** A number that changes whenever the other thread has called its listeners for new rings. */
  get answeredCount(): number {
    return Atomics.load(this.#end.other, ANSWERED);
  }

  /** Has the other thread's listeners called, after this thread's current batch of work. */
  ringOther(): void {
    if (this.#isRingDue) return;
    this.#isRingDue = true;
    queueMicrotask(this.#ringOther);
  }

  /** Has this thread's listeners called, in a later iteration of the event loop. */
  ringOwn(): void {
    this.#ring(this.#end.own);
  }

  /** Ends the pending wait, which would keep the listeners in memory. */
  close(): void {
    this.#isClosed = true;
    this.ringOwn();
  }

  readonly #ringOther = (): void => {
    this.#isRingDue = false;
    this.#ring(this.#end.other);
  };

  #ring(counter: Int32Array): void {
    Atomics.add(counter, 0, 1);
    this.#waker.wake(counter);
  }

  readonly #onWake = (): void => {
    if (this.#isClosed) return;
    const { own } = this.#end;
    // The counter is read before the listeners run. A later change increments it, so the wait cannot miss that change.
    const heard = Atomics.load(own, 0);
    for (const listener of this.listeners) listener();
    Atomics.store(own, ANSWERED, heard);
    this.#waker.wait(own, heard, this.#onWake);
  };
}
