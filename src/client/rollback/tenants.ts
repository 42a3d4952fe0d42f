/** The tenants of a cluster with namespaces, and what a plan adds to each. */

import { compareBytes, equalBytes, latin1, startsWith } from "../../base/bytes.ts";
import type { Init, NamespaceChild, NamespaceUsageRequest, NamespaceUsageResponse } from "../messages/mod.ts";
import { type Change, growthOf } from "./difference.ts";
import { sizeOf } from "./source.ts";

/** What a row takes of the cluster's quota besides its key and value, at most. */
const ROW_OVERHEAD = 80;
/** What the quota asks for each put of a transaction before it is applied, and the puts in one. */
const PUT_ESTIMATE = 256;
const PUTS_AT_ONCE = 128;
const SLASH = 0x2f;

export interface Tenants {
  /** Ordered by prefix. */
  readonly tenants: readonly NamespaceChild[];
  readonly mayMaintain: boolean;
  /** The cluster's quota; a limit of 0 is none. */
  readonly space: { readonly used: number; readonly limit: number };
}

/** All pages of `Namespaces.usage`, which `call` makes. */
export async function readTenants(
  call: (request: Init<NamespaceUsageRequest>) => Promise<NamespaceUsageResponse>,
  prefix: Uint8Array,
): Promise<Tenants> {
  let page = await call({ prefix });
  const tenants = [...page.tenants];
  while (page.has_more) {
    page = await call({ prefix, after: tenants.at(-1)!.prefix });
    tenants.push(...page.tenants);
  }
  const space = { used: Number(page.quota_used_bytes), limit: Number(page.quota_bytes) };
  return { tenants, mayMaintain: page.may_maintain, space };
}

/** The sum of some changes. */
export class Load {
  /** Growth of the live keys and values, and of the history. */
  size = 0;
  keyCount = 0;
  historySize = 0;
  putCount = 0;
  /** One of them adds bytes, or a key: a quota refuses no other. */
  grows = false;
  creates = false;
  #rowsSize = 0;

  add(change: Change): void {
    const { key, before, after } = change;
    this.size += growthOf(change);
    this.keyCount += Number(after !== undefined) - Number(before !== undefined);
    this.historySize += sizeOf(before) + (after === undefined ? key.length : 0);
    this.#rowsSize += key.length + (after?.value.length ?? 0) + ROW_OVERHEAD;
    if (after !== undefined) this.putCount++;
    this.grows ||= growthOf(change) > 0;
    this.creates ||= before === undefined;
  }

  /** The free quota that they need. Nothing is freed before a compaction. */
  get cost(): number {
    return this.#rowsSize + PUT_ESTIMATE * Math.min(this.putCount, PUTS_AT_ONCE);
  }
}

interface TenantLoad {
  readonly tenant: NamespaceChild;
  readonly load: Load;
}

export class TenantLoads {
  readonly #tenants: readonly NamespaceChild[];
  readonly #parents: readonly NamespaceChild[];
  readonly #loads = new Map<string, TenantLoad>();
  /** The tenants before it sort at or before the last key. */
  #next = 0;

  constructor(tenants: readonly NamespaceChild[]) {
    this.#tenants = tenants.filter(({ is_parent }) => !is_parent);
    this.#parents = tenants.filter(({ is_parent }) => is_parent);
  }

  /** In key order. */
  add(change: Change): void {
    const tenant = this.#find(change.key);
    if (tenant === undefined) return;
    const id = latin1(tenant.prefix);
    if (!this.#loads.has(id)) this.#loads.set(id, { tenant, load: new Load() });
    this.#loads.get(id)!.load.add(change);
  }

  get touched(): TenantLoad[] {
    return [...this.#loads.values()];
  }

  isTenant(prefix: Uint8Array): boolean {
    return this.#tenants.some((tenant) => equalBytes(tenant.prefix, prefix));
  }

  /** The prefixes of the tenants within `prefix` that have keys, or would. */
  coveredBy(prefix: Uint8Array): Uint8Array[] {
    const others = this.#tenants.filter((one) => one.usage!.keys > 0n && !this.#loads.has(latin1(one.prefix)));
    return [...this.touched.map(({ tenant }) => tenant), ...others].map((one) => one.prefix)
      .filter((one) => startsWith(one, prefix)).sort(compareBytes);
  }

  #find(key: Uint8Array): NamespaceChild | undefined {
    const tenants = this.#tenants;
    while (this.#next < tenants.length && compareBytes(tenants[this.#next].prefix, key) <= 0) this.#next++;
    if (this.#next > 0 && startsWith(key, tenants[this.#next - 1].prefix)) return tenants[this.#next - 1];
    const parent = this.#parents.find(({ prefix }) => startsWith(key, prefix));
    const end = parent === undefined ? 0 : key.indexOf(SLASH, parent.prefix.length) + 1;
    // A child that stores nothing yet.
    return end === 0 ? parent : { ...parent!, prefix: key.slice(0, end), usage: undefined };
  }
}
