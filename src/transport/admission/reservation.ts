/** What one call holds: bytes of the server's budget, and whatever else has to be let go of with them. */

import type { MemoryBudget } from "./budget.ts";

/** Something that is closed once, by its only owner; closing it again changes nothing. */
export interface Closable {
  close(): void;
}

/**
 * The one owner of all that is held for a call. Who begins one ends it, whatever becomes of the call; until then it may be
 * handed on with the answer, whose last reader ends it. Work that goes on after the end (an entry of the log has to be
 * applied, whether its client is still there or not) finds `isOver` and holds nothing more.
 */
export class Reservation {
  readonly #budget: MemoryBudget;
  #held = 0;
  #isOver = false;
  #kept: Closable[] | undefined = undefined;

  constructor(budget: MemoryBudget) {
    this.#budget = budget;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** False, and nothing is held, where the server may not hold so much more. Less than nothing gives back. */
  tryHold(size: number): boolean {
    if (this.#isOver || !this.#budget.tryReserve(size)) return false;
    this.#held += size;
    return true;
  }

  give(size: number): void {
    if (this.#isOver) return;
    this.#held -= size;
    this.#budget.release(size);
  }

  /** Closes `resource` at the end, or at once where that has been. */
  keep(resource: Closable): void {
    if (this.#isOver) resource.close();
    else (this.#kept ??= []).push(resource);
  }

  /** Gives all back; later calls do nothing. */
  end(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#budget.release(this.#held);
    if (this.#kept === undefined) return;
    for (const resource of this.#kept) resource.close();
    this.#kept = undefined;
  }
}
