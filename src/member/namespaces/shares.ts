/**
 * Each tenant's share of the cluster's quota, which keeps one tenant from raising the NOSPACE alarm for all. A tenant's
 * excess is what it stores beyond its share. The quota's usage decides which tenants are refused:
 *
 *     0        SHARE_RESERVE_RATIO   SHARE_START_RATIO      halfway              SHARE_END_RATIO   1
 *     | nobody | see below           | the largest excess,  | every tenant       | every tenant    | NOSPACE
 *     |        |                     | then smaller ones    | beyond its share   |                 |
 *
 * The shares add up to the space below SHARE_START_RATIO, so at least one tenant has an excess once the cluster is past
 * it.
 *
 * A tenant may use the shares that others leave unused, and only a compaction takes that space back. So from
 * SHARE_RESERVE_RATIO on, one tenant's history and leases may not take the space that the others are expected to need
 * until the next compaction:
 * - A tenant whose history and leases alone exceed its share is checked as if that reserved space were already used.
 * - If tenants have borrowed so much that not all expected growth fits, the remaining space is divided in proportion to
 *   their shares.
 */
import { AlarmType, type Keyspace } from "../../state/keyspace/mod.ts";
import {
  claimableSize,
  refusedExcess,
  SHARE_END_RATIO,
  SHARE_RESERVE_RATIO,
  SHARE_START_RATIO,
  tenantsSpace,
} from "../space/mod.ts";
import { CompactionPace } from "./compaction_pace.ts";
import { LeaseAccount } from "./lease_owners.ts";
import type { Namespace } from "./namespace.ts";
import type { Tenant } from "./tenant.ts";

const LEVEL_PRECISION = 0.001;
/** The shares are computed again when the usage has changed by this part of the quota, or after this time. */
const SURVEY_CHANGE_RATIO = 0.001;
const SURVEY_MS_MAX = 1000;

/** The division of the quota at one moment, among the tenants that store anything. */
export class Division {
  /** The most by which a tenant exceeds its share. */
  readonly excessMax: number = 0;
  /** Bytes that tenants will add within their shares, at their recent rates, until they hold `historyMs` of history. */
  readonly reservedSize: number = 0;
  /**
   * The fraction of its share that a tenant's history and leases may fill. It is Infinity if the expected growth of all
   * tenants fits in the quota.
   */
  readonly level: number = Infinity;
  readonly #space: number;
  readonly #count: number;
  readonly #claimFactor: number;
  readonly #equalPart: number;

  /** `addedSize` is planned growth, which counts as used space but changes no tenant's share. */
  constructor(
    namespaces: readonly Namespace[],
    accounts: Iterable<LeaseAccount>,
    used: number,
    limit: number,
    nowMs: number,
    historyMs: number,
    addedSize: number,
  ) {
    const tenants = [...namespaces.flatMap((namespace) => [...namespace.tenants()]), ...accounts].filter((one) =>
      one.storedSize > 0
    );
    const sum = (valueOf: (tenant: Tenant) => number): number => tenants.reduce((sum, one) => sum + valueOf(one), 0);
    this.#space = tenantsSpace(limit, Math.max(0, used - sum(({ storedSize }) => storedSize)));
    this.#count = Math.max(1, tenants.length);
    const claimed = sum((tenant) => this.#claimOf(tenant));
    this.#claimFactor = claimed === 0 ? 1 : Math.min(1, claimableSize(this.#space) / claimed);
    this.#equalPart = (this.#space - claimed * this.#claimFactor) / this.#count;
    // Growth is not sampled while a namespace is being counted, since its size then grows without any write.
    const isCounting = namespaces.some((namespace) => namespace.isCounting);
    const needs: Need[] = [];
    for (const tenant of tenants) {
      const { storedSize: stored, transientSize } = tenant;
      const share = this.shareOf(tenant);
      const history = isCounting ? 0 : tenant.growthRate.sample(stored, nowMs) * historyMs;
      const size = Math.min(share - stored, history - transientSize);
      this.excessMax = Math.max(this.excessMax, stored - share);
      if (size <= 0) continue;
      needs.push({ stored, share, size });
      this.reservedSize += size;
    }
    const free = SHARE_END_RATIO * limit - used - addedSize;
    if (this.reservedSize > free) this.level = levelOf(needs, free);
  }

  /** Returns a tenant's share in bytes, or Infinity if the cluster has no quota. */
  shareOf(tenant: Tenant): number {
    if (this.#space === Infinity) return Infinity;
    return Math.floor(Math.min(this.#space, this.#claimOf(tenant) * this.#claimFactor + this.#equalPart));
  }

  #claimOf(tenant: Tenant): number {
    if (tenant instanceof LeaseAccount) return 0;
    const { bytes } = tenant.limits;
    return bytes > 0 ? Math.min(bytes, this.#space) : this.#space / this.#count;
  }
}

/** A tenant's stored bytes, its share, and the growth (`size`) that is expected within that share. */
interface Need {
  readonly stored: number;
  readonly share: number;
  readonly size: number;
}

/** Finds the fraction of their shares to which all tenants can grow within `free` bytes (max-min fairness). */
function levelOf(needs: readonly Need[], free: number): number {
  let low = 0;
  let high = 1;
  while (high - low > LEVEL_PRECISION) {
    const level = (low + high) / 2;
    let taken = 0;
    for (const { stored, share, size } of needs) taken += Math.max(0, Math.min(size, level * share - stored));
    if (taken > free) high = level;
    else low = level;
  }
  return high;
}

/** The predicted effect of planned writes. Sizes are differences, and may be negative. */
export interface Outlook {
  readonly usedSize: number;
  readonly survey: Division;
  readonly changeOf: (tenant: Tenant) => Pick<Tenant, "storedSize" | "transientSize">;
}

export class Shares {
  /** The quota cost of all tenants' writes in flight. */
  pendingCost = 0;
  readonly #keyspace: Keyspace;
  /**
   * Whether `--quota-auto-compaction` is on. It frees history on demand, so no space is reserved for expected growth,
   * and history does not count against a tenant's share.
   */
  readonly #compactsForSpace: boolean;
  readonly #accounts: () => Iterable<LeaseAccount>;
  readonly #pace = new CompactionPace();
  #last: { survey: Division; namespaces: readonly Namespace[]; used: number; atMs: number } | undefined = undefined;

  constructor(keyspace: Keyspace, compactsForSpace: boolean, accounts: () => Iterable<LeaseAccount>) {
    this.#accounts = accounts;
    this.#compactsForSpace = compactsForSpace;
    this.#keyspace = keyspace;
  }

  /**
   * Whether to refuse a tenant's write that takes `cost` bytes of the quota. It is false under a NOSPACE alarm, so that
   * the client gets etcd's own error.
   */
  refuses(namespaces: readonly Namespace[], tenant: Tenant, cost: number, nowMs: number, outlook?: Outlook): boolean {
    const { quota, alarms, store } = this.#keyspace;
    if (quota.limit === Infinity) return false;
    this.#pace.observe(store.compactRevision, nowMs);
    const ahead = outlook?.usedSize ?? 0;
    const isPastEnd = this.#isPast(SHARE_END_RATIO, ahead + cost);
    const startRatio = this.#compactsForSpace ? SHARE_START_RATIO : SHARE_RESERVE_RATIO;
    if (!(isPastEnd || this.#isPast(startRatio, ahead)) || alarms.isRaised(AlarmType.NOSPACE)) return false;
    if (isPastEnd) return true;
    const survey = outlook?.survey ?? this.#recentSurvey(namespaces, nowMs);
    const share = survey.shareOf(tenant);
    const change = outlook?.changeOf(tenant);
    const transientSize = tenant.transientSize + (change?.transientSize ?? 0);
    if (!this.#compactsForSpace && transientSize > survey.level * share) return true;
    const compactedSize = this.#compactsForSpace ? tenant.historySize + (change?.transientSize ?? 0) : 0;
    const excess = tenant.storedSize + (change?.storedSize ?? 0) + tenant.pendingCost - compactedSize - share;
    const reserved = !this.#compactsForSpace && transientSize > share ? survey.reservedSize : 0;
    if (excess <= 0 || !this.#isPast(SHARE_START_RATIO, ahead + reserved)) return false;
    return excess >= refusedExcess(survey.excessMax, (quota.used + this.pendingCost + ahead + reserved) / quota.limit);
  }

  /**
   * Whether a write of this cost is exempt from its tenant's share if it adds only history, because
   * `--quota-auto-compaction` will free that history. False while shares are not enforced at all.
   */
  compactsFor(cost: number): boolean {
    return this.#compactsForSpace && this.#isPast(SHARE_START_RATIO, 0) && !this.#isPast(SHARE_END_RATIO, cost);
  }

  /** Whether the tenant's writes are refused for its share. Very small writes may still pass. */
  isExceeded(namespaces: readonly Namespace[], tenant: Tenant, nowMs: number): boolean {
    return this.refuses(namespaces, tenant, SURVEY_CHANGE_RATIO * this.#keyspace.quota.limit, nowMs);
  }

  /** Computes the shares, which takes a pass over all tenants. */
  survey(namespaces: readonly Namespace[], nowMs: number, addedSize = 0): Division {
    const { used, limit } = this.#keyspace.quota;
    return new Division(namespaces, this.#accounts(), used, limit, nowMs, this.#pace.historyMs(nowMs), addedSize);
  }

  /** Whether usage plus `cost` exceeds this part of the quota. Rows that a running compaction removes do not count. */
  #isPast(ratio: number, cost: number): boolean {
    const { quota } = this.#keyspace;
    return !quota.hasRoomFor(this.pendingCost + cost + (1 - ratio) * quota.limit);
  }

  #recentSurvey(namespaces: readonly Namespace[], nowMs: number): Division {
    const { quota } = this.#keyspace;
    const last = this.#last;
    const used = quota.used;
    const isRecent = last?.namespaces === namespaces && nowMs - last.atMs < SURVEY_MS_MAX &&
      Math.abs(used - last.used) < SURVEY_CHANGE_RATIO * quota.limit;
    if (isRecent) return last.survey;
    this.#last = { survey: this.survey(namespaces, nowMs), namespaces, used, atMs: nowMs };
    return this.#last.survey;
  }
}

/** The sum of all tenants' limits on bytes and history. A namespace without children counts as one tenant. */
export function committedSize(namespaces: readonly Namespace[]): number {
  let sum = 0;
  for (const namespace of namespaces) {
    const tenants = namespace.children();
    for (const { limits } of tenants.length > 0 ? tenants : [namespace.rest]) sum += limits.bytes + limits.historyBytes;
  }
  return sum;
}
