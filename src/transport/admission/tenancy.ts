/** Which tenant a connection works for. A tenant is a namespace, or a child of one. */
import type { ClientAccount } from "./client_account.ts";
import { TimeAccount } from "./time_account.ts";

/** A connection leaves its tenant after at most this many consecutive requests for other tenants. */
const LOYALTY_MAX = 256;

/** A tenant that a request refers to. These objects are compared by identity, which is cheaper than comparing IDs. */
export interface NamedTenant {
  readonly id: string;
}

/**
 * Follows the tenant that most of a connection's recent requests name. Requests are read before their keys are known,
 * so a whole connection is charged to one tenant. Without this vote, a connection that serves many tenants would switch
 * accounts with every request.
 */
export class TenantVote {
  tenant: NamedTenant | undefined = undefined;
  #lead = 0;
  /**
   * The initial lead of a newly chosen tenant: how many requests for other tenants it takes to replace it. It doubles
   * with every switch, so that switches become rare.
   */
  #firstLead = 1;

  /** Counts a request for `tenant`. Returns true if that tenant now replaces the one charged for the connection. */
  add(tenant: NamedTenant | undefined): boolean {
    if (tenant === this.tenant) {
      if (this.#lead < LOYALTY_MAX && tenant !== undefined) this.#lead++;
      return false;
    }
    if (--this.#lead > 0) return false;
    this.tenant = tenant;
    this.#lead = this.#firstLead;
    this.#firstLead = Math.min(2 * this.#firstLead, LOYALTY_MAX);
    return true;
  }
}

/** Returns the CPU time account of `client` within `tenant`, so that a tenant's time is divided among its clients. */
export function timeWithin(tenant: ClientAccount, client: ClientAccount): TimeAccount {
  const times = tenant.clientTimes ??= new WeakMap();
  let time = times.get(client);
  if (time === undefined) times.set(client, time = new TimeAccount(tenant.time));
  return time;
}
