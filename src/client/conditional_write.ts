/**
 * Writes to keys on condition that they are unchanged, and the one rule for their leases, for `update`, rollback, import and
 * the console alike: a key stays on the lease that it is on now, or on none. Each alternative does harm, so the user has
 * to ask for it:
 *
 * - Deleted or taken off its lease, a lock is free while its holder still works.
 * - Put back on its lease, a key may be a claim that the holder has given up, and blocks others while the holder lives.
 * - Put back without its lease, a lock or a registration never expires.
 * - As a copy under another prefix, a key denies the holder's renewals, which need permission for every key of the lease.
 *
 * An expired lease is never granted again: its holder has been told that it is gone.
 */

import { assert } from "../base/assert.ts";
import type { Compare, Init, RequestOp } from "./messages/mod.ts";

/** Compare.target (frozen: on the wire). */
const MOD_REVISION = 2;

/** What the user asks for. "detach" writes the key without a lease. */
export interface LeasePolicy {
  /** For a key that is on a lease now, and would be deleted or taken off it. */
  readonly held: "skip" | "remove";
  /** For a key that would return to a lease, by whether that still exists. */
  readonly live: "skip" | "attach" | "detach";
  readonly expired: "skip" | "detach";
}

export const SKIP_LEASED: LeasePolicy = { held: "skip", live: "skip", expired: "skip" };
/** For a write whose user has named the key and what becomes of its lease. */
export const ANY_LEASE: LeasePolicy = { held: "remove", live: "attach", expired: "detach" };

export interface KeyWrite {
  readonly key: Uint8Array;
  /** The key as it was read; undefined if it was absent. Its lease may be unknown. */
  readonly current: { readonly mod_revision: bigint; readonly lease?: bigint } | undefined;
  /** Undefined deletes the key. */
  readonly value: Uint8Array | undefined;
  /** 0n: none. Default: the key's own. */
  readonly lease?: bigint | undefined;
}

/** What becomes of a write that moves a key from one lease to another: 0n is none. A part of the policy means "skip". */
export function judgeLease(
  current: bigint,
  wanted: bigint,
  isWantedAlive: boolean,
  policy: LeasePolicy,
): "write" | "detach" | keyof LeasePolicy {
  if (wanted === current) return "write";
  if (current !== 0n && policy.held === "skip") return "held";
  if (wanted === 0n) return "write";
  const state = isWantedAlive ? "live" : "expired";
  return ({ skip: state, attach: "write", detach: "detach" } as const)[policy[state]];
}

/** One transaction. `judgeLease` must have said "write" to all of it. */
export function conditionalWrite(
  writes: readonly KeyWrite[],
  policy: LeasePolicy,
): { compare: Init<Compare>[]; success: Init<RequestOp>[] } {
  for (const { current, value, lease } of writes) {
    const own = current?.lease ?? 0n, wanted = value === undefined ? 0n : lease ?? own;
    assert(judgeLease(own, wanted, true, policy) === "write", "a key changes its lease only on request");
  }
  return writeIfUnchanged(writes);
}

/** As `conditionalWrite` with `ANY_LEASE`, which refuses nothing. A page that uses only this leaves out the policies. */
export function writeIfUnchanged(
  writes: readonly KeyWrite[],
): { compare: Init<Compare>[]; success: Init<RequestOp>[] } {
  return {
    compare: writes.map(({ key, current }) => ({
      key,
      target: MOD_REVISION,
      mod_revision: current?.mod_revision ?? 0n,
    })),
    success: writes.map(({ key, current, value, lease }) => {
      if (value === undefined) return { request_delete_range: { key } };
      // Naming the lease would need permission for all its other keys.
      const keepsLease = current !== undefined && current.lease !== 0n && (lease ?? current.lease) === current.lease;
      return { request_put: keepsLease ? { key, value, ignore_lease: true } : { key, value, lease: lease ?? 0n } };
    }),
  };
}
