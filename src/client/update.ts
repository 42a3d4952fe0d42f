/** Compare-and-swap of one key. */

import { latin1 } from "../base/bytes.ts";
import { Backoff } from "../base/time/backoff.ts";
import { wrongType } from "./arguments.ts";
import type { Caller, CallOptions } from "./caller.ts";
import { writeIfUnchanged } from "./conditional_write.ts";
import { Entry } from "./entry.ts";
import { EtcdError } from "./error.ts";
import { grantOnce } from "./lease.ts";
import { Lines } from "./lines.ts";
import { KV, Lease } from "./messages/mod.ts";
import { type Bytes, toBytes } from "./range.ts";
import { pause } from "./waiting.ts";

/** Each conflict means that another writer has succeeded, so only a constantly changing key reaches this limit. */
const ATTEMPTS_MAX = 1000;
const BACKOFF_MS_MAX = 200;
/**
 * One update blocks the next update of the same key for at most this long. The queue only avoids conflicts, and must
 * not deadlock if one updater awaits another.
 */
const TURN_MS_MAX = 1000;
/** A lease granted for an update is replaced once retries have used up this fraction of its TTL. */
const LEASE_AGE_MAX = 0.1;

// As unique symbols, SKIP and DELETE would be widened to `symbol` in `() => DELETE`, which then would not compile.

/** Returned by the function of `update` to leave the key as it is. */
export const SKIP = Symbol.for("keelson.skip") as symbol & { readonly description: "keelson.skip" };
/** Returned by the function of `update` to delete the key. */
export const DELETE = Symbol.for("keelson.delete") as symbol & { readonly description: "keelson.delete" };

/** Gets the current entry, or undefined if the key does not exist, and returns the new value. */
export type Updater = (current: Entry | undefined) => Bytes | Promise<Bytes>;

/** An `Updater` that may also return `SKIP` or `DELETE`. */
export type OptionalUpdater = (
  current: Entry | undefined,
) => Bytes | typeof SKIP | typeof DELETE | Promise<Bytes | typeof SKIP | typeof DELETE>;

/** The lease for an updated key: a lease ID, the TTL of a new lease, or undefined to keep the current lease. */
export type LeaseChoice = bigint | { readonly TTL: bigint } | undefined;

/** Runs a client's updates. Updates of the same key are queued, since all but one would conflict. */
export class Updates {
  readonly #caller: Caller;
  readonly #lines = new Lines();
  /** The `performance.now()` time at which an update last got a response from the cluster. */
  #reachedMs = 0;

  constructor(caller: Caller) {
    this.#caller = caller;
  }

  async run(
    key: Uint8Array,
    change: OptionalUpdater,
    lease: LeaseChoice,
    options: CallOptions,
  ): Promise<Entry | undefined> {
    if (typeof change !== "function") throw wrongType("the update", "a function", change, "to set a value, use put");
    const caller = this.#caller;
    const { signal } = options;
    const beganMs = performance.now();
    const step: OptionalUpdater = (current) => {
      this.#reachedMs = performance.now();
      return caller.waitFor(change(current), signal);
    };
    let leave = () => {};
    let timer: ReturnType<typeof setTimeout> | undefined;
    try {
      leave = await this.#lines.enter(latin1(key), signal, caller.closed);
      timer = setTimeout(leave, TURN_MS_MAX);
      return await update(caller, key, step, lease, options, Math.max(beganMs, this.#reachedMs));
    } catch (error) {
      return await caller.fail(error, signal);
    } finally {
      clearTimeout(timer);
      leave();
    }
  }
}

/** Runs the compare-and-swap loop. The connect timeout of the first read counts from `sinceMs`. */
async function update(
  caller: Caller,
  key: Uint8Array,
  change: OptionalUpdater,
  lease: LeaseChoice,
  options: CallOptions,
  sinceMs: number,
): Promise<Entry | undefined> {
  /** A lease that was granted for this update, and certainly holds no key. */
  let spare: { readonly ID: bigint; readonly staleMs: number } | undefined;
  /** Revokes the unused lease. If that fails, the lease expires with its TTL. */
  const dropSpare = () => spare && caller.call(Lease.revoke, { ID: spare.ID }).catch(() => {});
  const leaseId = async (): Promise<bigint | undefined> => {
    if (typeof lease !== "object") return lease;
    if (spare === undefined || performance.now() > spare.staleMs) {
      const { ID, TTL } = await grantOnce(caller, lease.TTL, options);
      void dropSpare();
      spare = { ID, staleMs: performance.now() + LEASE_AGE_MAX * 1000 * Number(TTL) };
    }
    return spare.ID;
  };
  const backoff = new Backoff(1, BACKOFF_MS_MAX);
  try {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const current = (await caller.call(KV.range, { key }, attempt === 0 ? { ...options, sinceMs } : options)).kvs.at(
        0,
      );
      const result = await change(current && new Entry(current));
      if (result === SKIP || (result === DELETE && current === undefined)) return current && new Entry(current);
      const value = result === DELETE ? undefined : toBytes(result as Bytes, "value");
      const { compare, success } = writeIfUnchanged([{ key, current, value, lease: value && await leaseId() }]);
      const request = { compare, success: [...success, { request_range: { key } }] };
      const { succeeded, responses } = await caller.call(KV.txn, request, options).catch((error: EtcdError) => {
        // Do not revoke the lease if the write may have been applied, because that would delete the key.
        if (error.applied !== "no") spare = undefined;
        throw error;
      });
      if (succeeded) {
        if (result === DELETE) return undefined;
        spare = undefined;
        return new Entry(responses[1].response_range!.kvs[0]);
      }
      await pause(Math.random() * backoff.next(), options.signal, caller.closed);
    }
  } finally {
    void dropSpare();
  }
  throw new EtcdError("ABORTED", `the key changed during each of ${ATTEMPTS_MAX} attempts to update it`);
}
