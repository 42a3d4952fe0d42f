/**
 * What each lease counts for. A lease has no owner in etcd's state, so each member counts those that were granted through it.
 *
 * The lease of a caller with several tenants counts for the caller's account. Its first key moves it to that key's tenant, unless
 * that is at its limit, and it returns when its last key is gone. So leases that a team leaks fill the team's own account, and
 * not a folder that it shares with others.
 */
import { assert } from "../../base/assert.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { NO_LIMITS } from "../../base/namespace_limits.ts";
import type { Directory } from "./directory.ts";
import type { SeveralTenants } from "./grantors.ts";
import { Tenant, type TenantOwner } from "./tenant.ts";

/** A leak can reach millions of leases, and one Map of that size would stall the member whenever it grows. */
const LEASE_MAP_COUNT = 64n;

/** Has a limit and a share of the quota as a tenant does, but holds only leases. */
export class LeaseAccount extends Tenant {
  readonly user: string;
  /** Its leases that count for tenants at present. */
  movedCount = 0;

  constructor(owner: TenantOwner, user: string) {
    super(owner, EMPTY_BYTES, NO_LIMITS);
    this.user = user;
  }
}

/** A lease of an account that counts for a tenant. */
interface Moved {
  readonly account: LeaseAccount;
  readonly tenant: Tenant;
}

export class LeaseOwners {
  count = 0;
  readonly #maps = Array.from({ length: Number(LEASE_MAP_COUNT) }, () => new Map<bigint, Tenant | Moved>());
  readonly #accounts = new Map<string, LeaseAccount>();
  readonly #accountOwner: TenantOwner = {
    name: EMPTY_BYTES,
    prefix: EMPTY_BYTES,
    isEach: false,
    release: (account: LeaseAccount) => {
      if (account.isUnused && account.movedCount === 0) this.#accounts.delete(account.user);
    },
  };

  get accounts(): Iterable<LeaseAccount> {
    return this.#accounts.values();
  }

  /** As `Namespace.obtain`. */
  obtainAccount({ name, leasesMax }: SeveralTenants): LeaseAccount {
    const account = this.#accounts.get(name) ?? new LeaseAccount(this.#accountOwner, name);
    this.#accounts.set(name, account);
    account.limits = { ...NO_LIMITS, leases: leasesMax };
    return account;
  }

  has(id: bigint): boolean {
    return this.#mapOf(id).has(id);
  }

  add(id: bigint, tenant: Tenant): void {
    assert(!this.has(id), "a lease counts for one tenant");
    this.#mapOf(id).set(id, tenant);
    this.count++;
    tenant.leaseCount++;
  }

  delete(id: bigint): void {
    this.onLastKey(id);
    const map = this.#mapOf(id), tenant = map.get(id);
    if (!(tenant instanceof Tenant)) return;
    map.delete(id);
    this.count--;
    tenant.leaseCount--;
    tenant.owner.release(tenant);
  }

  onFirstKey(id: bigint, key: Uint8Array, directory: Directory): void {
    const account = this.#accounts.size > 0 ? this.#mapOf(id).get(id) : undefined;
    if (!(account instanceof LeaseAccount)) return;
    const tenant = directory.find(key)?.obtain(key);
    if (tenant === undefined) return;
    const { leases } = tenant.limits;
    if (leases > 0 && tenant.leaseCount >= leases) return;
    this.#mapOf(id).set(id, { account, tenant });
    tenant.leaseCount++;
    account.leaseCount--;
    account.movedCount++;
  }

  onLastKey(id: bigint): void {
    const moved = this.#accounts.size > 0 ? this.#mapOf(id).get(id) : undefined;
    if (moved === undefined || moved instanceof Tenant) return;
    const { account, tenant } = moved;
    this.#mapOf(id).set(id, account);
    account.movedCount--;
    account.leaseCount++;
    tenant.leaseCount--;
    tenant.owner.release(tenant);
  }

  #mapOf(id: bigint): Map<bigint, Tenant | Moved> {
    return this.#maps[Number(id & (LEASE_MAP_COUNT - 1n))];
  }
}
