/**
 * Tracks the tenant that each lease is charged to. A lease has no owner in etcd's state, so each member counts those
 * that were granted through it.
 *
 * A grant names no key. So if a caller may write to several tenants, its leases are charged to a separate account for
 * exactly that set of tenants. Leases that a team leaks then fill the team's account, and not a tenant that it shares
 * with other teams. A lease stays in that account when a key is attached, or leaked locks and service registrations
 * would fill the shared tenant after all.
 */
import { assert } from "../../base/assert.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { NO_LIMITS } from "../../base/namespace_limits.ts";
import type { TenantSet } from "./grantors.ts";
import { Tenant, type TenantOwner } from "./tenant.ts";

/**
 * Leases are spread over this many maps. A leak can reach millions, and growing one such Map would stall the member.
 */
const LEASE_MAP_COUNT = 64n;

/** The account of a set of tenants. Like a tenant it has a limit and a share of the quota, but it holds only leases. */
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

  /** Returns the account of a set of tenants, creating it if needed. Release it as after `Namespace.obtain`. */
  obtainAccount(tenants: TenantSet): LeaseAccount {
    const account = this.#accounts.get(tenants.id) ?? new LeaseAccount(this.#accountOwner, tenants);
    this.#accounts.set(tenants.id, account);
    account.limits = { ...NO_LIMITS, leases: tenants.leasesMax };
    return account;
  }

  /** Returns, for each tenant ID, the number of leases in all accounts that include the tenant. */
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
    const map = this.#mapOf(id);
    const holding = map.get(id);
    if (holding === undefined) return;
    const { user, tenant } = holding;
    const holdings = this.#byUser.get(user)!;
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
