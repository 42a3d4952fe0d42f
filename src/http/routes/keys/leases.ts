/**
 * The leases of keys that are put with a TTL. Each such put grants one, and the key's next delete or put with a TTL
 * revokes it.
 *
 * A lease of another client must never be revoked, so the leases granted here are recognized by their IDs, whose high
 * half is a checksum of the key. A revocation that fails is not reported, because the client needs the outcome of its
 * write, and the lease still expires.
 */

import { updateCrc32c } from "../../../base/crc32c.ts";
import { Lease } from "../../../gen/etcdserverpb/lease_pb.ts";
import { Inspect } from "../../../gen/keelson/v1/inspect_pb.ts";
import { CANCELED, factsOf, reportFault, statusOf } from "../../../transport/rpc/call/mod.ts";
import type { Calls } from "./calls.ts";
import { isDenial } from "./errors.ts";

/**
 * Grants a lease, runs `put` with it, and returns the put's revision. If a failed put may have been applied, the lease
 * stays, since revoking it would delete the key. So neither the grant nor the put is canceled when the client leaves:
 * the outcome would be unknown, and each abandoned attempt would leave a lease that counts against its tenant's limit.
 */
export async function withLease(
  calls: Calls,
  key: Uint8Array,
  ttl: number,
  put: (lease: bigint) => Promise<bigint>,
): Promise<bigint> {
  const ID = tagOf(key) << 32n | BigInt(Math.floor(Math.random() * 2 ** 32));
  const revoke = () => calls.complete(Lease.method.leaseRevoke, { ID }).catch(reportFault);
  const isRefusal = (reason: unknown): boolean => factsOf(statusOf(reason)).applied === "no";
  calls.setLeaseKey(key);
  await calls.complete(Lease.method.leaseGrant, { ID, TTL: BigInt(ttl) }).catch(async (reason) => {
    // Try the put anyway, so that the audit log records its denial with the key. It cannot succeed without the lease.
    if (isDenial(reason)) await put(ID).catch(reportFault);
    else if (!isRefusal(reason)) void revoke();
    throw reason;
  });
  if (calls.isClosed) {
    await revoke();
    throw CANCELED;
  }
  const revision = await put(ID).catch(async (reason) => {
    if (isRefusal(reason)) await revoke();
    throw reason;
  });
  await revokeReplaced(calls, key, revision);
  return revision;
}

/** Revokes the lease that `key` had before the write at `revision`, if this module granted it. Never rejects. */
export async function revokeReplaced(calls: Calls, key: Uint8Array, revision: bigint): Promise<void> {
  try {
    // Unlike `prevKv` on the write, ListFolder reads no value, and does not refuse a user who may only write.
    const { items: [first] } = await calls.complete(Inspect.method.listFolder, {
      prefix: key,
      limit: 1n,
      revision: revision - 1n,
    });
    const ID = first?.name.length === 0 ? first.key!.lease : 0n;
    if (ID >> 32n !== tagOf(key)) return;
    // The lease is revoked only if it has no keys, since another client may have attached one.
    const { keys, grantedTTL } = await calls.complete(Lease.method.leaseTimeToLive, { ID, keys: true });
    if (grantedTTL > 0 && keys.length === 0) await calls.complete(Lease.method.leaseRevoke, { ID });
  } catch (reason) {
    // The client need not know of this failure, since the lease expires anyway.
    reportFault(reason);
  }
}

/**
 * The high half of a lease ID for `key`. It has 31 bits, so that the ID is positive. The highest of the 31 is set to
 * avoid the small IDs that other programs often choose.
 */
function tagOf(key: Uint8Array): bigint {
  return BigInt(updateCrc32c(0, key) >>> 2 | 1 << 30);
}
