import { keyText } from "../../base/text/key_text.ts";
import type { Quota } from "../../state/keyspace/mod.ts";
import { unknownNamesOf } from "./definition.ts";
import type { Directory } from "./directory.ts";
import { committedSize } from "./shares.ts";
import type { Tenant } from "./tenant.ts";

/** The maximum number of tenants in a report. */
export const REPORTED_TENANTS_MAX = 100;
/** This many of the reported tenants are chosen for their size, and the rest for being near a limit. */
const LARGEST_COUNT = 10;

export interface TenantReport {
  /** The namespace's name and the tenant's prefix, as text. */
  readonly name: string;
  readonly prefix: string;
  readonly tenant: Readonly<Tenant>;
  /** The part of its byte or key limit that is used, whichever is larger; 0 without such limits. */
  readonly quotaRatio: number;
}

export interface NamespaceReport {
  readonly namespaceCount: number;
  readonly ignoredCount: number;
  /** The number of active namespaces with fields that this release does not know. */
  readonly partlyEnforcedCount: number;
  /** Tenants whose puts are refused until a compaction. */
  readonly historyFullCount: number;
  /** The sum of all tenants' quotas, as a part of the cluster's. */
  readonly committedRatio: number;
  /** The reported tenants: those nearest to a quota first, then the largest. */
  readonly tenants: readonly TenantReport[];
}

type Candidate = Pick<TenantReport, "tenant" | "quotaRatio">;

export function reportOf({ namespaces, stored }: Directory, quota: Quota): NamespaceReport {
  const order = (a: Candidate, b: Candidate): number =>
    b.quotaRatio - a.quotaRatio || b.tenant.liveSize - a.tenant.liveSize;
  // Also report the largest tenants, since one that fills the cluster with history or leases may be far from its own
  // limits.
  const largest = new Top<Candidate>(LARGEST_COUNT, (a, b) => b.tenant.storedSize - a.tenant.storedSize);
  const nearest = new Top<Candidate>(REPORTED_TENANTS_MAX, order);
  let historyFullCount = 0;
  for (const namespace of namespaces) {
    for (const tenant of namespace.tenants()) {
      if (namespace.definition.isEach && tenant.isUnused && tenant.requestCount === 0) continue;
      const { liveSize, keyCount, limits: { bytes, keys, historyBytes } } = tenant;
      if (historyBytes > 0 && tenant.historySize >= historyBytes) historyFullCount++;
      const candidate = { tenant, quotaRatio: Math.max(bytes && liveSize / bytes, keys && keyCount / keys) };
      largest.add(candidate);
      nearest.add(candidate);
    }
  }
  const tenants = [...new Set([...largest.items, ...nearest.items])].slice(0, REPORTED_TENANTS_MAX).sort(order);
  return {
    namespaceCount: namespaces.length,
    ignoredCount: stored.size - namespaces.length,
    partlyEnforcedCount: namespaces.filter(({ definition }) => unknownNamesOf(definition).length > 0).length,
    historyFullCount,
    committedRatio: committedSize(namespaces) / quota.limit,
    tenants: tenants.map((one) => ({
      ...one,
      name: keyText(one.tenant.owner.name),
      prefix: keyText(one.tenant.prefix),
    })),
  };
}

/** Collects the `count` smallest items by a comparison function. */
class Top<Item> {
  readonly #count: number;
  readonly #order: (a: Item, b: Item) => number;
  #items: Item[] = [];
  #least: Item | undefined = undefined;

  constructor(count: number, order: (a: Item, b: Item) => number) {
    this.#count = count;
    this.#order = order;
  }

  add(item: Item): void {
    if (this.#least !== undefined && this.#order(item, this.#least) >= 0) return;
    if (this.#items.push(item) < 2 * this.#count) return;
    this.#items = this.items;
    this.#least = this.#items.at(-1);
  }

  get items(): Item[] {
    return this.#items.sort(this.#order).slice(0, this.#count);
  }
}
