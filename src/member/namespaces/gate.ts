import { assert } from "../../base/assert.ts";
import { bytesFromLatin1, EMPTY_BYTES } from "../../base/bytes.ts";
import { runThrough, type Steps } from "../../base/steps.ts";
import type { Clock } from "../../io/clock.ts";
import { putCost, txnCost } from "../../state/apply/mod.ts";
import { type Keyspace, LEASE_COST } from "../../state/keyspace/mod.ts";
import { BudgetShare } from "../../transport/admission/mod.ts";
import type { DeleteRangeRequest, PutRequest, TxnRequest } from "../../transport/wire/mod.ts";
import {
  type Caller,
  clientNameOf,
  type MemberOptions,
  type Patience,
  type Replica,
  type WaitingCall,
} from "../common/mod.ts";
import { Directory, type DirectoryParts } from "./directory.ts";
import { type KeyedLoad, TenantForecast } from "./forecast.ts";
import { Grantors, TenantSet } from "./grantors.ts";
import { LeaseAccount, LeaseOwners } from "./lease_owners.ts";
import { Permissions } from "./permissions.ts";
import { type NamespaceRefusal, NO_TENANT_LEASES, refuse, RESERVED, tenantText } from "./refusal.ts";
import { type NamespaceReport, reportOf } from "./report.ts";
import { Shares } from "./shares.ts";
import { type Growth, NO_GROWTH, Tenant } from "./tenant.ts";
import { TenantWatchers } from "./tenant_watchers.ts";
import type { WatchStream } from "../../state/watch/mod.ts";
import {
  asTransaction,
  deletesDefinitions,
  growthOfPut,
  isDefinitionKey,
  putsDefinition,
  TxnPlan,
} from "./txn_plan.ts";

export interface NamespaceGateParts extends DirectoryParts {
  readonly clock: Clock;
  readonly replica: Replica;
  readonly options: Pick<MemberOptions, "quotaAutoCompaction">;
}

/** The inputs for reporting a tenant's usage, besides its own counters. */
export interface Measures {
  readonly nowMs: number;
  readonly shareOf: (tenant: Tenant) => number;
  readonly isShareExceeded: (tenant: Tenant) => boolean;
  /** Counts the leases in the shared accounts that include this tenant. See lease_owners.ts. */
  readonly sharedLeaseCountOf: (tenant: Tenant) => number;
}

/** A write in flight. It counts against its tenants until the first call of `end`. */
export class AdmittedWrite {
  readonly #shares: Shares;
  readonly #tenant: Tenant;
  readonly #growth: Growth;
  /** Ended together with this write. An example is the same transaction's part in another tenant. */
  readonly #next: Pick<AdmittedWrite, "end"> | undefined;
  #isEnded = false;

  constructor(shares: Shares, tenant: Tenant, growth: Growth, next: Pick<AdmittedWrite, "end"> | undefined) {
    this.#shares = shares;
    this.#tenant = tenant;
    this.#growth = growth;
    this.#next = next;
    tenant.addPending(growth, 1);
    shares.pendingCost += growth.cost;
  }

  end(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    let next = this.#release();
    while (next instanceof AdmittedWrite) next = next.#release();
    next?.end();
  }

  #release(): Pick<AdmittedWrite, "end"> | undefined {
    this.#tenant.addPending(this.#growth, -1);
    this.#shares.pendingCost -= this.#growth.cost;
    assert(this.#shares.pendingCost >= 0, "the shares count only writes in flight");
    this.#tenant.owner.release(this.#tenant);
    return this.#next;
  }
}

/** The result of admitting a write. It is undefined if no namespace is involved. */
export type WriteVerdict = AdmittedWrite | NamespaceRefusal | undefined;

/** A tenant is far from a limit while this many times its writes in flight would still fit. See `#growthOf`. */
const FAR_FACTOR = 64;
const LEASE_GROWTH: Growth = { ...NO_GROWTH, cost: LEASE_COST };
/** Time between two warnings that a tenant's writes are refused for exceeding its share of the cluster's quota. */
const SHARE_WARNING_MS = 60_000;

/**
 * Checks requests against the limits of namespaces, before the WAL, and assigns connections to tenants.
 *
 * A request that its caller has no permission for passes untouched, and is denied by the usual permission check. So a
 * caller can neither observe nor use up another tenant's limits. A write cannot slip through a permission that this
 * member has yet to apply: its entry carries the old auth revision, and `StateFacade.identifyAgain` refuses to repeat
 * it.
 */
export class NamespaceGate {
  readonly permissions: Permissions;
  readonly #parts: NamespaceGateParts;
  readonly #keyspace: Keyspace;
  readonly #shares: Shares;
  /** The streams whose watchers count for tenants. */
  readonly #watchStreams = new Set<TenantWatchers>();
  readonly #grantors = new Grantors();
  #directory: Directory | undefined = undefined;
  #leases = new LeaseOwners();
  /** There is or was a namespace, so connections may belong to tenants. */
  #isUsed = false;
  #shareWarnedMs = -Infinity;

  constructor(parts: NamespaceGateParts) {
    this.#parts = parts;
    this.#keyspace = parts.replica.keyspace;
    this.#shares = new Shares(this.#keyspace, parts.options.quotaAutoCompaction === true, () => this.#leases.accounts);
    this.permissions = new Permissions(this.#keyspace);
  }

  /** The namespaces of the current state. Do not keep the result beyond this event-loop iteration. */
  get directory(): Directory {
    const directory = this.#directory;
    return directory?.store === this.#keyspace.store ? directory : this.#open();
  }

  /** The estimated quota cost of the tenants' writes in flight; undefined if there is no namespace. */
  get pendingCost(): number | undefined {
    return this.#directory?.namespaces.length ? this.#shares.pendingCost : undefined;
  }

  report(): NamespaceReport {
    return reportOf(this.directory, this.#keyspace.quota);
  }

  measures(): Measures {
    const { namespaces } = this.directory;
    const nowMs = this.#parts.clock.monotonicMs();
    const survey = this.#shares.survey(namespaces, nowMs);
    const sharedCounts = this.#leases.countShared();
    return {
      nowMs,
      shareOf: (tenant) => survey.shareOf(tenant),
      isShareExceeded: (tenant) => this.#shares.isExceeded(namespaces, tenant, nowMs),
      sharedLeaseCountOf: ({ id }) => sharedCounts.get(id) ?? 0,
    };
  }

  /**
   * Returns the prefixes of the tenants that belong to a shared lease account (see lease_owners.ts). Such a tenant may
   * have no keys.
   */
  sharingPrefixes(): Uint8Array[] {
    return [...this.#leases.countShared().keys()].map(bytesFromLatin1);
  }

  forecast(loads: readonly KeyedLoad[]): TenantForecast {
    return new TenantForecast(this.directory, this.#shares, this.#parts.clock.monotonicMs(), loads);
  }

  /** Reloads the definitions if they have changed. Call it after an entry was applied or a snapshot installed. */
  refresh(): void {
    const { directory } = this;
    if (directory.isStale) this.#reload(directory);
  }

  get countsLeases(): boolean {
    return this.#leases.count > 0;
  }

  onLeaseRevoked(id: bigint): void {
    this.#leases.delete(id);
  }

  admitRead(caller: Caller, call: WaitingCall, key: Uint8Array, rangeEnd: Uint8Array): NamespaceRefusal | undefined {
    const { directory } = this;
    if (!this.#isUsed) return undefined;
    const namespace = directory.find(key);
    if (namespace === undefined) return assign(call, undefined);
    let tenant = namespace.find(key);
    // The permission check keeps other callers from observing or using up a tenant's rate limit. Skip it if the tenant
    // has no such limit, and the connection is already assigned to the tenant.
    const isHarmless = tenant.limits.requestsPerSecond === 0 && tenantOf(call) === tenant;
    if (!isHarmless) {
      if (!this.permissions.may(caller, "read", key, rangeEnd)) return undefined;
      tenant = namespace.obtain(key);
      namespace.release(tenant);
    }
    assign(call, tenant);
    if (call.part?.isRenewal) return undefined;
    // A request that makes several range reads counts against the rate limit only for the first.
    if (call.part?.isFollowUp || this.permissions.isMaintenance(caller, call)) return undefined;
    const nowMs = this.#nowMs(call);
    const refusal = checkRate(tenant, nowMs);
    if (refusal === undefined) tenant.countRequest(nowMs);
    return refusal;
  }

  /** Begins to count a stream's watchers. Those of a guest count for no tenant, whose limit guests could exhaust. */
  watchersOf(stream: WatchStream, caller: Caller): TenantWatchers {
    return new TenantWatchers(stream, caller.proof === "guest" ? undefined : this.#watchStreams);
  }

  /** Admits a watcher whose permission has been checked. Pass the returned tenant to TenantWatchers at once. */
  admitWatch(call: WaitingCall, key: Uint8Array): Tenant | NamespaceRefusal | undefined {
    const { directory } = this;
    if (!this.#isUsed) return undefined;
    const tenant = directory.find(key)?.obtain(key);
    assign(call, tenant);
    if (tenant === undefined) return undefined;
    const { watchers } = tenant.limits;
    return watchers > 0 && tenant.watcherCount >= watchers ? refuse(tenant, "watchers") : tenant;
  }

  admitPut(caller: Caller, call: WaitingCall, put: PutRequest): WriteVerdict {
    const { directory } = this;
    const { key } = put;
    const namespace = directory.find(key);
    if (namespace === undefined) {
      if (this.#isUsed) assign(call, undefined);
      return isDefinitionKey(key) ? this.#checkReserved(caller) : undefined;
    }
    if (!this.permissions.may(caller, "write", key, EMPTY_BYTES)) return undefined;
    const tenant = namespace.obtain(key);
    assign(call, tenant);
    const nowMs = this.#nowMs(call);
    const isMaintenance = this.permissions.isMaintenance(caller, call);
    const growth = this.#growthOf(put, tenant, nowMs);
    const isCounted = followsGrant(call);
    const refusal = isMaintenance ? checkQuota(tenant, growth) : this.#checkWrite(tenant, growth, nowMs) ??
      (isCounted || growth.size < 0 ? undefined : checkRate(tenant, nowMs));
    if (refusal !== undefined) {
      namespace.release(tenant);
      return refusal;
    }
    if (!isMaintenance && !isCounted) tenant.countRequest(nowMs);
    return new AdmittedWrite(this.#shares, tenant, growth, undefined);
  }

  /**
   * Checks a DeleteRange against the namespaces. Returns a refusal if it reaches into a read-only tenant, or deletes
   * namespace definitions without the root role. Quotas and rate limits never refuse a delete.
   */
  admitDelete(caller: Caller, call: WaitingCall, request: DeleteRangeRequest): NamespaceRefusal | undefined {
    const { directory } = this;
    const { key, rangeEnd } = request;
    const reserved = deletesDefinitions(directory, request) ? this.#checkReserved(caller) : undefined;
    if (reserved !== undefined || !this.#isUsed) return reserved;
    const { permissions } = this;
    if (!permissions.may(caller, "write", key, rangeEnd) || permissions.isMaintenance(caller, call)) return undefined;
    const readOnly = directory.readOnlyIn(key, rangeEnd);
    if (readOnly !== undefined) return refuse(readOnly, "readOnly");
    const tenant = directory.find(key)?.obtain(key);
    if (tenant === undefined) return undefined;
    assign(call, tenant);
    tenant.countRequest(this.#nowMs(call));
    tenant.owner.release(tenant);
    return undefined;
  }

  /** Whether `planTxn` is needed for a transaction. */
  mustPlan(txn: TxnRequest): boolean {
    return this.directory.stored.size > 0 || this.#isUsed || (this.#keyspace.auth.isEnabled && putsDefinition(txn));
  }

  /** Finds what a transaction may do to each tenant. It reserves nothing, so the steps may be abandoned. */
  *planTxn(caller: Caller, txn: TxnRequest): Steps<TxnPlan> {
    const hasPuts = txnCost(txn) > 0;
    const keyspace = this.#keyspace;
    const accessRevision = keyspace.auth.revision;
    const plan = new TxnPlan(this.directory, (kind, key, end) => this.permissions.may(caller, kind, key, end), hasPuts);
    yield* plan.read(txn);
    // Plan again if permissions changed between steps. A new grant would otherwise let the transaction pass uncounted.
    return plan.isPermitted || accessRevision === keyspace.auth.revision ? plan : yield* this.planTxn(caller, txn);
  }

  /**
   * Checks a transaction against the limits of every tenant that it touches. If all admit it, it counts as a write in
   * flight in each of them. Otherwise it counts in none, and the refusal is returned.
   */
  admitTxn(caller: Caller, call: WaitingCall, plan: TxnPlan): WriteVerdict {
    return this.#admitPlan(caller, call, plan, followsGrant(call));
  }

  /**
   * Checks a put, delete or transaction again after it had to wait for a leader, since the limits may have changed. Its
   * first reservation must have ended. It does not count against the rate limits a second time.
   */
  admitAgain(caller: Caller, call: Patience, operation: number, body: Uint8Array): WriteVerdict {
    // The limits apply only to the calls of clients.
    if (this.directory.namespaces.length === 0 || !("budget" in call)) return undefined;
    const txn = asTransaction(operation, body);
    const plan = runThrough(this.planTxn(caller, txn));
    return this.#admitPlan(caller, call as WaitingCall, plan, true);
  }

  /** `isCounted` says that the request has already counted against its tenants' rate limits. */
  #admitPlan(caller: Caller, call: WaitingCall, plan: TxnPlan, isCounted: boolean): WriteVerdict {
    const reserved = plan.changesDefinitions ? this.#checkReserved(caller) : undefined;
    if (reserved !== undefined || !plan.isPermitted) return reserved;
    const { directory } = this;
    const nowMs = this.#nowMs(call);
    const isMaintenance = this.permissions.isMaintenance(caller, call);
    if (plan.readOnly !== undefined && !isMaintenance) return refuse(plan.readOnly, "readOnly");
    const tenants: Tenant[] = [];
    let write: AdmittedWrite | undefined;
    for (const touch of plan.touches) {
      const tenant = directory.find(touch.key)?.obtain(touch.key);
      if (tenant === undefined) continue;
      if (tenants.push(tenant) === 1) assign(call, tenant);
      const refusal = isMaintenance ? checkQuota(tenant, touch) : this.#checkWrite(tenant, touch, nowMs) ??
        (isCounted || plan.onlyFrees ? undefined : checkRate(tenant, nowMs));
      write = new AdmittedWrite(this.#shares, tenant, touch, write);
      if (refusal === undefined) continue;
      write.end();
      return refusal;
    }
    if (write === undefined && this.#isUsed) assign(call, undefined);
    if (!isMaintenance && !isCounted) { for (const tenant of tenants) tenant.countRequest(nowMs); }
    return write;
  }

  /**
   * Admits a lease grant. The lease counts from now until it is revoked or the grant fails. A grant made for a put
   * counts for the key's tenant, and is rate-limited in place of that put, so that a refused put costs no entry.
   */
  admitGrant(caller: Caller, call: WaitingCall, id: bigint): WriteVerdict {
    const { directory } = this;
    const leases = this.#leases;
    if (!this.#isUsed || this.#keyspace.lessor.has(id) || leases.has(id)) return undefined;
    const key = call.part?.leaseKey;
    const isForPut = key !== undefined && this.permissions.may(caller, "write", key, EMPTY_BYTES);
    const charged = isForPut
      ? key
      : this.#grantors.find(this.#keyspace.auth, directory, caller, tenantOf(call)?.prefix);
    const user = clientNameOf(caller);
    if (charged instanceof TenantSet && charged.limits.size === 0) {
      const spansOf = (kind: "read" | "write") => this.permissions.spansOf(caller, kind);
      const limit = this.#grantors.limitWithoutTenant(directory, spansOf, leases.prefixesOf(user));
      if (leases.countOf(user) >= limit) return NO_TENANT_LEASES;
    }
    const tenant = charged instanceof TenantSet
      ? leases.obtainAccount(charged)
      : charged && directory.find(charged)?.obtain(charged);
    if (tenant === undefined) return undefined;
    if (!(tenant instanceof LeaseAccount)) assign(call, tenant);
    // A grant that replaces the key's lease may bring the tenant to twice its limit on leases. The old lease still
    // counts, because it is revoked only after the put, and that can fail.
    const isSuccessor = isForPut && leases.has(this.#keyspace.lessor.leaseOf(key));
    const limit = tenant.limits.leases * (isSuccessor ? 2 : 1);
    const nowMs = this.#nowMs(call);
    const refusal = limit > 0 && tenant.leaseCount >= limit
      ? refuse(tenant, "leases")
      : this.#checkShare(tenant, LEASE_GROWTH, nowMs) ?? (isForPut ? checkRate(tenant, nowMs) : undefined);
    if (refusal !== undefined) {
      tenant.owner.release(tenant);
      return refusal;
    }
    if (isForPut) tenant.countRequest(nowMs);
    leases.add(id, tenant, user);
    return new AdmittedWrite(this.#shares, tenant, LEASE_GROWTH, {
      end: () => void (this.#keyspace.lessor.has(id) || leases.delete(id)),
    });
  }

  #open(): Directory {
    this.#directory?.close();
    this.#leases = new LeaseOwners();
    const directory = this.#directory = new Directory(this.#keyspace.store, this.#parts, () => {
      // While an entry is being applied or a snapshot installed, `refresh` is instead called when that ends.
      if (this.#parts.replica.phase === "whole") this.refresh();
    });
    this.#reload(directory);
    // The entry that is half applied may have changed definitions already.
    directory.isStale = this.#parts.replica.phase !== "whole";
    return directory;
  }

  #reload(directory: Directory): void {
    const before = new Set(directory.namespaces);
    directory.reload();
    this.#isUsed ||= directory.namespaces.length > 0;
    if (directory.namespaces.every((namespace) => before.has(namespace))) return;
    // Watches last for hours, so a new namespace must count those that are older than it.
    for (const stream of this.#watchStreams) stream.recount((key) => directory.find(key)?.obtain(key));
  }

  /**
   * Returns what a put adds to its tenant. If the tenant is far from all its limits, the put is assumed to create a
   * key. That may overestimate the growth, but saves looking up the old value.
   */
  #growthOf(put: PutRequest, tenant: Tenant, nowMs: number): Growth {
    const { liveSize, keyCount, pendingSize, pendingKeyCount, limits: { bytes, keys, historyBytes } } = tenant;
    const size = put.key.length + put.value.length;
    const isFar = historyBytes === 0 && (bytes === 0 || (pendingSize + size) * FAR_FACTOR <= bytes - liveSize) &&
      (keys === 0 || (pendingKeyCount + 1) * FAR_FACTOR <= keys - keyCount);
    return isFar && !this.#shares.compactsFor(0) && !put.ignoreValue && tenant.waitMs(nowMs) === 0
      ? { size, keyCount: 1, grossSize: size, grossKeyCount: 1, historySize: 0, cost: putCost(put) }
      : growthOfPut(this.#keyspace.store, put);
  }

  #checkWrite(tenant: Tenant, growth: Growth, nowMs: number): NamespaceRefusal | undefined {
    if (growth.cost === 0) return undefined;
    const limit = tenant.limitAgainst(growth);
    return limit === undefined ? this.#checkShare(tenant, growth, nowMs) : refuse(tenant, limit);
  }

  #checkShare(tenant: Tenant, growth: Growth, nowMs: number): NamespaceRefusal | undefined {
    const { cost } = growth;
    const onlyUpdates = growth !== LEASE_GROWTH && growth.size <= 0 && growth.keyCount <= 0;
    if (onlyUpdates && this.#shares.compactsFor(cost)) return undefined;
    if (!this.#shares.refuses(this.directory.namespaces, tenant, cost, nowMs)) return undefined;
    if (nowMs - this.#shareWarnedMs >= SHARE_WARNING_MS) {
      this.#shareWarnedMs = nowMs;
      this.#parts.log.warn("the cluster's quota is running out; refusing a tenant's puts and lease grants", {
        tenant: tenantText(tenant),
        "history-bytes": tenant.historySize,
        "stored-bytes": tenant.storedSize,
        leases: tenant.leaseCount,
      });
    }
    return refuse(tenant, "share");
  }

  /** Refuses a write of definitions by a user other than root. An unidentified caller gets etcd's own error later. */
  #checkReserved(caller: Caller): NamespaceRefusal | undefined {
    return this.permissions.checkAdmin(caller) === "permission_denied" ? RESERVED : undefined;
  }

  #nowMs(call: WaitingCall): number {
    return call.startMs ?? this.#parts.clock.monotonicMs();
  }
}

function checkQuota(tenant: Tenant, growth: Growth): NamespaceRefusal | undefined {
  const limit = tenant.exceededBy(growth);
  return limit === undefined ? undefined : refuse(tenant, limit);
}

function checkRate(tenant: Tenant, nowMs: number): NamespaceRefusal | undefined {
  const waitMs = tenant.waitMs(nowMs);
  return waitMs === 0 ? undefined : refuse(tenant, "requestsPerSecond", waitMs);
}

/** Whether this write follows a lease grant that was already counted against the tenant's rate limit in its place. */
function followsGrant({ part }: WaitingCall): boolean {
  return part?.leaseKey !== undefined;
}

/** Assigns a call's connection to a tenant. The process's internal calls have no BudgetShare, and are skipped. */
function assign({ budget }: WaitingCall, tenant: Tenant | undefined): undefined {
  if (budget instanceof BudgetShare) budget.noteTenant(tenant);
  return undefined;
}

function tenantOf({ budget }: WaitingCall): Tenant | undefined {
  return budget instanceof BudgetShare && budget.tenant instanceof Tenant ? budget.tenant : undefined;
}
