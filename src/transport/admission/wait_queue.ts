import { assert } from "../../base/assert.ts";
import { Amount, type STAGES, type Tally } from "../../base/tally.ts";

/**
 * A pass over the queue ends after this many consecutive connections whose first waiter cannot be granted memory. The
 * next pass starts after them.
 */
const MISSES_MAX = 32;

/** A reservation that waits for memory. */
export interface Waiter {
  /** True if the waiter already holds some memory, as a request body of unknown length does. */
  readonly isPartlyGranted: boolean;
  /** Reserves the awaited memory if it fits within the client's limits. Returns whether it did. */
  tryGrant(): boolean;
  /** Takes the memory regardless of limits, as the queue's overdraft. */
  grantOverdraft(): void;
  /** Gives up the wait. */
  end(): void;
}

/**
 * The reservations of one thread that wait for memory at the same stage of their calls, such as the request or the
 * result (see `Use`). Each connection's are served in order, and connections take turns.
 *
 * Waiting calls may each hold a part of the budget, and one call may need more than its client's whole share. To avoid
 * deadlock, one reservation at a time has the overdraft: it gets whatever it asks for, outside the pools. Its call
 * depends only on its client and on later stages, which have their own overdrafts. So the call finishes, and the
 * overdraft passes to the next waiter.
 */
export class WaitQueue {
  /** The number of waiters on all threads. */
  readonly count: Amount;
  /** The connection whose reservation is currently allowed to exceed the budget (the overdraft). */
  #holder: object | undefined = undefined;
  readonly #waiters = new Map<object, Set<Waiter>>();
  /** How often the overdraft was taken on all threads. It may wrap around, since only its changes matter. */
  readonly #overdraftCount: Amount;
  #isPassDue = false;
  #seenOverdraftCount = 0;
  #movedMs = Infinity;

  constructor(stage: typeof STAGES[number], tally: Tally) {
    this.count = new Amount(tally, `waiters${stage}`, 1);
    this.#overdraftCount = new Amount(tally, `overdrawn${stage}`, 1);
  }

  get holder(): object | undefined {
    return this.#holder;
  }

  /** The connections that have waiters. */
  get connections(): object[] {
    return [...this.#waiters.keys()];
  }

  has(connection: object): boolean {
    return this.#waiters.size > 0 && this.#waiters.has(connection);
  }

  /** Takes the overdraft until `endOverdraft`, unless it is in use or another reservation is waiting. */
  tryOverdraw(connection: object): boolean {
    if (this.#holder !== undefined || this.#waiters.size > 0) return false;
    this.#overdraw(connection);
    return true;
  }

  endOverdraft(connection: object): void {
    assert(this.#holder === connection, "only its holder ends an overdraft");
    this.#holder = undefined;
    this.review();
  }

  add(connection: object, waiter: Waiter): void {
    assert(this.#holder !== undefined || this.#isPassDue, "a call waits only behind an overdraft");
    const waiters = this.#waiters.get(connection);
    if (waiters === undefined) this.#waiters.set(connection, new Set([waiter]));
    else waiters.add(waiter);
    this.count.add(1);
  }

  remove(connection: object, waiter: Waiter): void {
    const waiters = this.#waiters.get(connection);
    assert(waiters !== undefined, "only a waiter is removed");
    waiters.delete(waiter);
    if (waiters.size === 0) this.#waiters.delete(connection);
    this.count.add(-1);
  }

  /**
   * Ends a connection's waiters. Of those that already hold some memory, every second one is spared, so that it can
   * continue with the memory that the others release.
   */
  endWaitersOf(connection: object): void {
    let partlyGrantedCount = 0;
    for (const waiter of this.#waiters.get(connection) ?? []) {
      if (!waiter.isPartlyGranted || partlyGrantedCount++ % 2 === 0) waiter.end();
    }
  }

  /** Schedules a pass over the waiters, after memory was released. */
  review(): void {
    if (this.#isPassDue || this.#waiters.size === 0) return;
    this.#isPassDue = true;
    queueMicrotask(this.#pass);
  }

  /**
   * Returns for how long calls on any thread have waited for memory without progress. Progress means that the overdraft
   * (the right to exceed the budget) passes to another reservation. Call it regularly.
   */
  pollStuckMs(nowMs: number): number {
    const overdraftCount = this.#overdraftCount.used;
    if (this.count.used === 0) this.#movedMs = Infinity;
    else if (overdraftCount !== this.#seenOverdraftCount || this.#movedMs === Infinity) this.#movedMs = nowMs;
    this.#seenOverdraftCount = overdraftCount;
    return Math.max(0, nowMs - this.#movedMs);
  }

  #overdraw(connection: object): void {
    assert(this.#holder === undefined, "a stage has one overdraft");
    this.#holder = connection;
    this.#overdraftCount.add(1);
  }

  /**
   * Grants memory round robin. Each visited connection moves to the end of the map, where the loop reaches it again.
   */
  readonly #pass = (): void => {
    this.#isPassDue = false;
    let missCount = 0;
    for (const [connection, waiters] of this.#waiters) {
      if (missCount >= Math.min(MISSES_MAX, this.#waiters.size)) return;
      this.#waiters.delete(connection);
      this.#waiters.set(connection, waiters);
      const [first] = waiters;
      if (first.tryGrant()) missCount = 0;
      else if (this.#holder !== undefined) missCount++;
      else {
        this.#overdraw(connection);
        first.grantOverdraft();
        // The connection's other requests may now borrow memory (see `BudgetShare.mayBorrow`). Try them here, since the
        // pass may end before it returns to them.
        for (const waiter of waiters) if (!waiter.tryGrant()) break;
      }
    }
  };
}
