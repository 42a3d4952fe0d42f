/** Compare-and-swap writes to keys, and the functions that undo them. */

import { compareBytes, equalBytes } from "../../base/bytes.ts";
import { type KeyValue, KV } from "../../client/messages/mod.ts";
import { ANY_LEASE, EtcdError, prefixRange } from "../../client/mod.ts";
import {
  applyPlan,
  historySource,
  type LeasePolicy,
  planCreation,
  SKIP_LEASED,
  type Source,
} from "../../client/rollback/mod.ts";
import { Kept } from "../kept.ts";
import { etcd } from "../session.ts";
import { ask } from "./ask.tsx";
import { type KeyChange, readKey, writeKeys } from "./attempts/mod.ts";
import { count, counted } from "./format.ts";
import { shownKey } from "./names.ts";
import { Unfinished, type Written } from "./write.tsx";
import { call, writer } from "./writer.ts";

/** The most keys that one transaction reads: the default of --max-txn-ops. */
const READS_MAX = 128;
/** The statuses with which a member refuses a transaction that has too many operations, or too large a response. */
const TOO_MUCH: readonly string[] = ["INVALID_ARGUMENT", "RESOURCE_EXHAUSTED"];
const OWN_SAVES_MAX = 100;

/** The revisions of this page's last puts, by the key and the revision that each has replaced. */
const ownSaves = new Kept<bigint>(OWN_SAVES_MAX);

/** Follows this page's own puts of a key from `revision`, and returns the revision of the last one. */
export function afterOwnSaves(key: Uint8Array, revision: bigint): bigint {
  const next = ownSaves.find(`${revision} ${shownKey(key)}`);
  return next === undefined ? revision : afterOwnSaves(key, next);
}

/** A write of one key. An undefined `value` or `before` means that the key does not exist. */
export interface Saved {
  readonly key: Uint8Array;
  readonly revision: bigint;
  readonly value: Uint8Array | undefined;
  readonly before: KeyValue | undefined;
}

/** An unconfirmed attempt with other content has turned out to be made, so the present one was refused. */
export class SavedEarlierError extends Error {
  constructor(revision: bigint) {
    super(`Your earlier attempt was saved after all, as revision ${count(revision)}. This one was not.`);
  }
}

/**
 * Writes `value`, or deletes the key if that is undefined, provided that its mod revision is still `revision`. With 0,
 * the key must not exist. The key keeps its lease, unless `ttl` gives it a new one, or 0 none. Resolves to undefined on
 * a conflict, and may reject with a SavedEarlierError.
 */
export async function saveValue(
  key: Uint8Array,
  value: Uint8Array | undefined,
  revision: bigint,
  { ttl, held }: Pick<KeyChange, "ttl" | "held"> = {},
): Promise<Saved | undefined> {
  const current = revision === 0n ? undefined : { mod_revision: revision };
  const made = await writeKeys([{ key, current, value, ttl, held, lease: ttl === 0 ? 0n : undefined }]);
  if (made === undefined) return undefined;
  const [own] = made.changes;
  if (!isSameValue(own.value, value) || own.ttl !== ttl) throw new SavedEarlierError(made.revision);
  if (revision !== 0n && value !== undefined) ownSaves.get(`${revision} ${shownKey(key)}`, () => made.revision);
  return { key, revision: made.revision, value, before: made.before[0] };
}

function isSameValue(one: Uint8Array | undefined, other: Uint8Array | undefined): boolean {
  return one === undefined || other === undefined ? one === other : equalBytes(one, other);
}

/** Reports a put. Its undo fails if a client has changed the key since. */
export function savedAs({ key, revision, value, before }: Saved, text?: string): Written {
  const run = async () => {
    if (await saveValue(key, before?.value, revision, { held: value }) === undefined) {
      throw new Error("The key has changed again since, so nothing was undone.");
    }
  };
  return { text: text ?? `Saved as revision ${count(revision)}: ${shownKey(key)}`, undo: { of: shownKey(key), run } };
}

/** Like `saveValue`, but rejects with an Error on a conflict. */
export async function saveOrFail(...change: Parameters<typeof saveValue>): Promise<Saved> {
  const saved = await saveValue(...change);
  if (saved === undefined) throw new Error("Another client has changed this key, so nothing was written.");
  return saved;
}

/**
 * Copies or moves a key in one transaction, which fails if the key has changed since `revision` or if `to` exists.
 * Resolves to the write of `to`.
 */
export async function transfer(
  key: Uint8Array,
  revision: bigint,
  to: Uint8Array,
  { isMove, lease, held }: { readonly isMove: boolean; readonly lease: bigint; readonly held?: Uint8Array },
): Promise<Saved> {
  const [kv] = (await readKey(key)).kvs;
  const made = await writeKeys([
    { key: to, current: undefined, value: kv?.value, lease },
    { key, current: { mod_revision: revision }, value: undefined, isKept: !isMove, held },
  ]);
  if (made !== undefined) {
    const [own] = made.changes;
    if (own.lease !== lease) throw new SavedEarlierError(made.revision);
    return { key: to, revision: made.revision, value: own.value, before: undefined };
  }
  const { count } = await call(KV.range, { key: to, count_only: true });
  const cause = count > 0n ? `${shownKey(to)} exists` : `${shownKey(key)} has changed`;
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
      const { responses } = await call(KV.txn, { success });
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
    : `Left ${counted(existingCount, "key")} alone that had been created again.`;
  if (skippedCount === 0 && existing === "") return;
  if (skippedCount === 0) throw new Error(existing);
  const keys = counted(skippedCount, "key");
  async function* leased(): ReturnType<Source> {
    for await (const page of source()) yield page.filter(({ lease }) => lease !== 0n);
  }
  const unfinished = new Unfinished(`${keys} had a lease and stayed deleted. ${existing}`);
  ask({
    title: `Restore ${keys} that had a lease?`,
    text: "A key returns to its lease if that still exists, and otherwise never expires. A lock or an election that " +
      "its holder has given up would then block other clients.",
    action: `Restore ${keys}`,
    run: async () => {
      const { createdCount } = await create(leased, ANY_LEASE);
      unfinished.onFinished?.();
      return { text: `Restored ${counted(createdCount, "key")}` };
    },
  });
  throw unfinished;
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
    // A key that is already as it was may come from a request whose response was lost.
    createdCount += outcome.create + outcome.alreadyDone;
    skippedCount += plan.summary.leaseSkipped + plan.summary.liveLeaseSkipped + outcome.leaseSkipped;
  }
  return { createdCount, skippedCount, existingCount: total - createdCount - skippedCount };
}
