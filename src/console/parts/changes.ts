/** Compare-and-swap writes to keys, and the functions that undo them. */

import { compareBytes, equalBytes } from "../../base/bytes.ts";
import { Inspect, type KeyValue, KV } from "../../client/messages/mod.ts";
import { ANY_LEASE, conditionalWrite, EtcdError, prefixRange } from "../../client/mod.ts";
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
import { count, counted } from "./format.ts";
import { shownKey } from "./names.ts";
import type { Written } from "./write.tsx";
import { mayBeWritten, readSignal, writer } from "./writer.ts";

/** The most keys that one transaction reads: the default of --max-txn-ops. */
const READS_MAX = 128;
/** The statuses with which a member refuses a transaction that has too many operations, or too large a response. */
const TOO_MUCH: readonly string[] = ["INVALID_ARGUMENT", "RESOURCE_EXHAUSTED"];
/** Enum values of etcdserverpb.Compare. */
const CREATE_REVISION = 1;
const LESS = 2;
const UNCONFIRMED_MAX = 8;

interface Save {
  readonly key: Uint8Array;
  /** Undefined for a deletion. */
  readonly value: Uint8Array | undefined;
  readonly revision: bigint;
}

/** The last saves whose response was lost, each with the revision that it expected. They are no other client's. */
let unconfirmed: readonly Save[] = [];

/**
 * Writes `value`, or deletes the key if that is undefined, provided that its mod revision is still `revision`. With 0,
 * the key must not exist. The key keeps its lease. Resolves to the new revision, or to undefined on a conflict.
 */
export async function saveValue(
  key: Uint8Array,
  value: Uint8Array | undefined,
  revision: bigint,
): Promise<bigint | undefined> {
  const current = revision === 0n ? undefined : { mod_revision: revision };
  const request = conditionalWrite([{ key, current, value }], ANY_LEASE);
  const { succeeded, header } = await writer.call(KV.txn, request).catch((error) => {
    if (mayBeWritten(error)) unconfirmed = [...unconfirmed, { key, value, revision }].slice(-UNCONFIRMED_MAX);
    throw error;
  });
  if (succeeded) return header!.revision;
  const own = await findOwnSave(key, revision);
  if (own === undefined) return undefined;
  if (isSameValue(own.value, value)) return own.revision;
  return await saveValue(key, value, own.value === undefined ? 0n : own.revision);
}

function isSameValue(one: Uint8Array | undefined, other: Uint8Array | undefined): boolean {
  return one === undefined || other === undefined ? one === other : equalBytes(one, other);
}

/** Returns the key's last change if that is an unconfirmed save of this page, which had expected `revision`. */
async function findOwnSave(key: Uint8Array, revision: bigint): Promise<Save | undefined> {
  const saves = unconfirmed.filter((save) => save.revision === revision && equalBytes(save.key, key));
  if (saves.length === 0) return undefined;
  const [last] = (await etcd.call(Inspect.history, { key, limit: 1n }, { signal: readSignal() })).changes;
  if (last === undefined || last.kv!.mod_revision <= revision) return undefined;
  const value = last.is_delete ? undefined : last.kv!.value;
  return saves.some((save) => isSameValue(save.value, value))
    ? { key, value, revision: last.kv!.mod_revision }
    : undefined;
}

/** Reports a put at `revision`. Its undo fails if a client has changed the key since. */
export function savedAs(key: Uint8Array, revision: bigint, text?: string): Written {
  const run = async () => {
    const [before] = await readBefore([key], revision);
    if (await saveValue(key, before?.value, revision) === undefined) {
      throw new Error("The key has changed again since, so nothing was undone.");
    }
  };
  return { text: text ?? `Saved as revision ${count(revision)}: ${shownKey(key)}`, undo: { of: shownKey(key), run } };
}

/** Like `saveValue`, but rejects with an Error on a conflict. */
export async function saveOrFail(...change: Parameters<typeof saveValue>): Promise<bigint> {
  const revision = await saveValue(...change);
  if (revision === undefined) throw new Error("Another client has changed this key, so nothing was written.");
  return revision;
}

/**
 * Copies or moves a key in one transaction, which fails if the key has changed since `revision` or if `to` exists.
 * Resolves to the new revision.
 */
export async function transfer(
  key: Uint8Array,
  revision: bigint,
  to: Uint8Array,
  { isMove, lease }: { readonly isMove: boolean; readonly lease: bigint },
): Promise<bigint> {
  const [kv] = (await etcd.call(KV.range, { key }, { signal: readSignal() })).kvs;
  const { compare, success } = conditionalWrite([
    { key: to, current: undefined, value: kv?.value, lease },
    { key, current: { mod_revision: revision }, value: undefined },
  ], ANY_LEASE);
  const { succeeded, header, responses } = await writer.call(KV.txn, {
    compare,
    success: success.slice(0, isMove ? 2 : 1),
    failure: [{ request_range: { key: to, count_only: true } }],
  });
  if (succeeded) return header!.revision;
  const cause = responses[0].response_range!.count > 0n ? `${shownKey(to)} exists` : `${shownKey(key)} has changed`;
  throw new Error(`The key ${cause}, so nothing was written.`);
}

/** Reads keys as they were before `revision`. The page may not have the values, because it does not load large ones. */
async function readBefore(keys: readonly Uint8Array[], revision: bigint): Promise<KeyValue[]> {
  const kvs: KeyValue[] = [];
  for (let start = 0, length = READS_MAX; start < keys.length;) {
    const success = keys.slice(start, start + length).map((key) => ({
      request_range: { key, revision: revision - 1n },
    }));
    try {
      const { responses } = await etcd.call(KV.txn, { success }, { signal: readSignal() });
      kvs.push(...responses.flatMap(({ response_range }) => response_range!.kvs));
      start += length;
    } catch (error) {
      if (success.length === 1 || !(error instanceof EtcdError && TOO_MUCH.includes(error.status))) throw error;
      length = success.length >> 1;
    }
  }
  return kvs;
}

/** Restores keys that were deleted at `revision`, unless they have been created again. */
export async function restoreKeys(keys: readonly Uint8Array[], revision: bigint): Promise<void> {
  await restore(await readBefore(keys, revision));
}

/** Resolves to the number of keys below a prefix, and the revision at which they were counted. */
export async function countBelow(prefix: Uint8Array): Promise<{ keyCount: bigint; countedAt: bigint }> {
  const { count, header } = await etcd.call(KV.range, { ...prefixRange(prefix), count_only: true });
  return { keyCount: count, countedAt: header!.revision };
}

/**
 * Deletes a prefix, and rejects with an Error instead if one of its keys was created after the revision `countedAt`.
 * Resolves to the number of deleted keys, and the last revision at which they existed.
 */
export async function deleteBelow(
  prefix: Uint8Array,
  countedAt: bigint,
): Promise<{ deleted: bigint; revision: bigint }> {
  const range = prefixRange(prefix);
  const { succeeded, header, responses } = await writer.call(KV.txn, {
    compare: [{ ...range, target: CREATE_REVISION, result: LESS, create_revision: countedAt + 1n }],
    success: [{ request_delete_range: range }],
  });
  if (succeeded) return { deleted: responses[0].response_delete_range!.deleted, revision: header!.revision - 1n };
  throw new Error(
    "The folder has gained keys since they were counted, so nothing was deleted. Cancel and try again. " +
      "If clients keep adding keys, use the command keelson del --prefix.",
  );
}

/** Restores all keys that were below a prefix at `revision`. */
export function restoreBelow(prefix: Uint8Array, revision: bigint): Promise<void> {
  return restoreAll(historySource(writer, prefix, Number(revision)));
}

export function restore(kvs: readonly KeyValue[]): Promise<void> {
  return restoreAll(async function* () {
    yield kvs.toSorted((a, b) => compareBytes(a.key, b.key));
  });
}

/**
 * Recreates the keys of `source` that do not exist, and rejects with an Error unless that was all of them. If some had
 * a lease, it skips them, and opens a dialog that offers to restore them too.
 */
async function restoreAll(source: Source): Promise<void> {
  const { skippedCount, existingCount } = await create(source, SKIP_LEASED);
  const existing = existingCount === 0
    ? ""
    : `Left ${counted(existingCount, "key")} alone that had been created again, by a client or an earlier Undo.`;
  if (skippedCount === 0 && existing === "") return;
  if (skippedCount === 0) throw new Error(existing);
  const keys = counted(skippedCount, "key");
  async function* leased(): ReturnType<Source> {
    for await (const page of source()) yield page.filter(({ lease }) => lease !== 0n);
  }
  ask({
    title: `Restore ${keys} that had a lease?`,
    text: "A key returns to its lease if that still exists, and otherwise never expires. A lock or an election that " +
      "its holder has given up would then block other clients.",
    action: `Restore ${keys}`,
    run: async () => ({ text: `Restored ${counted((await create(leased, ANY_LEASE)).createdCount, "key")}` }),
  });
  throw new Error(`${keys} had a lease and stayed deleted. ${existing}`);
}

/** Creates the keys page by page, to limit memory use. `skippedCount` counts those that were left out for a lease. */
async function create(source: Source, leases: LeasePolicy) {
  let total = 0;
  let createdCount = 0;
  let skippedCount = 0;
  for await (const page of source()) {
    const plan = await planCreation(writer, page, leases);
    const outcome = await applyPlan(writer, plan);
    total += page.length;
    createdCount += outcome.create;
    skippedCount += plan.summary.leaseSkipped + plan.summary.liveLeaseSkipped + outcome.leaseSkipped;
  }
  return { createdCount, skippedCount, existingCount: total - createdCount - skippedCount };
}
