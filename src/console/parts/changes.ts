/** Compare-and-swap writes to keys, and the functions that undo them. */

import { compareBytes } from "../../base/bytes.ts";
import { type KeyValue, KV } from "../../client/messages/mod.ts";
import { ANY_LEASE, conditionalWrite, prefixRange } from "../../client/mod.ts";
import {
  applyPlan,
  historySource,
  type LeasePolicy,
  planCreation,
  SKIP_LEASED,
  type Source,
} from "../../client/rollback/mod.ts";
import { etcd } from "../session.ts";
import { ask } from "./ask.tsx";
import { counted } from "./format.ts";
import { notify } from "./notice.tsx";

/**
 * Writes `value` if the key's mod revision is still `revision`, where 0 means that the key must not exist. The key
 * keeps its lease. Resolves to the new revision, or to undefined if another client has changed the key.
 */
export function saveValue(key: Uint8Array, value: Uint8Array, revision: bigint): Promise<bigint | undefined> {
  return write(key, value, revision);
}

async function write(key: Uint8Array, value: Uint8Array | undefined, revision: bigint): Promise<bigint | undefined> {
  const current = revision === 0n ? undefined : { mod_revision: revision };
  const { succeeded, header } = await etcd.call(KV.txn, conditionalWrite([{ key, current, value }], ANY_LEASE));
  return succeeded ? header!.revision : undefined;
}

/** Undoes the write of `revision`. Rejects with an Error if a client has changed the key since. */
export async function takeBack(key: Uint8Array, revision: bigint): Promise<void> {
  const [before] = await readBefore(key, revision);
  const done = await write(key, before?.value, revision);
  if (done === undefined) throw new Error("The key has changed again since, so nothing was undone.");
}

/** Reads a key as it was before `revision`. The page may not have that value, because it does not load large ones. */
async function readBefore(key: Uint8Array, revision: bigint): Promise<readonly KeyValue[]> {
  return (await etcd.call(KV.range, { key, revision: revision - 1n })).kvs;
}

/**
 * Deletes a key if its mod revision is still `revision`. Resolves to the revision of the deletion, or to undefined if
 * another client has changed the key.
 */
export function deleteKey(key: Uint8Array, revision: bigint): Promise<bigint | undefined> {
  return write(key, undefined, revision);
}

/** Restores a key that was deleted at `revision`, unless it has been created again. */
export async function restoreKey(key: Uint8Array, revision: bigint): Promise<void> {
  await restore(await readBefore(key, revision));
}

export async function countBelow(prefix: Uint8Array): Promise<bigint> {
  return (await etcd.call(KV.range, { ...prefixRange(prefix), count_only: true })).count;
}

/** Deletes a prefix. Resolves to the number of deleted keys, and the last revision at which they existed. */
export async function deleteBelow(prefix: Uint8Array): Promise<{ deleted: bigint; revision: bigint }> {
  const { deleted, header } = await etcd.call(KV.deleteRange, prefixRange(prefix));
  return { deleted, revision: header!.revision - 1n };
}

/** Restores all keys that were below a prefix at `revision`. */
export function restoreBelow(prefix: Uint8Array, revision: bigint): Promise<void> {
  return restoreAll(historySource(etcd, prefix, Number(revision)));
}

export function restore(kvs: readonly KeyValue[]): Promise<void> {
  return restoreAll(async function* () {
    yield kvs.toSorted((a, b) => compareBytes(a.key, b.key));
  });
}

/**
 * Recreates the keys of `source` that do not exist. If some had a lease, it skips them, opens a dialog that offers to
 * restore them too, and rejects with an Error.
 */
async function restoreAll(source: Source): Promise<void> {
  const skippedCount = await create(source, SKIP_LEASED);
  if (skippedCount === 0) return;
  const keys = counted(skippedCount, "key");
  async function* leased(): ReturnType<Source> {
    for await (const page of source()) yield page.filter(({ lease }) => lease !== 0n);
  }
  ask({
    title: `Restore ${keys} that had a lease?`,
    text: "A key returns to its lease if that still exists, and otherwise never expires. A lock or an election that " +
      "its holder has given up would then block other clients.",
    action: `Restore ${keys}`,
    run: async () => {
      await create(leased, ANY_LEASE);
      notify(`Restored ${keys}`);
    },
  });
  throw new Error(`${keys} had a lease and stayed deleted.`);
}

/**
 * Creates the keys page by page, to limit memory use. Resolves to the number of keys that were skipped because they had
 * a lease.
 */
async function create(source: Source, leases: LeasePolicy): Promise<number> {
  let skippedCount = 0;
  for await (const page of source()) {
    const plan = await planCreation(etcd, page, leases), { leaseSkipped } = await applyPlan(etcd, plan);
    skippedCount += plan.summary.leaseSkipped + plan.summary.liveLeaseSkipped + leaseSkipped;
  }
  return skippedCount;
}
