/**
 * Predicts whether NamespaceGate would admit a series of writes, of which only the totals are known. The prediction
 * adds nothing to a tenant's usage, and reserves no quota.
 */
import { startsWith } from "../../base/bytes.ts";
import type { Directory } from "./directory.ts";
import type { Namespace } from "./namespace.ts";
import { refusalText, tenantText } from "./refusal.ts";
import type { Outlook, Shares } from "./shares.ts";
import { type Growth, NO_GROWTH, type Tenant } from "./tenant.ts";

/** The approximate bytes that a row takes of the cluster's quota besides its key and value. */
const ROW_OVERHEAD = 64;

/** A load is the totals of some planned changes to keys (see keelson.v1.PlanPart). This is the empty load. */
export const NO_LOAD = {
  creates: 0,
  updates: 0,
  deletes: 0,
  putBytes: 0,
  putKeyBytes: 0,
  addedBytes: 0,
  replacedBytes: 0,
  deletedBytes: 0,
  deletedKeyBytes: 0,
};

export type Load = Readonly<typeof NO_LOAD>;

/** The totals of a group of planned writes. All belong to the same tenant as `key`, or all to no tenant. */
export interface KeyedLoad extends Load {
  readonly key: Uint8Array;
}

export function sumOf(loads: readonly Load[]): Load {
  const sum = { ...NO_LOAD };
  const names = Object.keys(sum) as (keyof Load)[];
  for (const load of loads) for (const name of names) sum[name] += load[name];
  return sum;
}

export function putCountOf({ creates, updates }: Load): number {
  return creates + updates;
}

/** Returns the bytes that a load takes of the cluster's quota. */
export function chargedSizeOf(load: Load): number {
  return load.putBytes + ROW_OVERHEAD * putCountOf(load);
}

/** Returns the bytes that a load takes on disk, where each delete adds a tombstone. */
export function storedSizeOf(load: Load): number {
  return chargedSizeOf(load) + load.deletedKeyBytes + ROW_OVERHEAD * load.deletes;
}

function historySizeOf({ replacedBytes, deletedBytes }: Load): number {
  return replacedBytes + deletedBytes;
}

/**
 * Returns the changes of a load that have been written by the time of its last put. These exclude the deletes, which
 * run afterwards, unless the puts alone would exceed the tenant's limits.
 */
function upToLastPut(tenant: Tenant, load: Load): Load {
  const { addedBytes: size, creates: keyCount } = load;
  const growth = { ...NO_GROWTH, size, keyCount, grossSize: size, grossKeyCount: keyCount };
  return tenant.exceededBy(growth) === undefined ? { ...load, deletes: 0, deletedBytes: 0 } : load;
}

/**
 * Returns the namespaces within `prefix`, or the enclosing `each` namespace if `prefix` can span several of its
 * children. The returned prefixes are relative to `prefix`.
 */
export function scopesOf(directory: Directory, prefix: Uint8Array): { prefix: Uint8Array; each: boolean }[] {
  const around = directory.find(prefix);
  const selectsChildren = around?.isEach && around.tenantPrefix(prefix).length === around.prefix.length;
  const within = (one: Namespace): boolean =>
    one === around ? selectsChildren === true : startsWith(one.prefix, prefix);
  return directory.namespaces.filter(within).map((one) => ({
    prefix: one.prefix.subarray(prefix.length),
    each: one.isEach,
  }));
}

/**
 * Predicts the effect of planned writes on tenants. It is valid only within one event-loop iteration. In its methods,
 * `compactedSize` is the bytes that automatic compaction frees meanwhile, or undefined without such compaction.
 */
export class TenantForecast {
  readonly #directory: Directory;
  readonly #shares: Shares;
  readonly #nowMs: number;
  readonly #loads = new Map<Tenant, Load>();
  /** The quota bytes of all loads, including those outside any tenant. */
  readonly #chargedSize: number;

  constructor(directory: Directory, shares: Shares, nowMs: number, loads: readonly KeyedLoad[]) {
    this.#directory = directory;
    this.#shares = shares;
    this.#nowMs = nowMs;
    this.#chargedSize = chargedSizeOf(sumOf(loads));
    for (const load of loads) {
      const tenant = directory.find(load.key)?.obtain(load.key);
      if (tenant === undefined) continue;
      this.#loads.set(tenant, sumOf([this.#loads.get(tenant) ?? NO_LOAD, load]));
      tenant.owner.release(tenant);
    }
  }

  /** For each tenant whose own limits would refuse a write, a text that names the limit. */
  limitRefusals(isMaintenance: boolean): string[] {
    return [...this.#loads].flatMap(([tenant, load]) => {
      // Check the last byte and the last key that are added, as if everything else had been written already.
      const size = Math.min(1, load.addedBytes);
      const keyCount = Math.min(1, load.creates);
      const last: Growth = { ...NO_GROWTH, size, keyCount, grossSize: size, grossKeyCount: keyCount };
      const net = {
        size: load.putBytes - load.replacedBytes - load.deletedBytes,
        keyCount: load.creates - load.deletes,
      };
      const historySize = historySizeOf(upToLastPut(tenant, load));
      const ahead = { size: net.size - size, keyCount: net.keyCount - keyCount, historySize };
      const cause = isMaintenance
        ? tenant.exceededBy(last, ahead)
        : tenant.limitAgainst({ ...last, cost: putCountOf(load) }, ahead);
      if (cause === undefined) return [];
      const added = { bytes: net.size, keys: net.keyCount, historyBytes: historySize, readOnly: 0 }[cause];
      return [`${refusalText(tenant, cause)}${added > 0 ? `, and the changes add ${added}` : ""}`];
    });
  }

  /** The tenants whose last put would be refused for exceeding their share of the cluster's quota. */
  shareRefusals(compactedSize: number | undefined): string[] {
    const loads = new Map([...this.#loads].map(([tenant, load]) => [tenant, upToLastPut(tenant, load)]));
    const outlook = this.#outlook(compactedSize, loads);
    return [...this.#loads].filter(([tenant, load]) =>
      putCountOf(load) > 0 && this.#shares.refuses(this.#directory.namespaces, tenant, 0, this.#nowMs, outlook)
    ).map(([tenant]) => tenantText(tenant));
  }

  /** The tenants that the writes touch, and whose puts would be refused afterwards until a compaction. */
  ownRefused(compactedSize: number | undefined): string[] {
    const outlook = this.#outlook(compactedSize, this.#loads);
    return [...this.#loads].filter(([tenant, load]) =>
      tenant.isHistoryFull(historySizeOf(load)) ||
      this.#shares.refuses(this.#directory.namespaces, tenant, 0, this.#nowMs, outlook)
    ).map(([tenant]) => tenantText(tenant));
  }

  /** Returns how many other tenants, which can write now, would be refused as a result of the planned writes. */
  othersRefused(compactedSize: number | undefined): "none" | "some" | "all" {
    const { namespaces } = this.#directory;
    const outlook = this.#outlook(compactedSize, this.#loads);
    const writing = namespaces.flatMap((namespace) => [...namespace.tenants()]).filter((tenant) =>
      tenant.storedSize > 0 && !this.#loads.has(tenant) && !this.#shares.refuses(namespaces, tenant, 0, this.#nowMs)
    );
    const refused = writing.filter((tenant) => this.#shares.refuses(namespaces, tenant, 0, this.#nowMs, outlook));
    if (refused.length === 0) return "none";
    return refused.length < writing.length ? "some" : "all";
  }

  #outlook(compactedSize: number | undefined, loads: ReadonlyMap<Tenant, Load>): Outlook {
    const usedSize = this.#chargedSize - (compactedSize ?? 0);
    return {
      usedSize,
      survey: this.#shares.survey(this.#directory.namespaces, this.#nowMs, usedSize),
      changeOf: (tenant) => {
        const load = loads.get(tenant) ?? NO_LOAD;
        const history = historySizeOf(load);
        const compacted = compactedSize === undefined ? 0 : tenant.historySize + history;
        return { storedSize: chargedSizeOf(load) - compacted, transientSize: history - compacted };
      },
    };
  }
}
