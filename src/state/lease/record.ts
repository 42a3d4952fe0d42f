/**
 * Leases as etcd's database holds them (frozen: on disk), in its bucket `lease`:
 *
 *     key    id, 64 bits, big-endian          value  leasepb.Lease { ID(1) int64  TTL(2) int64  RemainingTTL(3) int64 }
 *
 * Keys are ordered as unsigned numbers, so that negative ids come last. The attached keys are not saved: their own
 * records name the lease.
 */
import { WireError, WireReader, type WireWriter } from "../../base/varint.ts";
import type { Handles } from "../../base/handles.ts";
import { LeaseField, LeaseTag } from "../../gen/fields/leasepb.ts";

true satisfies Handles<typeof LeaseField, "ID" | "TTL" | "RemainingTTL">;

/** The fields of a lease that are saved in the database. */
export interface LeaseRecord {
  readonly id: bigint;
  /** Granted time to live in seconds. */
  readonly ttl: number;
  /** Seconds left at the last checkpoint that was saved; 0 for none. */
  readonly remainingTtl: number;
}

export function writeLease(writer: WireWriter, { id, ttl, remainingTtl }: LeaseRecord): void {
  writer.integer64Field(LeaseField.ID, id);
  writer.integerField(LeaseField.TTL, ttl);
  writer.integerField(LeaseField.RemainingTTL, remainingTtl);
}

/** Reads what etcd wrote. Throws WireError, also for a lease without an id. */
export function decodeLease(bytes: Uint8Array): LeaseRecord {
  let id = 0n;
  let ttl = 0;
  let remainingTtl = 0;
  const reader = new WireReader(bytes);
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    if (tag === LeaseTag.ID) id = reader.exactInt64();
    else if (tag === LeaseTag.TTL) ttl = reader.int64();
    else if (tag === LeaseTag.RemainingTTL) remainingTtl = reader.int64();
    else reader.skip(tag);
  }
  if (id === 0n) throw new WireError("a lease without an id");
  return { id, ttl, remainingTtl };
}
