/**
 * A request to queue for a lock may be applied after its candidate has left, as by a member that was paused. Its key
 * would block all other candidates for as long as its lease is renewed, so it is deleted when it appears.
 */

import type { Caller } from "../caller.ts";
import type { Lease } from "../lease.ts";
import { KV } from "../messages/mod.ts";
import { createRevision } from "../txn.ts";
import { readWithRetries, waitForEvent } from "../watch.ts";

/** A transaction on a candidate's own key is idempotent, so it may be retried. */
export const OWN_TXN = { ...KV.txn, isRepeatable: true };

/** For each lease and lock name, the number of requests with an unknown outcome that may still create the key. */
const outstanding = new WeakMap<Lease, Map<string, number>>();

/**
 * Watches for `key`, and deletes it if it appears while no candidate owns it. Call this for each request to create the
 * key whose outcome is unknown.
 */
export function expectLateKey(caller: Caller, lease: Lease, name: string, key: Uint8Array): void {
  const counts = outstanding.get(lease) ?? new Map<string, number>();
  outstanding.set(lease, counts);
  const count = counts.get(name) ?? 0;
  counts.set(name, count + 1);
  if (count > 0) return;
  const deleteAll = async () => {
    const signal = lease.lost;
    for (;;) {
      // Holding the key's mutex ensures that no candidate in this process owns the key that is deleted.
      const letNextIn = await lease.takeKey(name, signal);
      const { kvs, header } = await deleteKey(caller, key, signal).finally(letNextIn);
      counts.set(name, counts.get(name)! - kvs.length);
      if (counts.get(name) === 0) return void counts.delete(name);
      await waitForEvent(caller, key, header!, signal, () => true);
    }
  };
  // The loop fails only if the lease has ended, or the user has no access to the key.
  deleteAll().catch(() => counts.delete(name));
}

/** Deletes the key if it exists. Resolves to the response of the read before the deletion. */
async function deleteKey(caller: Caller, key: Uint8Array, signal: AbortSignal) {
  const found = await readWithRetries(caller, { key }, { signal });
  for (const { create_revision } of found.kvs) {
    await deleteCreatedAt(caller, key, create_revision, signal);
  }
  return found;
}

/**
 * Deletes `key` if it was created at `revision`, and retries through an outage. The comparison keeps a delayed attempt
 * from deleting the next candidate's key.
 */
export async function deleteCreatedAt(
  caller: Caller,
  key: Uint8Array,
  revision: bigint,
  signal: AbortSignal,
): Promise<void> {
  const request = { compare: [createRevision(key).is(Number(revision))], success: [{ request_delete_range: { key } }] };
  await caller.persistForHandle(() => caller.call(OWN_TXN, request, { signal }), signal);
}
