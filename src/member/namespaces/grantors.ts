/**
 * Decides which tenant a lease is charged to when it is granted, since a grant names no key. That follows from the
 * caller's permissions: if they cover one tenant, that tenant is charged, and if they cover several, a shared account
 * for that set of tenants is charged (`lease_owners.ts`). Users without any tenant share one such account too.
 * Otherwise, taking a tenant's role away would let its user fill the quota.
 */
import { bytesFromLatin1, latin1 } from "../../base/bytes.ts";
import type { AuthStore, KeySpan } from "../../state/auth/mod.ts";
import { type Caller, usersOf } from "../common/mod.ts";
import type { Directory } from "./directory.ts";
import type { Namespace } from "./namespace.ts";
import { spanReachesInto } from "./ranges.ts";

/** The tenants that a caller has permissions for. A permitted range counts for the tenant of its first key. */
export class TenantSet {
  /** Each tenant's limit on leases, by its ID. */
  readonly limits: ReadonlyMap<string, number>;
  /** The prefixes of the first NAMED_MAX tenants. */
  readonly prefixes: readonly Uint8Array[];
  /** An ID that is equal for equal sets. */
  readonly id: string;
  /** The sum of the tenants' lease limits; 0 if any of them has no limit. */
  readonly leasesMax: number;

  constructor(limits: ReadonlyMap<string, number>) {
    const ids = [...limits.keys()].sort();
    const values = [...limits.values()];
    this.limits = limits;
    this.prefixes = ids.slice(0, NAMED_MAX).map(bytesFromLatin1);
    this.id = JSON.stringify(ids);
    this.leasesMax = values.includes(0) ? 0 : values.reduce((sum, limit) => sum + limit, 0);
  }
}

/** The maximum number of tenants that an error message names. */
const NAMED_MAX = 3;

const NO_TENANTS = new TenantSet(new Map());

export class Grantors {
  readonly #lowestLimits = new WeakMap<readonly Namespace[], number>();
  /**
   * Caches the tenants for a user's permitted key ranges. A change of permissions or namespaces replaces the array of
   * ranges or of namespaces, which invalidates the cached result.
   */
  readonly #known = new WeakMap<readonly KeySpan[], { namespaces: readonly Namespace[]; tenants: TenantSet }>();

  /**
   * Returns what to charge a lease to: one tenant's prefix, a set of tenants, or undefined for nothing. `usual` is the
   * prefix of the connection's tenant.
   */
  find(
    auth: AuthStore,
    directory: Directory,
    caller: Caller,
    usual: Uint8Array | undefined,
  ): Uint8Array | TenantSet | undefined {
    const users = usersOf(caller);
    if (typeof users === "string") return undefined;
    const lists = users.map((user) => auth.permittedKeys(user, "write")).filter((spans) => typeof spans !== "string");
    const sets = lists.map((spans) => this.#tenantsOf(directory, spans));
    const tenants = sets.length === 1 ? sets[0] : new TenantSet(new Map(sets.flatMap(({ limits }) => [...limits])));
    if (tenants.limits.size > 1) return tenants;
    // Root's permission, or one that spans tenants, identifies no single tenant. So prefer the connection's tenant.
    const isUsualWritable = usual !== undefined && lists.flat().some((span) => spanReachesInto(span, usual));
    if (isUsualWritable) return usual;
    if (tenants.limits.size === 1) return tenants.prefixes[0];
    const isExempt = directory.namespaces.length === 0 || users.some((user) => auth.checkAdmin(user) === undefined);
    return isExempt ? undefined : NO_TENANTS;
  }

  /**
   * Returns the lease limit of a user who may write to no tenant, so that taking a role away does not lift a limit.
   * `former` are the prefixes of the tenants for which some of the user's leases still count. A user who may only read
   * is allowed leases too, since Go's client needs one for the session with which it observes an election.
   */
  limitWithoutTenant(
    directory: Directory,
    spansOf: (kind: "read" | "write") => readonly KeySpan[],
    former: readonly Uint8Array[],
  ): number {
    const kept = Math.min(...former.map((prefix) => directory.find(prefix)?.find(prefix).limits.leases || Infinity));
    if (spansOf("write").length > 0) return kept;
    const readable = spansOf("read");
    if (readable.length === 0) return this.#lowestLimit(directory);
    return Math.min(kept, this.#tenantsOf(directory, readable).leasesMax || Infinity);
  }

  #lowestLimit({ namespaces }: Directory): number {
    let lowest = this.#lowestLimits.get(namespaces);
    if (lowest === undefined) {
      lowest = namespaces.flatMap(({ definition }) => [definition, ...definition.children])
        .reduce((least, { limits }) => Math.min(least, limits.leases || Infinity), Infinity);
      this.#lowestLimits.set(namespaces, lowest);
    }
    return lowest;
  }

  #tenantsOf(directory: Directory, spans: readonly KeySpan[]): TenantSet {
    const { namespaces } = directory;
    const known = this.#known.get(spans);
    if (known?.namespaces === namespaces) return known.tenants;
    const limits = new Map<string, number>();
    for (const { start } of spans) {
      const namespace = directory.find(start);
      if (namespace !== undefined) {
        limits.set(latin1(namespace.tenantPrefix(start)), namespace.find(start).limits.leases);
      }
    }
    const tenants = new TenantSet(limits);
    this.#known.set(spans, { namespaces, tenants });
    return tenants;
  }
}
