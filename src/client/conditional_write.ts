/**
 * Builds compare-and-swap writes for `update`, rollback, import and the console, which all follow one lease rule: a key
 * keeps the lease that it has now, or stays without one. Each alternative can do harm, so the user must ask for it:
 *
 * - If a lock's key is deleted or detached from its lease, the lock is free while its holder still works.
 * - If a key is reattached to its old lease, a lock that was released blocks others for as long as the lease is
 *   renewed.
 * - If a key is restored without its lease, a lock or a registration never expires.
 * - If a copy under another prefix joins the lease, the holder's renewals may be denied, because they need permission
 *   for every key of the lease.
 *
 * An expired lease is never granted again, because its holder has been told that it is gone.
 */

import { assert } from "../base/assert.ts";
import type { Compare, Init, RequestOp } from "./messages/mod.ts";

/** Compare.target (frozen: on the wire). */
const MOD_REVISION = 2;

/** The exceptions to the lease rule that the user has chosen. "detach" writes the key without a lease. */
export interface LeasePolicy {
  /** Applies to a key that has a lease now, and would be deleted or detached from it. */
  readonly held: "skip" | "remove";
  /** Applies to a key that would be attached to a lease that still exists. */
  readonly live: "skip" | "attach" | "detach";
  /** Applies to a key that would be attached to a lease that no longer exists. */
  readonly expired: "skip" | "detach";
}

export const SKIP_LEASED: LeasePolicy = { held: "skip", live: "skip", expired: "skip" };
/** Allows every change of lease. It suits a write for which the user has explicitly chosen the key and its lease. */
export const ANY_LEASE: LeasePolicy = { held: "remove", live: "attach", expired: "detach" };

export interface KeyWrite {
  readonly key: Uint8Array;
  /** The key as it was read; undefined if it was absent. Its lease may be unknown. */
  readonly current: { readonly mod_revision: bigint; readonly lease?: bigint } | undefined;
  /** The value to write, or undefined to delete the key. */
  readonly value: Uint8Array | undefined;
  /** The lease to attach, or 0n for none. By default the key keeps its lease. */
  readonly lease?: bigint | undefined;
}

/**
 * Applies `policy` to a write that moves a key from the lease `current` to `wanted`, where 0n means no lease. If the
 * write must be skipped, returns the name of the policy field that forbids it.
 */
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

/** Builds one transaction that applies `writes` if their keys are unchanged. `judgeLease` must allow each of them. */
export function conditionalWrite(
  writes: readonly KeyWrite[],
  policy: LeasePolicy,
): { compare: Init<Compare>[]; success: Init<RequestOp>[] } {
  for (const { current, value, lease } of writes) {
    const own = current?.lease ?? 0n;
    const wanted = value === undefined ? 0n : lease ?? own;
    assert(judgeLease(own, wanted, true, policy) === "write", "a key changes its lease only on request");
  }
  return writeIfUnchanged(writes);
}

/** Equals `conditionalWrite` with `ANY_LEASE`. It is separate so that a bundler can leave out the policy code. */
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
      // Use `ignore_lease`, because a put that names the lease needs permission for all its other keys.
      const keepsLease = current !== undefined && current.lease !== 0n && (lease ?? current.lease) === current.lease;
      return { request_put: keepsLease ? { key, value, ignore_lease: true } : { key, value, lease: lease ?? 0n } };
    }),
  };
}
