/**
 * etcd's clients name the key of a lock or an election "<name>/<lease ID in hexadecimal>". A client has the lock once no
 * older key begins with "<name>/". So any other key there, even that of the lock "<name>/inner", blocks later clients.
 * Other libraries, such as Node's etcd3, have no queue: their lock is the leased key "<name>".
 */

import { concatBytes, latin1, utf8 } from "../../base/bytes.ts";
import { keyText } from "../../base/text/key_text.ts";
import { type KeyValue, KV, type ListedLease } from "../messages/mod.ts";
import { EtcdError, prefixRange } from "../mod.ts";
import type { Reader } from "./leases.ts";

/** The most keys that are read of one lock by default. */
const QUEUE_LENGTH_MAX = 1000;
/** Enum values of etcdserverpb.RangeRequest. */
const ASCEND = 1;
const SORT_BY_CREATE = 2;
const SLASH = 0x2f;

export interface QueueEntry {
  readonly kv: KeyValue;
  /** A "blocker" is a key that is not this lock's, but for which all later clients wait. */
  readonly role: "holder" | "waiter" | "blocker";
}

export interface Queue {
  /** The oldest key first. */
  readonly entries: readonly QueueEntry[];
  /** The number of all keys under the lock's name, including those that were not read. */
  readonly keyCount: number;
}

export interface LockState extends Queue {
  /** The key with the lock's own name, if it has a lease. It is independent of the queue. */
  readonly leasedKey: KeyValue | undefined;
  /** False if the user may not read the key with the lock's own name. */
  readonly isKeyRead: boolean;
}

/** Counts the keys of each lock in a list of leases with `only_locks`. The names are sorted, and as `keyText` has them. */
export function lockNamesOf(leases: readonly ListedLease[]): { readonly name: string; readonly keyCount: number }[] {
  const names = leases.flatMap(({ keys }) => keys.map((key) => keyText(key.subarray(0, key.lastIndexOf(SLASH)))));
  const groups = Map.groupBy(names.sort(), (name) => name);
  return Array.from(groups, ([name, { length }]) => ({ name, keyCount: length }));
}

/** Reads the oldest `lengthMax` keys under the name, or all if that is 0. */
export async function readQueue(read: Reader, name: Uint8Array, lengthMax: number = QUEUE_LENGTH_MAX): Promise<Queue> {
  const prefix = concatBytes([name, utf8("/")]);
  const order = { sort_target: SORT_BY_CREATE, sort_order: ASCEND, limit: BigInt(lengthMax) };
  const { kvs, count } = await read(KV.range, { ...prefixRange(prefix), ...order });
  const entries = kvs.map((kv): QueueEntry => {
    const isOwn = kv.lease !== 0n && latin1(kv.key.subarray(prefix.length)) === kv.lease.toString(16);
    if (!isOwn) return { kv, role: "blocker" };
    return { kv, role: kv.create_revision === kvs[0].create_revision ? "holder" : "waiter" };
  });
  return { entries, keyCount: Number(count) };
}

/** Reads both forms of a lock. Rejects if the queue may not be read, unless the leased key shows a holder. */
export async function readLock(read: Reader, name: Uint8Array, lengthMax?: number): Promise<LockState> {
  const found = await unlessDenied(read(KV.range, { key: name }));
  const leasedKey = found?.kvs.find(({ lease }) => lease !== 0n);
  const reading = readQueue(read, name, lengthMax);
  const queue = await (leasedKey === undefined ? reading : unlessDenied(reading));
  return { entries: [], keyCount: 0, ...queue, leasedKey, isKeyRead: found !== undefined };
}

/** Says where no holder was found. A library may keep its lock under any other key. */
export function searchedText(name: Uint8Array, { isKeyRead }: LockState): string {
  const text = keyText(name);
  const ofKey = isKeyRead ? `no leased key ${text}` : `you may not read the key ${text}`;
  return `No holder found: there is no key under ${text}/, and ${ofKey}. A library may use another key.`;
}

export async function unlessDenied<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (error instanceof EtcdError && error.reason === "PERMISSION_DENIED") return undefined;
    throw error;
  }
}
