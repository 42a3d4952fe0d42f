import { assert } from "../../base/assert.ts";
import { latin1 } from "../../base/bytes.ts";
import { type LimitName, type Limits, NO_LIMITS } from "../../base/namespace_limits.ts";
import { LEASE_COST } from "../../state/keyspace/mod.ts";
import { GrowthRate } from "./growth_rate.ts";

/** The request rate is averaged over this time. */
const RATE_WINDOW_MS = 5000;

/** A limit of the definition, or the tenant's share of the cluster's quota. */
export type RefusalCause = LimitName | "share";

/** An upper bound on what a write adds to a tenant. A negative value means that it frees at least that much. */
export interface Growth {
  size: number;
  keyCount: number;
  /** Like `size` and `keyCount`, but without subtracting what the write frees under other keys. */
  grossSize: number;
  grossKeyCount: number;
  /** Bytes of keys and values that the write's puts turn into history. */
  historySize: number;
  /** The write's cost as the cluster's quota estimates it; 0 if it stores nothing. */
  cost: number;
}

export const NO_GROWTH: Readonly<Growth> = {
  size: 0,
  keyCount: 0,
  grossSize: 0,
  grossKeyCount: 0,
  historySize: 0,
  cost: 0,
};

/** The growth from other writes that precede the one being checked. */
export type Ahead = Pick<Growth, "size" | "keyCount" | "historySize">;

/** What a tenant needs of its namespace. */
export interface TenantOwner {
  readonly name: Uint8Array;
  readonly prefix: Uint8Array;
  readonly isEach: boolean;
  /** Called when the tenant may have become unused, so that it can be evicted. */
  release(tenant: Tenant): void;
}

/** The unit that one set of limits applies to: a namespace, or one child of a namespace with `each`. */
export class Tenant {
  readonly owner: TenantOwner;
  readonly prefix: Uint8Array;
  /** Names the tenant's account in the scheduler and the memory budget, on every thread. */
  readonly id: string;
  limits: Limits;
  /** The limits that the definition sets for this child alone. */
  ownLimits: Partial<Limits> | undefined = undefined;

  /** The bytes of the tenant's current keys and values. `historySize` counts those of superseded revisions. */
  liveSize = 0;
  historySize = 0;
  keyCount = 0;
  /** The size of the tenant's rows, as the cluster's quota counts it. */
  rowsSize = 0;
  /** The current leases that were created through this member since it loaded its state, and its watchers there. */
  leaseCount = 0;
  watcherCount = 0;
  /** The growth rate of `storedSize`, sampled whenever the shares are computed. */
  readonly growthRate: GrowthRate = new GrowthRate();

  /**
   * The number of the tenant's writes that this member has admitted and not completed. The next fields hold the most
   * that these writes can add to its usage.
   */
  pendingCount = 0;
  pendingSize = 0;
  pendingKeyCount = 0;
  pendingHistorySize = 0;
  pendingCost = 0;
  requestCount = 0;
  readonly refusals: Record<RefusalCause, number> = { ...NO_LIMITS, share: 0 };
  /** `Children` uses these: the next child with the same hash, and whether this one may be evicted. */
  next: Tenant | undefined = undefined;
  isIdle = false;

  /** A token bucket that holds one second of requests. */
  #tokens = Infinity;
  #refilledMs = 0;
  /** Requests in the present window and in the one before it. */
  #windowStartMs = 0;
  #windowCount = 0;
  #previousCount = 0;
  /**
   * The ceilings on bytes and keys that `exceededBy` applies to a write that frees as much as it adds. Each is the
   * tenant's limit or, if the tenant already exceeds that, its lowest usage since the limit was set.
   */
  #sizeCeiling = Infinity;
  #keyCeiling = Infinity;

  constructor(owner: TenantOwner, prefix: Uint8Array, limits: Limits) {
    this.owner = owner;
    this.prefix = prefix;
    this.id = latin1(prefix);
    this.limits = limits;
  }

  /** Whether the tenant has no rows. */
  get isEmpty(): boolean {
    return this.rowsSize === 0;
  }

  /** Whether the tenant can be evicted, which would lose only its request rate and statistics. */
  get isUnused(): boolean {
    return this.storedSize + this.watcherCount + this.pendingCount === 0 && this.ownLimits === undefined;
  }

  /** The bytes that count against the tenant's share of the cluster's quota. */
  get storedSize(): number {
    return this.rowsSize + this.leaseCount * LEASE_COST;
  }

  /** The minimum bytes that a compaction and the expiry of the tenant's leases would free. */
  get transientSize(): number {
    return this.historySize + this.leaseCount * LEASE_COST;
  }

  /** Milliseconds until the next request is within the rate limit; 0 if it may run now. */
  waitMs(nowMs: number): number {
    const rate = this.limits.requestsPerSecond;
    if (rate === 0) return 0;
    if (nowMs > this.#refilledMs) {
      this.#tokens += (nowMs - this.#refilledMs) * rate / 1000;
      this.#refilledMs = nowMs;
    }
    this.#tokens = Math.min(this.#tokens, rate);
    return this.#tokens >= 1 ? 0 : (1 - this.#tokens) * 1000 / rate;
  }

  countRequest(nowMs: number): void {
    this.requestCount++;
    this.#tokens = Math.max(0, this.#tokens - 1);
    this.#advanceWindow(nowMs);
    this.#windowCount++;
  }

  /** Admitted requests per second, recently. */
  rate(nowMs: number): number {
    this.#advanceWindow(nowMs);
    const overlap = Math.min(1, 1 - (nowMs - this.#windowStartMs) / RATE_WINDOW_MS);
    return (this.#previousCount * overlap + this.#windowCount) * 1000 / RATE_WINDOW_MS;
  }

  #advanceWindow(nowMs: number): void {
    if (nowMs - this.#windowStartMs < RATE_WINDOW_MS) return;
    const passed = Math.floor((nowMs - this.#windowStartMs) / RATE_WINDOW_MS);
    this.#previousCount = passed === 1 ? this.#windowCount : 0;
    this.#windowCount = 0;
    this.#windowStartMs += passed * RATE_WINDOW_MS;
  }

  /**
   * Returns the limit that a write would exceed, if any. A write that grows no key always passes. A transaction that
   * frees as much as it adds must still stay within the ceiling. Otherwise two of them that race to delete the same key
   * could grow a tenant forever.
   */
  exceededBy(growth: Growth, ahead: Ahead = NO_GROWTH): "bytes" | "keys" | undefined {
    const { liveSize, keyCount, limits: { bytes, keys } } = this;
    if (bytes > 0 && growth.grossSize > 0) {
      this.#sizeCeiling = Math.min(this.#sizeCeiling, Math.max(bytes, liveSize));
      const sizeMax = growth.size > 0 ? bytes : this.#sizeCeiling;
      if (liveSize + this.pendingSize + ahead.size + growth.size > sizeMax) return "bytes";
    }
    if (keys > 0 && growth.grossKeyCount > 0) {
      this.#keyCeiling = Math.min(this.#keyCeiling, Math.max(keys, keyCount));
      const countMax = growth.keyCount > 0 ? keys : this.#keyCeiling;
      if (keyCount + this.pendingKeyCount + ahead.keyCount + growth.keyCount > countMax) return "keys";
    }
    return undefined;
  }

  /** Returns the name of the tenant's limit that would refuse a write, if any. It does not check the rate limit. */
  limitAgainst(growth: Growth, ahead: Ahead = NO_GROWTH): "readOnly" | "bytes" | "keys" | "historyBytes" | undefined {
    if (this.limits.readOnly > 0) return "readOnly";
    const isHistoryFull = growth.cost > 0 && this.isHistoryFull(ahead.historySize);
    return this.exceededBy(growth, ahead) ?? (isHistoryFull ? "historyBytes" : undefined);
  }

  /**
   * Whether the tenant's history reaches its limit with `addedSize` more bytes. Then even puts of new keys are refused,
   * because deletes are always admitted and would turn those keys into more history.
   */
  isHistoryFull(addedSize: number): boolean {
    const { historyBytes } = this.limits;
    return historyBytes > 0 && this.historySize + this.pendingHistorySize + addedSize >= historyBytes;
  }

  /** Counts a write in flight. `sign` is 1 when the write is admitted, and -1 when it completes. */
  addPending({ size, keyCount, historySize, cost }: Growth, sign: 1 | -1): void {
    this.pendingCount += sign;
    this.pendingSize += sign * Math.max(0, size);
    this.pendingKeyCount += sign * Math.max(0, keyCount);
    this.pendingHistorySize += sign * historySize;
    this.pendingCost += sign * cost;
    assert(this.pendingCount >= 0, "a write ends once");
  }

  /** Call it when the limits have changed, or when the initial count of usage has ended. */
  resetCeilings(): void {
    this.#sizeCeiling = this.#keyCeiling = Infinity;
  }
}
