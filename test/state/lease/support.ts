import type { LeaseRecord, LeaseSnapshot, Lessor } from "../../../src/state/lease/mod.ts";

/** The leases of a snapshot, in the order of their slots. */
export function recordsOf(snapshot: LeaseSnapshot): LeaseRecord[] {
  const records: LeaseRecord[] = [];
  for (let slot = 0; slot < snapshot.endSlot; slot++) {
    const record = snapshot.at(slot);
    if (record !== undefined) records.push(record);
  }
  return records;
}

/** Returns the response to LeaseLeases, built in steps of `budget`. */
export function listOf(lessor: Lessor, budget = 1000): bigint[] {
  const listing = lessor.list();
  while (!listing.step(budget));
  return Array.from({ length: listing.count }, (_, position) => listing.id(position));
}

/** Makes a lessor the primary, in steps of `budget`. */
export function promote(lessor: Lessor, now: number, extendMs: number, budget = 100): void {
  lessor.promote(now, extendMs);
  while (!lessor.stepPromotion(budget));
}

/** Revokes a lease in steps; returns the keys that were attached, in the order in which they are deleted. */
export function revoke(lessor: Lessor, id: bigint): Uint8Array[] | undefined {
  const revocation = lessor.startRevoke(id);
  if (revocation === undefined) return undefined;
  while (!revocation.step(1));
  const keys = Array.from({ length: revocation.count }, (_, position) => revocation.key(position));
  revocation.finish();
  return keys;
}
