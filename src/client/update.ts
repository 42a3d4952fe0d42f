/** Compare-and-swap of one key. */

import { wrongType } from "./arguments.ts";
import type { Caller, CallOptions } from "./caller.ts";
import { Entry } from "./entry.ts";
import { EtcdError } from "./error.ts";
import { KV } from "./messages/mod.ts";
import { type Bytes, toBytes } from "./range.ts";
import { modRevision } from "./txn.ts";
import { pause } from "./waiting.ts";

/** Each conflict means that another writer has succeeded, so only a key that never rests reaches this. */
const ATTEMPTS_MAX = 1000;
const BACKOFF_MS_MAX = 200;

/** Gets the current entry, or undefined if the key does not exist, and returns the new value. */
export type Updater = (current: Entry | undefined) => Bytes | Promise<Bytes>;

/** `lease` is asked before each write; undefined keeps the key's lease. */
export async function update(
  caller: Caller,
  key: Uint8Array,
  change: Updater,
  lease: () => Promise<bigint | undefined>,
  options: CallOptions,
): Promise<Entry> {
  if (typeof change !== "function") throw wrongType("the update", "a function", change, "to set a value, use put");
  const read = { request_range: { key } };
  let current = (await caller.call(KV.range, { key }, options)).kvs.at(0);
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const value = toBytes(await change(current && new Entry(current)), "value");
    const { succeeded, responses } = await caller.call(KV.txn, {
      compare: [modRevision(key).is(Number(current?.mod_revision ?? 0))],
      success: [{ request_put: { key, value, lease: await lease() ?? current?.lease } }, read],
    }, options);
    if (succeeded) return new Entry(responses[1].response_range!.kvs[0]);
    await pause(Math.random() * Math.min(BACKOFF_MS_MAX, 2 ** attempt), options.signal);
    current = (await caller.call(KV.range, { key }, options)).kvs.at(0);
  }
  throw new EtcdError("ABORTED", `the key changed during each of ${ATTEMPTS_MAX} attempts to update it`);
}
