import { compareBytes, EMPTY_BYTES, latin1 } from "../../base/bytes.ts";
import { contains, includes, prefixSpan } from "../../base/key_spans.ts";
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
 * Lists a page of the leases that have a key which the caller may read. Leases have no index by ID or by key, so every
 * page visits all IDs. Only the count needs the keys of all leases too. A lease without keys may be another tenant's, so it needs permission for all keys.
 */
export function* listLeases(reader: Reader, { after, limit, onlyLocks, withoutCount }: LeaseQuery): Steps<LeasePage> {
  const { lessor } = reader;
  const spans = reader.spans();
  const records = lessor.records();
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

  // Only the lowest IDs are kept. One more than the page holds shows that another page follows.
  let ids: bigint[] = [];
  let idMax = BigInt.asUintN(64, -1n);
  const unsignedAfter = BigInt.asUintN(64, after);
  let leaseCount = 0;
  const lowest = (): bigint[] => [...BigUint64Array.from(ids).sort().subarray(0, limit + 1)];
  for (let slot = 0; slot < records.endSlot; slot++) {
    if (++visits >= VISITS_PER_STEP) yield void (visits = 0);
    const id = records.at(slot)?.id;
    if (id === undefined) continue;
    const unsignedId = BigInt.asUintN(64, id);
    const isCandidate = unsignedId > unsignedAfter && unsignedId <= idMax;
    if (withoutCount && !isCandidate) continue;
    if (!listsAll && (yield* describe(id)).keyCount === 0n) continue;
    if (!withoutCount) leaseCount++;
    if (isCandidate && ids.push(id) > 2 * limit) {
      ids = lowest();
      idMax = ids[limit];
    }
  }

  const leases: LeasePage["leases"][number][] = [];
  let size = 0;
  for (const id of lowest().slice(0, limit)) {
    if (size > INSPECTION_RESPONSE_SIZE_MAX) break;
    leases.push(yield* describe(BigInt.asIntN(64, id)));
    for (const key of leases.at(-1)!.keys) size += key.length;
  }
  return { leases, more: ids.length > leases.length, leaseCount: BigInt(leaseCount) };
}
