/**
 * A request to queue for a lock may be applied after its candidate has left, as by a member that was paused. Its key would block
 * all other candidates for as long as its lease is renewed, so it is deleted when it appears.
 */

import type { Caller } from "../caller.ts";
import type { Lease } from "../lease.ts";
import { KV } from "../messages/mod.ts";
import { createRevision } from "../txn.ts";
import { readAll, waitForEvent } from "../watch.ts";

/** A candidate's key is its own: what it does there does the same when it is done twice. */
export const OWN_TXN = { ...KV.txn, isRepeatable: true };

/** By lease and name: how many requests may still create the key. */
const outstanding = new WeakMap<Lease, Map<string, number>>();

/** Call it for each request to create `key`, the place of `lease` in the queue for `name`, whose outcome is unknown. */
export function expectLateKey(caller: Caller, lease: Lease, name: string, key: Uint8Array): void {
  const counts = outstanding.get(lease) ?? new Map<string, number>();
  outstanding.set(lease, counts);
  const count = counts.get(name) ?? 0;
  counts.set(name, count + 1);
  if (count > 0) return;
  const deleteAll = async () => {
    const signal = lease.lost;
    for (;;) {
      // While this has the turn, no candidate owns the key.
      const letNextIn = await lease.takeKey(name, signal);
      const { kvs, header } = await deleteKey(caller, key, signal).finally(letNextIn);
      counts.set(name, counts.get(name)! - kvs.length);
      if (counts.get(name) === 0) return void counts.delete(name);
      await waitForEvent(caller, key, header!, signal, () => true);
    }
  };
  // The lease has ended, or the user has no access to the key.
  deleteAll().catch(() => counts.delete(name));
}

/** Resolves to the read that came before. */
async function deleteKey(caller: Caller, key: Uint8Array, signal: AbortSignal) {
  const found = await readAll(caller, { key }, { signal });
  for (const { create_revision } of found.kvs) {
    await deleteCreatedAt(caller, key, create_revision, signal);
  }
  return found;
}

/** Outlasts an outage. The comparison keeps an attempt that arrives late from deleting the next candidate's key. */
export async function deleteCreatedAt(
  caller: Caller,
  key: Uint8Array,
  revision: bigint,
  signal: AbortSignal,
): Promise<void> {
  const request = { compare: [createRevision(key).is(Number(revision))], success: [{ request_delete_range: { key } }] };
  await caller.persist(() => caller.call(OWN_TXN, request, { signal }), signal);
}
