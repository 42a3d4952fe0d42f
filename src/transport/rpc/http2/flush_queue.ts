/**
 * Connections with output of the present event. They are flushed in a microtask, after all that the event settles, so that
 * each has one write however many responses there are.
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
