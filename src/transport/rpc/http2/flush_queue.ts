/**
 * The connections that have produced output during the current event. They are flushed in a microtask, so that each
 * needs only one write however many responses the event has produced.
 */
export class FlushQueue {
  #waiting: (() => void)[] = [];
  readonly #run: () => void;

  constructor() {
    this.#run = () => {
      const waiting = this.#waiting;
      this.#waiting = [];
      for (let i = 0; i < waiting.length; i++) waiting[i]();
    };
  }

  add(flush: () => void): void {
    if (this.#waiting.push(flush) === 1) queueMicrotask(this.#run);
  }
}
