/**
 * What each lease counts for. A lease has no owner in etcd's state, so each member counts those that were granted through it.
 *
 * A grant names no key. So the leases of callers who may write several tenants count for none of them, but for an account of that
 * very set of tenants. What a team leaks then fills the team's account, and not a folder that it shares with others. Moving a lease
 * to the tenant of its first key would undo that for leaked locks and registrations.
 */
import { assert } from "../../base/assert.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { NO_LIMITS } from "../../base/namespace_limits.ts";
import type { TenantSet } from "./grantors.ts";
import { Tenant, type TenantOwner } from "./tenant.ts";

/** A leak can reach millions of leases, and one Map of that size would stall the member whenever it grows. */
const LEASE_MAP_COUNT = 64n;

/** Has a limit and a share of the quota as a tenant does, but holds only leases. */
export class LeaseAccount extends Tenant {
  readonly tenants: TenantSet;

  constructor(owner: TenantOwner, tenants: TenantSet) {
    super(owner, EMPTY_BYTES, NO_LIMITS);
    this.tenants = tenants;
  }
}

/** The leases of one user that count for one tenant. They share this object. */
interface Holding {
  readonly user: string;
  readonly tenant: Tenant;
  count: number;
}

export class LeaseOwners {
  count = 0;
  readonly #maps = Array.from({ length: Number(LEASE_MAP_COUNT) }, () => new Map<bigint, Holding>());
  readonly #byUser = new Map<string, Map<Tenant, Holding>>();
  readonly #accounts = new Map<string, LeaseAccount>();
  readonly #accountOwner: TenantOwner = {
    name: EMPTY_BYTES,
    prefix: EMPTY_BYTES,
    isEach: false,
    release: (account: LeaseAccount) => {
      if (account.isUnused) this.#accounts.delete(account.tenants.id);
    },
  };

  get accounts(): Iterable<LeaseAccount> {
    return this.#accounts.values();
  }

  /** As `Namespace.obtain`. */
  obtainAccount(tenants: TenantSet): LeaseAccount {
    const account = this.#accounts.get(tenants.id) ?? new LeaseAccount(this.#accountOwner, tenants);
    this.#accounts.set(tenants.id, account);
    account.limits = { ...NO_LIMITS, leases: tenants.leasesMax };
    return account;
  }

  /** By a tenant's ID: the leases of all accounts that it is part of. */
  countShared(): Map<string, number> {
    const counts = new Map<string, number>();
    for (const { tenants, leaseCount } of this.accounts) {
      for (const id of tenants.limits.keys()) counts.set(id, (counts.get(id) ?? 0) + leaseCount);
    }
    return counts;
  }

  has(id: bigint): boolean {
    return this.#mapOf(id).has(id);
  }

  /** The leases that a user was granted, whichever tenants they count for. */
  countOf(user: string): number {
    let sum = 0;
    for (const { count } of this.#byUser.get(user)?.values() ?? []) sum += count;
    return sum;
  }

  /** The prefixes of the tenants for which a user's leases count. */
  prefixesOf(user: string): Uint8Array[] {
    return [...this.#byUser.get(user)?.keys() ?? []].flatMap((tenant) =>
      tenant instanceof LeaseAccount ? [] : [tenant.prefix]
    );
  }

  add(id: bigint, tenant: Tenant, user: string): void {
    assert(!this.has(id), "a lease counts for one tenant");
    const holdings = this.#byUser.get(user) ?? new Map<Tenant, Holding>();
    const holding = holdings.get(tenant) ?? { user, tenant, count: 0 };
    if (holding.count++ === 0) this.#byUser.set(user, holdings.set(tenant, holding));
    this.#mapOf(id).set(id, holding);
    this.count++;
    tenant.leaseCount++;
  }

  delete(id: bigint): void {
    const map = this.#mapOf(id), holding = map.get(id);
    if (holding === undefined) return;
    const { user, tenant } = holding, holdings = this.#byUser.get(user)!;
    if (--holding.count === 0) holdings.delete(tenant);
    if (holdings.size === 0) this.#byUser.delete(user);
    map.delete(id);
    this.count--;
    tenant.leaseCount--;
    tenant.owner.release(tenant);
  }

  #mapOf(id: bigint): Map<bigint, Holding> {
    return this.#maps[Number(id & (LEASE_MAP_COUNT - 1n))];
  }
}
