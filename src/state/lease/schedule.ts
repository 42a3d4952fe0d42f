/**
 * The primary's deadlines: when leases expire, and when their remaining time is to be checkpointed. It exists only
 * while the member is the primary; demotion throws it away.
 */

import { assert } from "../../base/assert.ts";
import { NO_SLOT, SlotHeap } from "../../base/slot_heap.ts";
import type { Lease } from "./lease.ts";
import type { LeaseTable } from "./table.ts";

/** A checkpoint to be proposed. */
export interface LeaseCheckpoint {
  readonly id: bigint;
  /** Whole seconds, rounded up. */
  readonly remainingTtl: number;
}

const SLOTS_MIN = 64;

export class Schedule {
  readonly #table: LeaseTable;
  readonly #startMs: number;
  /** By slot, for the leases in `#notices`: monotonic milliseconds at which the lease expires. */
  #expiriesMs = new Float64Array(SLOTS_MIN);
  /** When to report each lease as expired: first at its expiry, and then after each retry interval. */
  readonly #notices = new SlotHeap();
  /** When to checkpoint the remaining time, where that is scheduled. */
  readonly #checkpoints = new SlotHeap();
  /** The slots of leases whose checkpoint `dueCheckpoints` has returned for proposal, but which is not applied yet. */
  readonly proposed: Set<number> = new Set();
  /** This is Infinity if lease checkpoints are disabled. */
  readonly #checkpointIntervalMs: number;

  /** The TTL of a lease that is not yet scheduled counts from `startMs`. */
  constructor(table: LeaseTable, checkpointIntervalMs: number, startMs: number) {
    this.#table = table;
    this.#checkpointIntervalMs = checkpointIntervalMs;
    this.#startMs = startMs;
  }

  /** Returns when the lease expires, in monotonic milliseconds. */
  expiryMs(lease: Lease): number {
    return this.has(lease) ? this.#expiriesMs[lease.slot] : this.#startMs + lease.refreshTtl * 1000;
  }

  /** Whether the lease is scheduled: it will be reported when it has expired. */
  has(lease: Lease): boolean {
    return this.#notices.has(lease.slot);
  }

  /** Restarts a lease's TTL at `now`. */
  refresh(lease: Lease, now: number): void {
    this.set(lease, now + lease.refreshTtl * 1000);
  }

  set({ slot }: Lease, expiryMs: number): void {
    if (slot >= this.#expiriesMs.length) {
      const larger = new Float64Array(Math.max(this.#expiriesMs.length * 2, slot + 1));
      larger.set(this.#expiriesMs);
      this.#expiriesMs = larger;
    }
    this.#expiriesMs[slot] = expiryMs;
    this.#notices.set(slot, expiryMs);
  }

  forget({ slot }: Lease): void {
    this.#notices.remove(slot);
    this.#checkpoints.remove(slot);
    this.proposed.delete(slot);
  }

  /**
   * Ids of leases past their expiry, at most `limit`. Each is given once, and again `retryMs` later if it is still
   * there by then: its revocation may have been lost in a leader change.
   */
  expired(now: number, limit: number, retryMs: number): bigint[] {
    const expired: bigint[] = [];
    while (expired.length < limit) {
      const slot = this.#notices.first();
      if (slot === NO_SLOT || this.#notices.priority(slot) > now) break;
      assert(this.#expiriesMs[slot] <= now, "no lease is reported before its expiry");
      this.#notices.set(slot, now + retryMs);
      expired.push(this.#leaseAt(slot).id);
    }
    return expired;
  }

  /** Schedules a checkpoint for a lease that lives longer than the interval between checkpoints. */
  scheduleCheckpoint(lease: Lease, now: number): void {
    if (!this.has(lease) || this.#checkpoints.has(lease.slot)) return;
    if (lease.refreshTtl * 1000 <= this.#checkpointIntervalMs) return;
    this.#checkpoints.set(lease.slot, now + this.#checkpointIntervalMs);
  }

  /**
   * Cancels the lease's scheduled checkpoint. The lessor schedules a new one when it next applies a checkpoint entry
   * for this lease.
   */
  cancelCheckpoint(lease: Lease): void {
    this.#checkpoints.remove(lease.slot);
  }

  /**
   * Removes up to `limit` due lease checkpoints from the schedule, and returns those that need to be proposed. A
   * lease's next checkpoint is scheduled when the proposed one is applied.
   */
  dueCheckpoints(now: number, limit: number): LeaseCheckpoint[] {
    const due: LeaseCheckpoint[] = [];
    for (let count = 0; count < limit; count++) {
      const slot = this.#checkpoints.first();
      if (slot === NO_SLOT || this.#checkpoints.priority(slot) > now) break;
      this.#checkpoints.remove(slot);
      const lease = this.#leaseAt(slot);
      const remainingMs = this.expiryMs(lease) - now;
      if (remainingMs <= 0) continue;
      const remainingTtl = Math.ceil(remainingMs / 1000);
      if (remainingTtl >= lease.ttl) continue;
      this.proposed.add(slot);
      due.push({ id: lease.id, remainingTtl });
    }
    return due;
  }

  #leaseAt(slot: number): Lease {
    const lease = this.#table.at(slot);
    assert(lease !== undefined, "a revoked lease leaves no deadline behind");
    return lease;
  }
}
