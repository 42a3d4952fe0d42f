/** What one call holds: bytes of the server's budget, and other resources that are released with them. */

import { assert } from "../../base/assert.ts";
import { BudgetShare, type MemoryBudget } from "./budget.ts";
import type { MemoryLimit } from "./pools.ts";
import type { Waiter, WaitQueue } from "./wait_queue.ts";

/** A resource with a single owner. `close` is idempotent. */
export interface Closable {
  close(): void;
}

/**
 * The purpose of reserved memory. The first four values are the ordered stages of a call, whose memory is called "in
 * transit" and can be waited for. A call may wait at one stage while it holds memory of an earlier one, but never of a
 * later one. LASTING and CALL memory is granted at once or refused.
 */
export const Use = {
  /** A request, from its first byte to its response. */
  REQUEST: 0,
  /** A result that the gRPC proxy may have to request from the cluster again, until it is sent. */
  REPEAT: 1,
  /** The result of a read or a write, until it is sent. */
  RESULT: 2,
  /** The copies made while a response is converted for HTTP. */
  CONVERSION: 3,
  /** Memory that is held until the client releases it, such as that of watchers. */
  LASTING: 4,
  /** The bookkeeping of an open call. */
  CALL: 5,
} as const;
export type Use = typeof Use[keyof typeof Use];

/**
 * Owns the memory and resources held for a call. Its creator must end it however the call ends, or pass it on with the
 * response, whose last reader ends it. Work that continues after the end, such as applying an entry whose client has
 * left, sees `isOver` and can hold nothing more.
 */
export class Reservation implements Waiter {
  /**
   * Set for work that cannot wait or be repeated. The reservation may then exceed its client's share of the memory
   * budget, as long as the budget as a whole has space.
   */
  isOwed = false;
  /** The total size that the last failed `tryHold` or `tryExpect` would have needed. */
  neededSize = 0;
  readonly #budget: MemoryBudget;
  readonly #use: Use;
  /**
   * The connection's share, through which memory is charged to the pool for `#use`. It is undefined for `Use.CALL`, and
   * if the budget is not a `BudgetShare`. Memory is then reserved with `#budget.tryReserve`.
   */
  readonly #share: BudgetShare | undefined;
  #held = 0;
  /** The bytes of `#held` that were granted as an overdraft, beyond all pools: see `WaitQueue`. */
  #overdraft = 0;
  /** The bytes of `#held` that were borrowed because the transit pool was full: see `BudgetShare.mayBorrow`. */
  #borrowed = 0;
  /** The bytes of `#held` that `expect` or `tryExpect` reserved in advance, and that `tryHold` has not claimed yet. */
  #spare = 0;
  #isOverdrawn = false;
  #isOver = false;
  #kept: Closable[] | undefined = undefined;
  #onGranted: (() => void) | undefined = undefined;

  constructor(budget: MemoryBudget, use: Use = Use.CALL) {
    this.#budget = budget;
    this.#use = use;
    this.#share = use !== Use.CALL && budget instanceof BudgetShare ? budget : undefined;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** The limit at which the reservation's client was last refused memory. */
  get refusedLimit(): MemoryLimit | undefined {
    return this.#budget.refusedLimit;
  }

  /** Takes `size` more bytes, or returns false if there is no space. A negative size releases bytes. */
  tryHold(size: number): boolean {
    if (!this.tryExpect(size)) return false;
    if (size < 0) this.give(-size);
    else this.#spare -= size;
    return true;
  }

  /**
   * Reserves memory in advance, so that `tryHold(size)` will succeed. Returns false if there is no space at present.
   */
  tryExpect(size: number): boolean {
    if (this.#isOver) return false;
    if (size <= this.#spare || this.#tryTake(size - this.#spare)) return true;
    this.neededSize = this.#held + size - this.#spare;
    return false;
  }

  /**
   * Like `tryExpect`, but returns a promise if it has to wait for space. The promise also resolves if the reservation
   * ends. If the size can never be granted, the reservation ends at once. Only one wait may be pending.
   */
  expect(size: number): Promise<void> | undefined {
    const share = this.#share;
    const more = size - this.#spare;
    if (this.#isOver || more <= 0) return;
    if (share === undefined || this.#isOverdrawn) return this.#tryTake(more) ? undefined : this.end();
    this.neededSize = this.#held + more;
    if (this.neededSize > this.sizeMax) {
      share.noteRefusal();
      return this.end();
    }
    assert(this.#use <= Use.CONVERSION, "only memory in transit is waited for");
    assert(this.#onGranted === undefined, "a reservation has one wait at a time");
    const queue = this.#queue;
    if ((!queue.has(share) || share.isSmall(this.neededSize)) && this.#tryTake(more)) return;
    if (queue.tryOverdraw(share)) return this.#overdraw();
    queue.add(share, this);
    return new Promise((resolve) => this.#onGranted = resolve);
  }

  /** The most that this reservation may hold. Only results need a limit: an existing message bounds the other uses. */
  get sizeMax(): number {
    const isResult = this.#use === Use.RESULT || this.#use === Use.REPEAT;
    return isResult ? this.#share?.resultSizeMax ?? Infinity : Infinity;
  }

  give(size: number): void {
    if (this.#isOver) return;
    this.#release(size);
    if (this.#held === 0) this.#endOverdraft();
  }

  /** Closes `resource` when the reservation ends, or immediately if it has already ended. */
  keep(resource: Closable): void {
    if (this.#isOver) resource.close();
    else (this.#kept ??= []).push(resource);
  }

  /** Releases everything; later calls do nothing. */
  end(): undefined {
    if (this.#isOver) return;
    this.#isOver = true;
    if (this.#onGranted !== undefined) this.#stopWaiting();
    if (this.#held > 0) this.#release(this.#held);
    this.#endOverdraft();
    if (this.#kept === undefined) return;
    for (const resource of this.#kept) resource.close();
    this.#kept = undefined;
  }

  /** This getter and the next two methods implement `Waiter`, and only `WaitQueue` uses them. */
  get isPartlyGranted(): boolean {
    return this.#held > 0;
  }

  tryGrant(): boolean {
    if (!this.#tryTake(this.neededSize - this.#held)) return false;
    this.#stopWaiting();
    return true;
  }

  grantOverdraft(): void {
    this.#overdraw();
    this.#stopWaiting();
  }

  get #connection(): BudgetShare {
    assert(this.#share !== undefined, "only a connection's reservation waits or overdraws");
    return this.#share;
  }

  get #queue(): WaitQueue {
    return this.#connection.queues[this.#use];
  }

  #tryTake(size: number): boolean {
    const share = this.#share;
    if (share === undefined) {
      if (!this.#budget.tryReserve(size)) return false;
    } else if (this.#use === Use.LASTING) {
      if (share.lastingLimit(size) !== undefined) return false;
      share.addLasting(size);
    } else if (this.#isOverdrawn) {
      if (this.#held + size > this.sizeMax) return false;
      assert(this.#queue.holder === share, "only the holder of the overdraft exceeds the budget");
      share.addOverdraft(size);
      this.#overdraft += size;
    } else if (share.hasTransitRoom(size, this.#held + size) || this.isOwed && share.canOverrun(size)) {
      share.addTransit(size);
    } else {
      if (this.#use !== Use.REQUEST || !share.mayBorrow(size, this.#held)) return false;
      share.addBorrowed(size);
      this.#borrowed += size;
    }
    this.#held += size;
    this.#spare += size;
    return true;
  }

  #release(size: number): void {
    const share = this.#share;
    assert(size <= this.#held, "a reservation releases only what it holds");
    this.#held -= size;
    if (share === undefined) return this.#budget.release(size);
    if (this.#use === Use.LASTING) return share.addLasting(-size);
    const repaid = Math.min(size, this.#overdraft);
    const returned = Math.min(size - repaid, this.#borrowed);
    this.#overdraft -= repaid;
    this.#borrowed -= returned;
    if (repaid > 0) share.addOverdraft(-repaid);
    if (returned > 0) share.addBorrowed(-returned);
    share.addTransit(repaid + returned - size);
  }

  #overdraw(): undefined {
    this.#isOverdrawn = true;
    const isGranted = this.#tryTake(this.neededSize - this.#held);
    assert(isGranted, "the holder of the overdraft is not refused");
  }

  #endOverdraft(): void {
    if (!this.#isOverdrawn) return;
    this.#isOverdrawn = false;
    this.#queue.endOverdraft(this.#connection);
  }

  #stopWaiting(): void {
    this.#queue.remove(this.#connection, this);
    this.#onGranted?.();
    this.#onGranted = undefined;
  }
}
