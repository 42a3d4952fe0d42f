import type { LeaseRecord } from "./record.ts";

/** The leases as they were at one moment. Later changes of the table do not show. */
export interface LeaseSnapshot {
  /** The number of leases. */
  readonly count: number;
  /** The exclusive upper bound of the slot numbers. */
  readonly endSlot: number;
  /** Returns the record of the lease in a slot, or undefined if the slot is empty. */
  at(slot: number): LeaseRecord | undefined;
}
