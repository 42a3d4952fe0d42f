/**
 * A new primary restarts the TTLs of all leases. It schedules them in steps, because clients wait for a member that has
 * just become the leader. etcd also spreads them over later seconds to suit its revoke rate; Keelson has no such rate.
 */

import type { Schedule } from "./schedule.ts";
import type { LeaseTable } from "./table.ts";

export class Promotion {
  readonly #table: LeaseTable;
  readonly #schedule: Schedule;
  readonly #now: number;
  readonly #endSlot: number;
  #nextSlot = 0;

  constructor(table: LeaseTable, schedule: Schedule, now: number) {
    this.#table = table;
    this.#schedule = schedule;
    this.#now = now;
    this.#endSlot = table.endSlot;
  }

  /** Schedules the expiry and checkpoint of about `budget` more leases. Returns whether all leases are scheduled. */
  step(budget: number): boolean {
    const end = Math.min(this.#endSlot, this.#nextSlot + budget);
    for (; this.#nextSlot < end; this.#nextSlot++) {
      const lease = this.#table.at(this.#nextSlot);
      // Skip a lease that was revoked, renewed or granted since the promotion.
      if (lease === undefined || this.#schedule.has(lease)) continue;
      this.#schedule.set(lease, this.#schedule.expiryMs(lease));
      this.#schedule.scheduleCheckpoint(lease, this.#now);
    }
    return end === this.#endSlot;
  }
}
