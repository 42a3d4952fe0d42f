import { compareBytes, EMPTY_BYTES, latin1 } from "../../base/bytes.ts";
import { contains, includes, prefixSpan } from "../../base/key_spans.ts";
import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import type { Steps } from "../../base/steps.ts";
import { INSPECTION_RESPONSE_SIZE_MAX } from "./limits.ts";
import type { Reader } from "./reader.ts";

/** The number of leases and keys that one step visits. */
const VISITS_PER_STEP = 1000;
/** The most keys of locks that are listed for one lease. */
const LOCK_KEYS_MAX = 100;

export interface LeaseQuery {
  /** The ID of the last lease before this page; 0 for the first page. */
  readonly after: bigint;
  readonly limit: number;
  readonly onlyLocks: boolean;
  readonly withoutCount: boolean;
}

export interface LeasePage {
  readonly leases: readonly { readonly id: bigint; readonly keyCount: bigint; readonly keys: Uint8Array[] }[];
  readonly more: boolean;
  readonly leaseCount: bigint;
}

/**
 * Lists a page of the leases that have a key which the caller may read. A lease without keys may be another tenant's, so
 * it needs permission for all keys. Leases have no index by key, so the count visits all of them.
 */
export function* listLeases(reader: Reader, { after, limit, onlyLocks, withoutCount }: LeaseQuery): Steps<LeasePage> {
  const { lessor } = reader;
  const spans = reader.spans();
  const listsAll = !onlyLocks && contains(spans, prefixSpan(EMPTY_BYTES));
  let visits = 0;

  function* describe(id: bigint): Steps<LeasePage["leases"][number]> {
    const nextKeys = lessor.keyPortions(id);
    const suffix = onlyLocks ? `/${id.toString(16)}` : "";
    let keys: Uint8Array[] = [];
    let keyCount = 0;
    for (let portion; (portion = nextKeys(VISITS_PER_STEP)).length > 0;) {
      const found = portion.filter((key) => includes(spans, key) && (!onlyLocks || latin1(key).endsWith(suffix)));
      keyCount += found.length;
      keys = [...keys, ...found].sort(compareBytes).slice(0, onlyLocks ? LOCK_KEYS_MAX : 1).map((key) => key.slice());
      if ((visits += portion.length) >= VISITS_PER_STEP) yield void (visits = 0);
    }
    return { id, keyCount: BigInt(keyCount), keys };
  }

  /** Returns undefined for a lease that is not listed. */
  function* listed(id: bigint): Steps<LeasePage["leases"][number] | undefined> {
    if (++visits >= VISITS_PER_STEP) yield void (visits = 0);
    if (!lessor.has(id)) return undefined;
    const lease = yield* describe(id);
    return listsAll || lease.keyCount > 0n ? lease : undefined;
  }

  const order = lessor.idOrder();
  while (!order.step(JOB_STEP_BUDGET)) yield;

  let leaseCount = listsAll && !withoutCount ? lessor.leaseCount : 0;
  if (!listsAll && !withoutCount) {
    for (const id of order.after(0n)) if ((yield* listed(id)) !== undefined) leaseCount++;
  }

  const leases: LeasePage["leases"][number][] = [];
  let size = 0;
  for (const id of order.after(after)) {
    const lease = yield* listed(id);
    if (lease === undefined) continue;
    if (leases.length === limit || size > INSPECTION_RESPONSE_SIZE_MAX) {
      return { leases, more: true, leaseCount: BigInt(leaseCount) };
    }
    leases.push(lease);
    for (const key of lease.keys) size += key.length;
  }
  return { leases, more: false, leaseCount: BigInt(leaseCount) };
}
