/**
 * What a server has for its clients (bytes, connections, calls, requests a second), and how it is divided.
 *
 *     Budget                     one per server: every door counts here
 *       ClientAccount            all connections of one client address, and all of one user
 *         BudgetShare            one per connection; whoever holds something for its client counts it here
 *
 * A client that asks and never reads makes the server hold its answers. No connection, and no client with any number of
 * connections, may take everything: see `hasRoom`. Each connection's first bytes come out of a part that nothing else
 * may use, so that there is room for the small calls of the next one, however much the others hold.
 *
 * How to count bytes: take with `tryReserve` before allocating, answer RESOURCE_EXHAUSTED where it says no, and `release`
 * the same amount once, however the call ended. `Reservation` does that for one call. What is held already and cannot be
 * refused is counted with `reserve`.
 *
 * A connection counts for its address, and also for the user who has called on it last, once there is one: who counts as
 * "the client" of an operator's limits is that user, or else the address.
 *
 * A connection that works for a tenant (see tenancy) gets its part of memory and time from the tenant's account instead, so
 * tenants that share a user or an address do not compete. The operator's limits per client still apply to it.
 *
 * With front threads each thread has a Budget, and a connection has a share in its front's and in the core thread's. Bytes
 * and connections are added up in a `Tally`. Calls and requests a second are judged by the core thread, which sees them all.
 */
import { ClientAccount, ClientAccounts, clientAddress } from "./client_account.ts";
import { TALLY_UNIT_SIZE } from "./limits.ts";
import { msUntil, RateMeter } from "./rate_meter.ts";
import { type NamedTenant, TenantVote, timeWithin } from "./tenancy.ts";
import { TimeAccount } from "./time_account.ts";
import { Amount, type Tally } from "../../base/tally.ts";

/** Bytes that all connections of a server may have buffered; above it a call is answered RESOURCE_EXHAUSTED and new streams are refused. */
export const RPC_BUFFERED_BYTES_MAX = 256 * 1024 * 1024;
/** The least that an operator may set for that: a few requests of the size that etcd lets through. */
export const BUFFERED_BYTES_MIN = 16 * 1024 * 1024;
/**
 * The first bytes that a connection holds, up to this size or this share of the budget, come out of a part of it that is
 * kept for them: a client that holds little is served however much the others hold (see base/budget).
 */
export const BUDGET_FIRST_SIZE_MAX = 16 * 1024;
const BUDGET_FIRST_SIZE_FRACTION = 1 / 64;
const BUDGET_FIRST_POOL_FRACTION = 1 / 4;
/** Milliseconds after which a client may try again that was refused because it, or all clients, hold too much... */
export const CLIENT_WAIT_MS = 1000;
/** ... and the fewest for one that asks too often: it would else come back while its requests are still counted. */
const CLIENT_WAIT_MS_MIN = 20;
/** Clients that are named with what the server holds for them: those with the most, and only from this size on. */
const CLIENT_METRICS_MAX = 10;
const CLIENT_METRICS_SIZE_MIN = 1024 * 1024;

/** Bytes held for one client, against a bound. */
export interface MemoryBudget {
  /** False, and nothing is taken, where `size` more bytes would exceed the bound. */
  tryReserve(size: number): boolean;
  release(size: number): void;
  /** The scheduler's account for the same client. Undefined: work for it is background work. */
  readonly time?: TimeAccount;
}

/** What an operator bounds beside the bytes. Default of each: Infinity. */
export interface ClientLimits {
  readonly connectionsMax?: number;
  /** Calls that are open at the same time. */
  readonly callsMax?: number;
  /** A second; a request that moves many bytes counts for several. */
  readonly requestsMax?: number;
  /** The same for one client, and the bytes of its connections beyond the first ones of each. */
  readonly clientConnectionsMax?: number;
  readonly clientCallsMax?: number;
  readonly clientRequestsMax?: number;
  readonly clientBytesMax?: number;
}

/** What a client may have had too much of. */
const CLIENT_LIMITS = ["connections", "calls", "requests", "bytes"] as const;
export type ClientLimit = typeof CLIENT_LIMITS[number];

/** The counters of a budget: the refusals for each limit, then this one. */
const PEAK_COUNTER = CLIENT_LIMITS.length;

/** Why a client has to wait with a call, and for how long. */
export interface Wait {
  readonly limit: ClientLimit;
  readonly waitMs: number;
}

/** A part of the budget: what one may take of it depends on what is left. */
class Pool extends Amount {
  readonly limit: number;

  constructor(limit: number, ...amount: ConstructorParameters<typeof Amount>) {
    super(...amount);
    this.limit = limit;
  }
}

const NO_LIMITS: Required<ClientLimits> = {
  connectionsMax: Infinity,
  callsMax: Infinity,
  requestsMax: Infinity,
  clientConnectionsMax: Infinity,
  clientCallsMax: Infinity,
  clientRequestsMax: Infinity,
  clientBytesMax: Infinity,
};

export class Budget {
  readonly limit: number;
  readonly limits: Required<ClientLimits>;
  /** The first bytes of each connection, up to `firstSize`, and whatever connections hold beyond them. */
  readonly firstPool: Pool;
  readonly furtherPool: Pool;
  readonly firstSize: number;
  readonly connections: Pool;
  readonly calls: Pool;
  readonly requests = new RateMeter();
  /** Whether a call can be one too many, and whether that depends on the time. */
  readonly limitsCalls: boolean;
  readonly limitsRequests: boolean;
  readonly #counters: BigInt64Array;
  readonly #addresses: ClientAccounts;
  readonly #users: ClientAccounts;
  readonly #tenants: ClientAccounts;
  #peak = 0;

  constructor(limit: number = RPC_BUFFERED_BYTES_MAX, limits: ClientLimits = {}, tally?: Tally) {
    this.#counters = tally?.counters ?? new BigInt64Array(PEAK_COUNTER + 1);
    this.#addresses = new ClientAccounts("address", tally);
    this.#users = new ClientAccounts("user", tally);
    this.#tenants = new ClientAccounts("tenant", tally);
    this.limit = limit;
    this.limits = { ...NO_LIMITS, ...limits };
    this.firstSize = Math.min(BUDGET_FIRST_SIZE_MAX, Math.floor(limit * BUDGET_FIRST_SIZE_FRACTION));
    const firstLimit = Math.floor(limit * BUDGET_FIRST_POOL_FRACTION);
    this.firstPool = new Pool(firstLimit, tally, 0, TALLY_UNIT_SIZE);
    this.furtherPool = new Pool(limit - firstLimit, tally, 1, TALLY_UNIT_SIZE);
    const { connectionsMax, callsMax, requestsMax, clientConnectionsMax, clientCallsMax, clientRequestsMax } =
      this.limits;
    this.connections = new Pool(connectionsMax, tally, 2, 1);
    this.calls = new Pool(callsMax, undefined, 0, 1);
    this.limitsRequests = Math.min(requestsMax, clientRequestsMax) < Infinity;
    this.limitsCalls = this.limitsRequests || Math.min(callsMax, clientConnectionsMax, clientCallsMax) < Infinity;
  }

  get used(): number {
    return this.firstPool.used + this.furtherPool.used;
  }

  /** The most that was ever used at once. */
  get peak(): number {
    return Math.max(this.#peak, Number(this.#counters[PEAK_COUNTER]));
  }

  /** How often clients were refused something. */
  get refusals(): Record<ClientLimit, number> {
    const [connections, calls, requests, bytes] = Array.from(this.#counters, Number);
    return { connections, calls, requests, bytes };
  }

  /** For BudgetShare. */
  noteRefusal(limit: ClientLimit): void {
    Atomics.add(this.#counters, CLIENT_LIMITS.indexOf(limit), 1n);
  }

  /** Addresses, users and tenants that are known. */
  get accountCount(): number {
    return this.#addresses.size + this.#users.size + this.#tenants.size;
  }

  /** For BudgetShare, after each change. */
  notePeak(): void {
    if (this.used <= this.#peak) return;
    this.#peak = this.used;
    this.#counters[PEAK_COUNTER] = BigInt(Math.floor(this.peak));
  }

  /** The client addresses for which the most is held, and not little, the largest first. */
  largestClients(): { readonly address: string; readonly size: number }[] {
    const found: { readonly address: string; readonly size: number }[] = [];
    for (const { name, first, further } of this.#addresses.values()) {
      const size = first.used + further.used;
      if (size >= CLIENT_METRICS_SIZE_MIN) found.push({ address: name, size });
    }
    return found.sort((a, b) => b.size - a.size).slice(0, CLIENT_METRICS_MAX);
  }

  /**
   * Counts a new connection from `remoteAddress` (as `ByteStream.remoteAddress`) until `disconnect`. False: it is one too
   * many, is not counted, and must be closed.
   */
  tryConnect(remoteAddress: string): boolean {
    const address = this.#addresses.get(clientAddress(remoteAddress));
    const { connections } = this;
    // Counted first: otherwise two threads could both take the last connection.
    address.connections.add(1);
    connections.add(1);
    // As in `hasRoom`: two thirds of all connections for one address, however many it asks for.
    if (Math.floor((address.connections.used - 1) / 2) <= connections.limit - connections.used) return true;
    this.noteRefusal("connections");
    this.disconnect(remoteAddress);
    return false;
  }

  disconnect(remoteAddress: string): void {
    const address = this.#addresses.get(clientAddress(remoteAddress));
    address.connections.add(-1);
    this.connections.add(-1);
    this.#addresses.forgetIfUnused(address);
  }

  /** The scheduler's account for the TLS handshake of a connection that `tryConnect` has counted. */
  handshakesOf(remoteAddress: string): TimeAccount {
    return this.#addresses.get(clientAddress(remoteAddress)).handshakes;
  }

  /** The share of a new connection from `remoteAddress`, until it is closed. */
  share(remoteAddress: string): BudgetShare {
    const address = this.#addresses.get(clientAddress(remoteAddress));
    address.shareCount++;
    return new BudgetShare(this, address);
  }

  /** For BudgetShare. */
  user(name: string): ClientAccount {
    return this.#users.get(name);
  }

  /** For BudgetShare. */
  tenant(id: string): ClientAccount {
    return this.#tenants.get(id);
  }

  /** For BudgetShare. */
  forgetTenantIfUnused(tenant: ClientAccount): void {
    this.#tenants.forgetIfUnused(tenant);
  }

  /** For BudgetShare: accounts for which one that was closed, or holds less, has counted. */
  forgetIfUnused(address: ClientAccount, client: ClientAccount): void {
    this.#addresses.forgetIfUnused(address);
    if (client !== address) this.#users.forgetIfUnused(client);
  }

  /** For BudgetShare. */
  pruneAccounts(nowMs: number): void {
    this.#addresses.prune(nowMs);
    this.#users.prune(nowMs);
  }
}

/** What one connection takes of a budget. */
export class BudgetShare implements MemoryBudget {
  /** What the client has shown last to say who it is: then it need not be asked again. */
  credential: unknown = undefined;
  /** Hears of each change that `setUser` makes. */
  onUser: ((name: string | undefined) => void) | undefined = undefined;
  /** The same for `setTenant`. */
  onTenant: ((id: string | undefined) => void) | undefined = undefined;
  readonly time: TimeAccount;
  readonly #budget: Budget;
  readonly #address: ClientAccount;
  /** The user who calls on this connection, or its address. */
  #client: ClientAccount;
  #tenant: ClientAccount | undefined = undefined;
  #vote: TenantVote | undefined = undefined;
  /** It counts among those on which `#client` calls. */
  #isUsed = false;
  #used = 0;
  #callCount = 0;
  #isClosed = false;

  constructor(budget: Budget, address: ClientAccount) {
    this.#budget = budget;
    this.#address = address;
    this.#client = address;
    this.time = new TimeAccount(address.time);
  }

  get used(): number {
    return this.#used;
  }

  get tenant(): NamedTenant | undefined {
    return this.#vote?.tenant;
  }

  /** Whether the work that calls make has to be counted with `countRequests`. */
  get countsRequests(): boolean {
    return this.#budget.limitsRequests;
  }

  tryReserve(size: number): boolean {
    const budget = this.#budget;
    const { firstSize, firstPool, furtherPool } = budget;
    const client = this.#client;
    const used = this.#used + size;
    const first = Math.min(used, firstSize);
    const moreFirst = first - Math.min(this.#used, firstSize);
    const more = size - moreFirst;
    if (
      moreFirst > 0 && !hasRoom(firstPool, first, this.#firstOfClient, moreFirst) ||
      more > 0 && (!hasRoom(furtherPool, used - first, this.#furtherOfClient, more) ||
          client.further.used + more > budget.limits.clientBytesMax)
    ) {
      budget.noteRefusal("bytes");
      return false;
    }
    this.#change(used);
    return true;
  }

  /** Counts what is held already and cannot be refused, such as an output buffer that the socket did not take. */
  reserve(size: number): void {
    this.#change(this.#used + size);
  }

  release(size: number): void {
    this.#change(this.#used - size);
    if (this.#isClosed) this.#forgetUnusedAccounts();
  }

  /** Counts a call that begins, and `cost` bytes for it, until `endCall`. False: there is no room, and nothing is counted. */
  tryBeginCall(cost: number): boolean {
    if (cost > 0 && !this.tryReserve(cost)) return false;
    this.#countCalls(1);
    return true;
  }

  endCall(cost: number): void {
    this.#countCalls(-1);
    if (cost > 0 || this.#isClosed) this.release(cost);
  }

  /** From now on all that the connection holds counts for this user; undefined: for nobody but its address. */
  setUser(name: string | undefined): void {
    const client = name === undefined ? this.#address : this.#budget.user(name);
    const previous = this.#client;
    if (client === previous || this.#isClosed) return;
    this.#leave();
    this.#client = client;
    this.#placeTime();
    this.onUser?.(name);
    if (client === this.#address) return;
    const first = Math.min(this.#used, this.#budget.firstSize);
    client.shareCount++;
    client.callCount += this.#callCount;
    client.first.add(first);
    client.further.add(this.#used - first);
  }

  /** Notes that a permitted request was for this tenant; undefined: for none. */
  noteTenant(tenant: NamedTenant | undefined): void {
    if ((this.#vote ??= new TenantVote()).add(tenant)) this.setTenant(tenant?.id);
  }

  /** From now on the connection's memory and time count for this tenant; undefined: for none. */
  setTenant(id: string | undefined): void {
    const previous = this.#tenant;
    if (id === previous?.name || this.#isClosed) return;
    if (previous !== undefined) {
      this.#countFor(previous, -1);
      this.#budget.forgetTenantIfUnused(previous);
    }
    this.#tenant = id === undefined ? undefined : this.#budget.tenant(id);
    if (this.#tenant !== undefined) this.#countFor(this.#tenant, 1);
    this.#placeTime();
    this.onTenant?.(id);
  }

  /** Why the client has to wait with a call that has just begun; undefined: it need not. */
  whyWait(clock: { monotonicMs(): number }): Wait | undefined {
    const budget = this.#budget;
    if (!budget.limitsCalls) return undefined;
    const client = this.#client;
    const { clientConnectionsMax, clientCallsMax, clientRequestsMax, requestsMax } = budget.limits;
    if (!this.#isUsed && !this.#isClosed) {
      if (client.usedConnectionCount >= clientConnectionsMax) return this.#wait("connections", CLIENT_WAIT_MS);
      client.usedConnectionCount++;
      this.#isUsed = true;
    }
    if (client.callCount > clientCallsMax || !hasRoom(budget.calls, 0, client.callCount, 0)) {
      return this.#wait("calls", CLIENT_WAIT_MS);
    }
    if (!budget.limitsRequests) return undefined;
    const nowMs = clock.monotonicMs();
    budget.pruneAccounts(nowMs);
    const own = client.requests.level(nowMs);
    // As in `hasRoom`: at most two thirds of what the others leave.
    const fairMax = Math.min(clientRequestsMax, 2 * (requestsMax - budget.requests.level(nowMs) + own) / 3);
    if (own > fairMax) {
      const waitMs = fairMax > 0 ? Math.ceil(msUntil(own, fairMax)) : CLIENT_WAIT_MS;
      return this.#wait("requests", Math.max(CLIENT_WAIT_MS_MIN, waitMs));
    }
    this.countRequests(1, nowMs);
    return undefined;
  }

  /** Counts work for this client beyond the call itself. */
  countRequests(count: number, nowMs: number): void {
    this.#client.requests.add(count, nowMs);
    this.#budget.requests.add(count, nowMs);
  }

  /** The connection is gone. What is still held for it stays counted until it is released. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    if (this.#isUsed) this.#client.usedConnectionCount--;
    this.#isUsed = false;
    this.#address.shareCount--;
    if (this.#client !== this.#address) this.#client.shareCount--;
    if (this.#tenant !== undefined) this.#tenant.shareCount--;
    this.#forgetUnusedAccounts();
  }

  /** What the connection's client holds of each pool, for `hasRoom`. */
  get #firstOfClient(): number {
    return this.#tenant?.first.used ?? Math.max(this.#address.first.used, this.#client.first.used);
  }

  get #furtherOfClient(): number {
    return this.#tenant?.further.used ?? Math.max(this.#address.further.used, this.#client.further.used);
  }

  #countFor(tenant: ClientAccount, sign: 1 | -1): void {
    const first = Math.min(this.#used, this.#budget.firstSize);
    tenant.shareCount += sign;
    tenant.first.add(sign * first);
    tenant.further.add(sign * (this.#used - first));
  }

  #placeTime(): void {
    this.time.moveTo(this.#tenant === undefined ? this.#client.time : timeWithin(this.#tenant, this.#client));
  }

  #forgetUnusedAccounts(): void {
    this.#budget.forgetIfUnused(this.#address, this.#client);
    if (this.#tenant !== undefined) this.#budget.forgetTenantIfUnused(this.#tenant);
  }

  #wait(limit: ClientLimit, waitMs: number): Wait {
    this.#budget.noteRefusal(limit);
    return { limit, waitMs };
  }

  /** Takes what the connection holds off the account of the client that has called on it so far. */
  #leave(): void {
    const client = this.#client;
    if (this.#isUsed) client.usedConnectionCount--;
    this.#isUsed = false;
    if (client === this.#address) return;
    const first = Math.min(this.#used, this.#budget.firstSize);
    client.shareCount--;
    client.callCount -= this.#callCount;
    client.first.add(-first);
    client.further.add(first - this.#used);
    this.#budget.forgetIfUnused(this.#address, client);
  }

  #countCalls(count: number): void {
    const client = this.#client;
    this.#callCount += count;
    this.#budget.calls.add(count);
    this.#address.callCount += count;
    if (client !== this.#address) client.callCount += count;
  }

  #change(used: number): void {
    const budget = this.#budget;
    const address = this.#address;
    const client = this.#client;
    const more = used - this.#used;
    const moreFirst = Math.min(used, budget.firstSize) - Math.min(this.#used, budget.firstSize);
    this.#used = used;
    address.first.add(moreFirst);
    address.further.add(more - moreFirst);
    if (client !== address) {
      client.first.add(moreFirst);
      client.further.add(more - moreFirst);
    }
    if (this.#tenant !== undefined) {
      this.#tenant.first.add(moreFirst);
      this.#tenant.further.add(more - moreFirst);
    }
    budget.firstPool.add(moreFirst);
    budget.furtherPool.add(more - moreFirst);
    if (more > 0) budget.notePeak();
  }
}

/**
 * Whether a connection may hold `held` of a pool, `more` of that new, while its client holds `clientHeld` so far: what it
 * holds, and half of what its client holds, must not exceed what is left for everybody else. One connection thus gets two
 * fifths of a pool, and all connections of one client get two thirds. A fixed share would be smaller, as it has to be
 * divided by the greatest number of clients, and most of the time there are few.
 */
function hasRoom(pool: Pool, held: number, clientHeld: number, more: number): boolean {
  return held + (clientHeld + more) / 2 <= pool.limit - pool.used - more;
}
