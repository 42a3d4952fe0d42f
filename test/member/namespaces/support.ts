import { latin1 } from "../../../src/base/bytes.ts";
import type { Namespace } from "../../../src/member/mod.ts";
import { RecordView, type Store } from "../../../src/state/mvcc/mod.ts";

/** By a tenant's prefix: live bytes, keys, history bytes, and bytes of the quota. */
export type Usages = Record<string, [number, number, number, number]>;

export function usagesOf(namespaces: readonly Namespace[]): Usages {
  const tenants = namespaces.flatMap((namespace) => [...namespace.tenants()]).filter(({ isEmpty }) => !isEmpty);
  return Object.fromEntries(
    tenants.map((one) => [one.id, [one.liveSize, one.keyCount, one.historySize, one.rowsSize]]),
  );
}

/** Computes the usages by a pass over the history. No compaction may be running. */
export function recount(store: Store, namespaces: readonly Namespace[]): Usages {
  const usages: Usages = {};
  const record = new RecordView();
  for (let row = store.nextRow(0); row < store.endRow; row = store.nextRow(row)) {
    store.readRecord(row, record);
    const key = latin1(record.key());
    const owner = namespaces.find(({ prefix }) => key.startsWith(latin1(prefix)));
    if (owner === undefined || store.isTombstone(row)) continue;
    const childEnd = owner.definition.isEach ? key.indexOf("/", owner.prefix.length) + 1 : 0;
    const usage = usages[key.slice(0, childEnd || owner.prefix.length)] ??= [0, 0, 0, 0];
    const size = key.length + record.value().length;
    if (store.isLive(row)) [usage[0], usage[1]] = [usage[0] + size, usage[1] + 1];
    else usage[2] += size;
    usage[3] += store.storedSizeOf(row);
  }
  return usages;
}
