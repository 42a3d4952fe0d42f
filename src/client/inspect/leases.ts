import { compareBytes } from "../../base/bytes.ts";
import { keyText } from "../../base/text/key_text.ts";
import { type Init, Inspect, Lease, type Method } from "../messages/mod.ts";
import { EtcdError } from "../mod.ts";

/** Makes a call that only reads, and rejects with an EtcdError. */
export type Reader = <Request, Response>(
  method: Method<Request, Response>,
  request: Init<Request>,
) => Promise<Response>;

export interface LeaseFacts {
  /** The remaining TTL in seconds; negative if the lease does not exist. */
  readonly ttl: number;
  readonly grantedTtl: number;
  /** The keys in bytewise order. If `isShared`, only the first. */
  readonly keys: readonly Uint8Array[];
  /** The number of keys that the user may read. */
  readonly keyCount: number;
  /** Whether the lease also has keys that the user may not read. */
  readonly isShared: boolean;
}

/**
 * Reads a lease. TimeToLive needs permission for all its keys. If that is denied, the list of leases supplies the first
 * key that the user may read.
 */
export async function readLease(read: Reader, id: bigint): Promise<LeaseFacts> {
  try {
    const { TTL, grantedTTL, keys } = await read(Lease.timeToLive, { ID: id, keys: true });
    const sorted = keys.toSorted(compareBytes);
    return { ttl: Number(TTL), grantedTtl: Number(grantedTTL), keys: sorted, keyCount: keys.length, isShared: false };
  } catch (error) {
    if (!(error instanceof EtcdError) || error.reason !== "PERMISSION_DENIED") throw error;
    const [lease] = (await read(Inspect.listLeases, { after: BigInt.asIntN(64, id - 1n), limit: 1n })).leases;
    if (lease?.id !== id) throw error;
    const { ttl, granted_ttl, keys, key_count } = lease;
    return { ttl: Number(ttl), grantedTtl: Number(granted_ttl), keys, keyCount: Number(key_count), isShared: true };
  }
}

/** Summarizes a lease's keys, as in "workers/1 and 2 more". */
export function keysText(
  [first]: readonly Uint8Array[],
  keyCount: number,
  textOf: (key: Uint8Array) => string = keyText,
): string {
  if (first === undefined) return "no keys";
  return textOf(first) + (keyCount > 1 ? ` and ${(keyCount - 1).toLocaleString("en")} more` : "");
}
