/** A limit on the connections of several listeners together, from any client: each takes a file descriptor. */

import type { ConnectionCounter } from "./listener.ts";

export class ConnectionLimit implements ConnectionCounter {
  readonly max: number;
  readonly #onRefused: () => void;
  #count = 0;

  /** `onRefused` is called for each connection that exceeds `max`. */
  constructor(max: number, onRefused: () => void = () => {}) {
    this.max = max;
    this.#onRefused = onRefused;
  }

  tryConnect(): boolean {
    if (this.#count < this.max) {
      this.#count++;
      return true;
    }
    this.#onRefused();
    return false;
  }

  disconnect(): void {
    this.#count--;
  }
}
