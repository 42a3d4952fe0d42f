import { latin1 } from "../../base/bytes.ts";
import type { NamespaceLimits } from "./definition.ts";

export type NamespaceLimit = keyof NamespaceLimits;

/** Sizes are those of keys and values. */
export class NamespaceUsage {
  liveSize = 0;
  keyCount = 0;
  historySize = 0;

  add(liveSize: number, keyCount: number, historySize: number): void {
    this.liveSize += liveSize;
    this.keyCount += keyCount;
    this.historySize += historySize;
  }
}

/** The most that a write can add to a tenant. Negative: the least that it frees. */
export interface Growth {
  size: number;
  keyCount: number;
  /** The same without credit for what it frees under other keys. */
  grossSize: number;
  grossKeyCount: number;
}

/** What one set of limits applies to: a namespace, or one child of a namespace with `each`. */
export class Tenant extends NamespaceUsage {
  readonly prefix: Uint8Array;
  /** Names its account in the scheduler and the memory budget, on every thread. */
  readonly id: string;
  /** Writes that this member has admitted and not answered, and the most that they add. */
  pendingCount = 0;
  pendingSize = 0;
  pendingKeyCount = 0;
  requestCount = 0;
  readonly refusals: Record<NamespaceLimit, number> = { bytes: 0, keys: 0, requestsPerSecond: 0 };
  /** The next child with the same hash. */
  next: Tenant | undefined = undefined;

  /** A token bucket that holds one second of requests. */
  #tokens = Infinity;
  #refilledMs = 0;
  /** The limit, or the lowest usage since that was set below it. */
  #sizeCeiling = Infinity;
  #keyCeiling = Infinity;

  constructor(prefix: Uint8Array) {
    super();
    this.prefix = prefix;
    this.id = latin1(prefix);
  }

  /** Every row has a key, so no bytes means no rows. */
  get isEmpty(): boolean {
    return this.liveSize + this.historySize === 0;
  }

  /** Milliseconds until the next request is within `rate`; 0: it is now. */
  waitMs(rate: number, nowMs: number): number {
    if (nowMs > this.#refilledMs) {
      this.#tokens += (nowMs - this.#refilledMs) * rate / 1000;
      this.#refilledMs = nowMs;
    }
    this.#tokens = Math.min(this.#tokens, rate);
    return this.#tokens >= 1 ? 0 : (1 - this.#tokens) * 1000 / rate;
  }

  countRequest(): void {
    this.requestCount++;
    this.#tokens = Math.max(0, this.#tokens - 1);
  }

  /**
   * The limit that a write would exceed. One that grows no key exceeds none. A transaction that frees as much as it adds
   * is held to the ceiling: two of them may race to delete the same key, and without it could grow a tenant forever.
   */
  exceededBy(growth: Growth, { bytes, keys }: NamespaceLimits): NamespaceLimit | undefined {
    const { liveSize, keyCount } = this;
    if (bytes > 0 && growth.grossSize > 0) {
      this.#sizeCeiling = Math.min(this.#sizeCeiling, Math.max(bytes, liveSize));
      if (liveSize + this.pendingSize + growth.size > (growth.size > 0 ? bytes : this.#sizeCeiling)) return "bytes";
    }
    if (keys > 0 && growth.grossKeyCount > 0) {
      this.#keyCeiling = Math.min(this.#keyCeiling, Math.max(keys, keyCount));
      const countMax = growth.keyCount > 0 ? keys : this.#keyCeiling;
      if (keyCount + this.pendingKeyCount + growth.keyCount > countMax) return "keys";
    }
    return undefined;
  }

  /** `sign`: 1 when a write is admitted, -1 when it is answered. */
  addPending({ size, keyCount }: Growth, sign: 1 | -1): void {
    this.pendingCount += sign;
    this.pendingSize += sign * Math.max(0, size);
    this.pendingKeyCount += sign * Math.max(0, keyCount);
  }

  /** The limits have changed, or counting has ended. */
  resetCeilings(): void {
    this.#sizeCeiling = this.#keyCeiling = Infinity;
  }
}
