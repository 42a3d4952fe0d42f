/**
 * The leases of keys that are put with a TTL. Each such put grants one, and the write that replaces it revokes it.
 *
 * A lease of another client must never be revoked, so ours are known by their IDs: the high half is the key's checksum. A
 * revocation that fails is not reported, because the client needs the outcome of its write, and the lease still expires.
 */

import { updateCrc32c } from "../../../base/crc32c.ts";
import { Lease } from "../../../gen/etcdserverpb/lease_pb.ts";
import { Inspect } from "../../../gen/keelson/v1/inspect_pb.ts";
import { CANCELED, factsOf, reportFault, statusOf } from "../../../transport/rpc/call/mod.ts";
import type { Calls } from "./calls.ts";
import { isDenial } from "./errors.ts";

/**
 * Returns the revision of `put`. If that may have been applied, its lease stays: revoking it would delete the key. So neither the
 * grant nor `put` may be canceled when the client leaves, or each abandoned attempt would keep a lease of its tenant's limit.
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
    // The put is denied too, and the audit log then has its key. It cannot succeed without its lease.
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

/** Revokes the lease from which the write at `revision` has taken `key`. Never rejects. */
export async function revokeReplaced(calls: Calls, key: Uint8Array, revision: bigint): Promise<void> {
  try {
    // Unlike the write's previous value, this reads no value, and does not refuse a user who may only write.
    const { items: [first] } = await calls.complete(Inspect.method.listFolder, {
      prefix: key,
      limit: 1n,
      revision: revision - 1n,
    });
    const ID = first?.name.length === 0 ? first.key!.lease : 0n;
    if (ID >> 32n !== tagOf(key)) return;
    // Another client may have attached a key to it.
    const { keys, grantedTTL } = await calls.complete(Lease.method.leaseTimeToLive, { ID, keys: true });
    if (grantedTTL > 0 && keys.length === 0) await calls.complete(Lease.method.leaseRevoke, { ID });
  } catch (reason) {
    // The lease expires.
    reportFault(reason);
  }
}

/** 31 bits, so that an ID is positive. The highest is set, because programs that choose their IDs often choose small ones. */
function tagOf(key: Uint8Array): bigint {
  return BigInt(updateCrc32c(0, key) >>> 2 | 1 << 30);
}
