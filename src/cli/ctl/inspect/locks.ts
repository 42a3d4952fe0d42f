/** Implements the `locks` command. */

import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { keyBytes, keyText } from "../../../base/text/key_text.ts";
import { rawBytes } from "../../../base/text/raw_text.ts";
import {
  lockNamesOf,
  type QueueEntry,
  type Reader,
  readLock,
  readQueue,
  searchedText,
  unlessDenied,
} from "../../../client/inspect/mod.ts";
import { Lease } from "../../../client/messages/mod.ts";
import { badArguments, type Invocation } from "../../../terminal/command_line/mod.ts";
import { leaseIdText } from "../../../terminal/output/mod.ts";
import { listLeases, tellHidden, ttlText } from "./leases.ts";
import { CONCURRENT_READS_MAX, limitOf, openInspection, openListing, readerOf, showTitled } from "./listing.ts";
import { readRenewers, withRenewers } from "./renewers.ts";
import { excerptOf } from "./value_text.ts";

const STATES = { holder: "holds", waiter: "waits", blocker: "blocks" } as const;
const BLOCKED_NOTE = "Clients wait for every older key under the lock's name. Give the lock a name of its own.\n";
const NONE_LISTED_NOTE = "No key that you may read has the form NAME/LEASE_ID, as the locks of etcd's clients do.\n" +
  "Other libraries lock a single leased key; `locks NAME` and `leases` show those.\n";

export async function locks(invocation: Invocation): Promise<void> {
  const { arguments: args } = invocation;
  if (args.length > 1) throw badArguments("locks takes one name");
  if (args[0] === "") throw badArguments("the name of the lock is empty");
  await (args.length === 0 ? showAll(invocation) : showQueue(invocation, rawBytes(args[0])));
}

async function showAll(invocation: Invocation): Promise<void> {
  const { console } = invocation;
  const session = await openInspection(invocation, EMPTY_BYTES, "`locks NAME` shows one lock");
  const read = readerOf(session);
  const { listed } = await session.checked(listLeases(read, "of locks", Infinity));
  const ttls = new Map(listed.map(({ id, ttl }) => [id, Number(ttl)]));
  const names = lockNamesOf(listed);
  const shown = names.slice(0, limitOf(invocation));
  const oldest: (QueueEntry | undefined)[] = [];
  while (oldest.length < shown.length) {
    const batch = shown.slice(oldest.length, oldest.length + CONCURRENT_READS_MAX);
    oldest.push(...await session.checked(Promise.all(batch.map(({ name }) => oldestOf(read, name)))));
  }
  const renewers = await readRenewers(session, console, oldest.map((first) => first?.kv.lease ?? 0n));
  const json = shown.map(({ name, keyCount }, i) => {
    const first = oldest[i];
    const holder = first?.role === "holder" ? first.kv : undefined;
    return {
      name,
      holder: holder === undefined ? null : leaseIdText(holder.lease),
      ttl: (holder && ttls.get(holder.lease)) ?? null,
      value: holder === undefined ? null : excerptOf(holder, false),
      waiters: holder === undefined ? keyCount : keyCount - 1,
      blockedBy: first?.role === "blocker" ? keyText(first.kv.key) : null,
      renewedBy: (holder && renewers.get(holder.lease)) ?? null,
    };
  });
  const rows = json.map(({ name, holder, ttl, value, waiters, blockedBy }) => [
    name,
    holder ?? "-",
    ttlText(ttl),
    String(waiters),
    blockedBy === null ? value ?? "" : `(not held: blocked by the key ${blockedBy})`,
  ]);
  showTitled(session, console, json, ...withRenewers(json, ["lock", "holder", "ttl", "waiters", "value"], rows));
  if (listed.some(({ keys, key_count }) => keys.length < key_count)) {
    console.error("A lease has more locks than are listed here; `leases ID` shows its keys.\n");
  }
  if (names.length > shown.length) console.error(`There are ${names.length} locks; --limit 0 shows all.\n`);
  else if (names.length === 0 && console.isOutputTerminal) console.error(NONE_LISTED_NOTE);
  await tellHidden(session, console, "Locks");
}

/** Returns undefined if the lock was released meanwhile, or if the user may read only some keys under its name. */
async function oldestOf(read: Reader, name: string): Promise<QueueEntry | undefined> {
  return (await unlessDenied(readQueue(read, keyBytes(name), 1)))?.entries[0];
}

async function showQueue(invocation: Invocation, name: Uint8Array): Promise<void> {
  const { console } = invocation;
  const session = await openListing(invocation);
  const read = readerOf(session);
  const lock = await session.checked(readLock(read, name, Number(invocation.flags.integer("limit"))));
  const { entries, keyCount, leasedKey } = lock;
  const shown: readonly QueueEntry[] = leasedKey === undefined
    ? entries
    : [{ kv: leasedKey, role: "holder" }, ...entries];
  const renewers = await readRenewers(session, console, shown.map(({ kv }) => kv.lease));
  const json = [];
  for (const { kv, role } of shown) {
    const lease = kv.lease === 0n
      ? undefined
      : await session.checked(unlessDenied(read(Lease.timeToLive, { ID: kv.lease })));
    json.push({
      role,
      key: keyText(kv.key),
      lease: kv.lease === 0n ? null : leaseIdText(kv.lease),
      ttl: lease === undefined ? null : Number(lease.TTL),
      createRevision: Number(kv.create_revision),
      value: role === "blocker" ? null : excerptOf(kv, false),
      renewedBy: renewers.get(kv.lease) ?? null,
    });
  }
  const rows = json.map(({ role, key, lease, ttl, value }) => [
    STATES[role],
    lease ?? "-",
    ttlText(ttl),
    key,
    value ?? "",
  ]);
  showTitled(session, console, json, ...withRenewers(json, ["state", "lease", "ttl", "key", "value"], rows));
  if (keyCount > entries.length) console.error(`There are ${keyCount} keys; --limit 0 shows all.\n`);
  if (entries.some(({ role }) => role === "blocker")) console.error(BLOCKED_NOTE);
  if (shown.length === 0 && console.isOutputTerminal) console.error(`${searchedText(name, lock)}\n`);
}
