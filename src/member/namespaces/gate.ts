import { BudgetShare } from "../../transport/admission/mod.ts";
import type { Requester } from "../../state/auth/mod.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { Steps } from "../../base/steps.ts";
import type { Clock } from "../../io/clock.ts";
import type { Keyspace } from "../../state/keyspace/mod.ts";
import type { DeleteRangeRequest, PutRequest, TxnRequest } from "../../transport/wire/mod.ts";
import type { Caller, Replica, WaitingCall } from "../core/mod.ts";
import { quoted } from "./definition.ts";
import { Directory, type DirectoryParts } from "./directory.ts";
import type { Namespace } from "./namespace.ts";
import { type NamespaceReport, reportOf } from "./report.ts";
import type { Growth, NamespaceLimit, Tenant } from "./tenant.ts";
import { type AccessKind, deletesDefinitions, growthOfPut, isDefinitionKey, TxnPlan } from "./txn_plan.ts";

export interface NamespaceGateParts extends DirectoryParts {
  readonly clock: Clock;
  readonly replica: Replica;
}

/** Why a request is refused. It says nothing of any tenant but the caller's. */
export class NamespaceRefusal {
  /** "reserved": only root may write definitions. */
  readonly reason: NamespaceLimit | "reserved";
  /** 'namespace "acme" is limited to 5 keys' */
  readonly text: string;
  /** For a rate limit: when to retry. */
  readonly waitMs: number;

  constructor(reason: NamespaceLimit | "reserved", text: string, waitMs: number) {
    this.reason = reason;
    this.text = text;
    this.waitMs = waitMs;
  }
}

/** A write in flight. It counts against its tenants until `end`, which is called once. */
export class AdmittedWrite {
  readonly #namespace: Namespace;
  readonly #tenant: Tenant;
  readonly #growth: Growth;
  /** The same write in another tenant. */
  readonly #next: AdmittedWrite | undefined;

  constructor(namespace: Namespace, tenant: Tenant, growth: Growth, next: AdmittedWrite | undefined) {
    this.#namespace = namespace;
    this.#tenant = tenant;
    this.#growth = growth;
    this.#next = next;
    tenant.addPending(growth, 1);
  }

  end(): void {
    this.#release();
    for (let write = this.#next; write !== undefined; write = write.#next) write.#release();
  }

  #release(): void {
    this.#tenant.addPending(this.#growth, -1);
    this.#namespace.forgetIfUnused(this.#tenant);
  }
}

/** Undefined: namespaces have nothing to do with the write. */
export type WriteVerdict = AdmittedWrite | NamespaceRefusal | undefined;

/** Puts are overestimated only while the free quota is this many times what is in flight. */
const FAR_FACTOR = 64;

const RESERVED = new NamespaceRefusal("reserved", "", 0);
const UNITS: Readonly<Record<NamespaceLimit, readonly [one: string, many: string]>> = {
  bytes: ["byte", "bytes"],
  keys: ["key", "keys"],
  requestsPerSecond: ["request per second", "requests per second"],
};

/**
 * Checks key-value requests against the limits of namespaces, before the WAL, and assigns connections to tenants.
 *
 * A request that its caller has no permission for passes untouched, and is denied where it always is. So a caller can
 * neither observe nor use up another tenant's limits. A write cannot slip through a permission that this member has
 * yet to apply: its entry carries the old auth revision, and fails.
 */
export class NamespaceGate {
  readonly #parts: NamespaceGateParts;
  readonly #keyspace: Keyspace;
  #directory: Directory | undefined = undefined;
  /** There is or was a namespace, so connections may belong to tenants. */
  #isUsed = false;

  constructor(parts: NamespaceGateParts) {
    this.#parts = parts;
    this.#keyspace = parts.replica.keyspace;
  }

  /** The namespaces of the present state. Not to be kept across turns. */
  get directory(): Directory {
    const directory = this.#directory;
    return directory?.store === this.#keyspace.store ? directory : this.#open();
  }

  report(): NamespaceReport {
    return reportOf(this.directory);
  }

  /** An entry was applied completely, or a snapshot was installed. */
  refresh(): void {
    const { directory } = this;
    if (directory.isStale) this.#reload(directory);
  }

  admitRead(caller: Caller, call: WaitingCall, key: Uint8Array, rangeEnd: Uint8Array): NamespaceRefusal | undefined {
    const { directory } = this;
    if (!this.#isUsed) return undefined;
    const namespace = directory.find(key);
    if (namespace === undefined) return assign(call, undefined);
    const tenant = namespace.find(key);
    // Most reads come from the tenant's own connections. Without a rate limit they can observe and use up nothing.
    const isHarmless = namespace.requestsPerSecond === 0 && isAssigned(call, tenant);
    if (!isHarmless && !this.#may(caller, "read", key, rangeEnd)) return undefined;
    assign(call, tenant);
    const refusal = this.#checkRate(call, namespace, tenant);
    if (refusal === undefined) tenant.countRequest();
    return refusal;
  }

  /** The caller has been permitted to watch `key`. */
  noteWatch(call: WaitingCall, key: Uint8Array): void {
    const { directory } = this;
    if (this.#isUsed) assign(call, directory.find(key)?.find(key));
  }

  admitPut(caller: Caller, call: WaitingCall, put: PutRequest): WriteVerdict {
    const { directory } = this;
    const { key } = put;
    const namespace = directory.find(key);
    if (namespace === undefined) {
      if (this.#isUsed) assign(call, undefined);
      return isDefinitionKey(key) ? this.#checkReserved(caller) : undefined;
    }
    if (!this.#may(caller, "write", key, EMPTY_BYTES)) return undefined;
    const tenant = namespace.obtain(key);
    assign(call, tenant);
    const growth = this.#growthOf(put, namespace, tenant, call);
    const refusal = this.#checkQuota(namespace, tenant, growth) ??
      (growth.size < 0 ? undefined : this.#checkRate(call, namespace, tenant));
    if (refusal !== undefined) {
      namespace.forgetIfUnused(tenant);
      return refusal;
    }
    tenant.countRequest();
    return new AdmittedWrite(namespace, tenant, growth, undefined);
  }

  /** No limit refuses a delete. */
  admitDelete(caller: Caller, call: WaitingCall, request: DeleteRangeRequest): NamespaceRefusal | undefined {
    const { directory } = this;
    const { key, rangeEnd } = request;
    const namespace = directory.find(key);
    if (namespace !== undefined && this.#may(caller, "write", key, rangeEnd)) {
      const tenant = namespace.find(key);
      assign(call, tenant);
      tenant.countRequest();
    }
    return deletesDefinitions(directory, request) ? this.#checkReserved(caller) : undefined;
  }

  /** Whether `planTxn` is needed for a transaction. */
  mustPlan(hasPuts: boolean): boolean {
    return this.directory.stored.size > 0 || this.#isUsed || (hasPuts && this.#keyspace.auth.isEnabled);
  }

  /** Holds nothing, so the steps may be abandoned. */
  *planTxn(caller: Caller, txn: TxnRequest, hasPuts: boolean): Steps<TxnPlan> {
    const keyspace = this.#keyspace;
    const accessRevision = keyspace.auth.revision;
    const plan = new TxnPlan(this.directory, (kind, key, rangeEnd) => this.#may(caller, kind, key, rangeEnd), hasPuts);
    yield* plan.read(txn);
    // A permission that was granted between two steps would let the transaction pass without being counted.
    return plan.isPermitted || accessRevision === keyspace.auth.revision
      ? plan
      : yield* this.planTxn(caller, txn, hasPuts);
  }

  /** The transaction counts in every tenant that it touches, or in none if one refuses it. */
  admitTxn(caller: Caller, call: WaitingCall, plan: TxnPlan): WriteVerdict {
    const reserved = plan.changesDefinitions ? this.#checkReserved(caller) : undefined;
    if (reserved !== undefined || !plan.isPermitted) return reserved;
    const { directory } = this;
    const tenants: Tenant[] = [];
    let write: AdmittedWrite | undefined;
    for (const touch of plan.touches) {
      const namespace = directory.find(touch.key);
      if (namespace === undefined) continue;
      const tenant = touch.grossSize > 0 ? namespace.obtain(touch.key) : namespace.find(touch.key);
      if (tenants.push(tenant) === 1) assign(call, tenant);
      const refusal = this.#checkQuota(namespace, tenant, touch) ??
        (plan.onlyFrees ? undefined : this.#checkRate(call, namespace, tenant));
      write = new AdmittedWrite(namespace, tenant, touch, write);
      if (refusal === undefined) continue;
      write.end();
      return refusal;
    }
    if (write === undefined && this.#isUsed) assign(call, undefined);
    for (const tenant of tenants) tenant.countRequest();
    return write;
  }

  #open(): Directory {
    this.#directory?.close();
    const directory = this.#directory = new Directory(this.#keyspace.store, this.#parts, () => {
      // Otherwise the end of the entry, or of the installation, refreshes.
      if (this.#parts.replica.phase === "whole") this.refresh();
    });
    this.#reload(directory);
    // The entry that is half applied may have changed definitions already.
    directory.isStale = this.#parts.replica.phase !== "whole";
    return directory;
  }

  #reload(directory: Directory): void {
    directory.reload();
    this.#isUsed ||= directory.namespaces.length > 0;
  }

  /** Far from every limit a put counts as a new key, which saves looking up the old one. */
  #growthOf(put: PutRequest, namespace: Namespace, tenant: Tenant, call: WaitingCall): Growth {
    const { bytes, keys } = namespace;
    const { liveSize, keyCount, pendingSize, pendingKeyCount } = tenant;
    const size = put.key.length + put.value.length;
    const isFar = (bytes === 0 || (pendingSize + size) * FAR_FACTOR <= bytes - liveSize) &&
      (keys === 0 || (pendingKeyCount + 1) * FAR_FACTOR <= keys - keyCount);
    return isFar && this.#waitMs(call, namespace, tenant) === 0
      ? { size, keyCount: 1, grossSize: size, grossKeyCount: 1 }
      : growthOfPut(this.#keyspace.store, put);
  }

  #checkQuota(namespace: Namespace, tenant: Tenant, growth: Growth): NamespaceRefusal | undefined {
    const limit = tenant.exceededBy(growth, namespace);
    return limit === undefined ? undefined : refuse(namespace, tenant, limit, 0);
  }

  #checkRate(call: WaitingCall, namespace: Namespace, tenant: Tenant): NamespaceRefusal | undefined {
    const waitMs = this.#waitMs(call, namespace, tenant);
    return waitMs === 0 ? undefined : refuse(namespace, tenant, "requestsPerSecond", waitMs);
  }

  #waitMs(call: WaitingCall, namespace: Namespace, tenant: Tenant): number {
    const rate = namespace.requestsPerSecond;
    return rate === 0 ? 0 : tenant.waitMs(rate, call.startMs ?? this.#parts.clock.monotonicMs());
  }

  /** A caller who is no user at all gets etcd's error for that. */
  #checkReserved(caller: Caller): NamespaceRefusal | undefined {
    const { auth } = this.#keyspace;
    const requester = caller.identify((user) => auth.checkAdmin(user) === undefined);
    return typeof requester !== "string" && auth.checkAdmin(requester) === "permission_denied" ? RESERVED : undefined;
  }

  #may(caller: Caller, kind: AccessKind, key: Uint8Array, rangeEnd: Uint8Array): boolean {
    if (!this.#keyspace.auth.isEnabled) return true;
    const requester = caller.identify((user) => this.#permits(user, kind, key, rangeEnd));
    return typeof requester !== "string" && this.#permits(requester, kind, key, rangeEnd);
  }

  #permits(requester: Requester, kind: AccessKind, key: Uint8Array, rangeEnd: Uint8Array): boolean {
    const { auth } = this.#keyspace;
    const denied = kind === "read"
      ? auth.checkRead(requester, key, rangeEnd)
      : auth.checkWrite(requester, key, rangeEnd);
    return denied === undefined;
  }
}

/** What this process asks of itself has no share. */
function assign({ budget }: WaitingCall, tenant: Tenant | undefined): undefined {
  if (budget instanceof BudgetShare) budget.noteTenant(tenant);
  return undefined;
}

function isAssigned({ budget }: WaitingCall, tenant: Tenant): boolean {
  return budget instanceof BudgetShare && budget.tenant === tenant;
}

function refuse(namespace: Namespace, tenant: Tenant, limit: NamespaceLimit, waitMs: number): NamespaceRefusal {
  const { name, limits } = namespace.definition;
  const child = tenant === namespace.rest ? "" : ` (prefix ${quoted(tenant.prefix)})`;
  tenant.refusals[limit]++;
  const unit = UNITS[limit][limits[limit] === 1 ? 0 : 1];
  const text = `namespace ${quoted(name)}${child} is limited to ${limits[limit]} ${unit}`;
  return new NamespaceRefusal(limit, text, waitMs);
}
