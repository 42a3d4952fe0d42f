/**
 * A new primary starts the time of all leases again, so many would expire together. Those that exceed the rate of one
 * second are moved to later seconds. With a million leases this takes a second. It is done in steps, because clients
 * wait for a member that has just become the leader.
 */

import { LEASE_REVOKES_PER_SECOND } from "./limits.ts";
import { MergeSort } from "../../base/merge_sort.ts";
import type { Schedule } from "./schedule.ts";
import type { LeaseTable } from "./table.ts";

/** Three quarters of the revoke rate may expire in any second, so that a pile of leases leaves room for the rest. */
const EXPIRING_PER_SECOND = (LEASE_REVOKES_PER_SECOND * 3) / 4;

export class Promotion {
  readonly #table: LeaseTable;
  readonly #schedule: Schedule;
  readonly #now: number;
  // Taken from the table: slots, and by slot the milliseconds until the lease expires.
  readonly #slots: Int32Array;
  readonly #remainingMs: Float64Array;
  #count = 0;
  #nextSlot = 0;
  #sort: MergeSort | undefined = undefined;
  #scheduledCount = 0;
  // The second being filled, in milliseconds after #now, and the leases in it.
  #windowStartMs = -Infinity;
  #windowEndMs = -Infinity;
  #expiring = 0;

  constructor(table: LeaseTable, schedule: Schedule, now: number) {
    this.#table = table;
    this.#schedule = schedule;
    this.#now = now;
    this.#slots = new Int32Array(table.endSlot);
    this.#remainingMs = new Float64Array(table.endSlot);
  }

  /** Works for about `budget` leases or comparisons; returns whether all are scheduled, and is not called again then. */
  step(budget: number): boolean {
    let left = budget;
    if (this.#sort === undefined) left = this.#collect(left);
    if (this.#sort === undefined || left <= 0 || !this.#sort.step(left)) return false;
    return this.#scheduleAll(left);
  }

  #collect(budget: number): number {
    const end = Math.min(this.#slots.length, this.#nextSlot + budget);
    for (let slot = this.#nextSlot; slot < end; slot++) {
      const lease = this.#table.at(slot);
      if (lease === undefined || this.#schedule.has(lease)) continue;
      this.#remainingMs[slot] = this.#schedule.expiryMs(lease) - this.#now;
      this.#slots[this.#count++] = slot;
    }
    const visited = end - this.#nextSlot;
    this.#nextSlot = end;
    if (end < this.#slots.length) return 0;
    const remainingMs = this.#remainingMs;
    const isPile = this.#count >= LEASE_REVOKES_PER_SECOND;
    // A smaller number of leases is not moved, so their order does not matter.
    this.#sort = new MergeSort(
      this.#slots.subarray(0, this.#count),
      isPile ? (a, b) => remainingMs[a] - remainingMs[b] : () => 0,
    );
    return budget - visited;
  }

  #scheduleAll(budget: number): boolean {
    const { sorted } = this.#sort!;
    const end = Math.min(sorted.length, this.#scheduledCount + budget);
    for (let i = this.#scheduledCount; i < end; i++) {
      const lease = this.#table.at(sorted[i]);
      // Revoked, renewed or granted meanwhile.
      if (lease === undefined || this.#schedule.has(lease)) continue;
      const remainingMs = this.#remainingMs[lease.slot];
      this.#schedule.set(lease, this.#now + remainingMs + this.#delayMs(remainingMs));
      this.#schedule.scheduleCheckpoint(lease, this.#now);
    }
    this.#scheduledCount = end;
    return end === sorted.length;
  }

  /** The arithmetic is etcd's, because a follower that takes over should not expire leases earlier than etcd would. */
  #delayMs(remainingMs: number): number {
    if (this.#count < LEASE_REVOKES_PER_SECOND) return 0;
    if (remainingMs > this.#windowEndMs) {
      this.#windowStartMs = remainingMs;
      this.#windowEndMs = remainingMs + 1000;
      this.#expiring = 1;
      return 0;
    }
    this.#expiring++;
    if (this.#expiring <= EXPIRING_PER_SECOND) return 0;
    // A lease that already lies n seconds after the start of the window needs n seconds less.
    const delayMs = 1000 * (this.#expiring / EXPIRING_PER_SECOND) - (remainingMs - this.#windowStartMs);
    this.#windowEndMs = this.#windowStartMs + delayMs;
    return delayMs;
  }
}
