/**
 * The totals and limits of a server, and the accounts of its clients. `budget.ts` divides them among connections.
 *
 * The memory budget has these pools:
 *
 * - `allowancePool`, 1/4 of the budget, holds the first 16 KiB of each connection's calls, so that small calls succeed
 *   under load. When it is full, they are refused.
 * - `sharedPool`, the other 3/4 of the budget, holds three kinds of memory:
 *   - The memory of open calls and their queues. They cannot wait, so they are refused beyond `Fraction.CALLS`.
 *   - *Lasting* memory, for watchers and for what a burst of requests borrows. Watchers are refused beyond 15/16 of the
 *     shared pool. They do not wait, because this memory might never be released.
 *   - Memory *in transit* (`transitPool`), for requests, results and conversions. It gets half of the space that
 *     lasting memory leaves in the shared pool, so that bursts leave space for the other kinds. Calls wait for it.
 * - `overdrafts` are granted beyond the budget, so that waiting calls cannot deadlock. On each thread, one reservation
 *   per stage of a call may have one, and the others wait.
 * - `unsent` holds output that clients of HTTP streams have not read, so that a paused client delays no call. It uses
 *   the space that is free in the first two pools. When it is full, a stream is ended.
 * - `unread` holds input that was read from a socket but cannot be processed yet. It uses the free space that `unsent`
 *   leaves. The input is already in memory, so when this pool is full, some of it is evicted.
 *
 * `Use` chooses the pool for a reservation, and `Fraction` limits one client's part of the shared pool.
 */
import { type ClientAccount, ClientAccounts, clientAddress, lastingOf } from "./client_account.ts";
import { Guests } from "./guests.ts";
import { HandshakeSource } from "./handshake_queue.ts";
import { CONNECTIONS_LEFT_MAX, Fraction, TALLY_UNIT_SIZE } from "./limits.ts";
import { Newcomers } from "./newcomers.ts";
import { RateMeter } from "./rate_meter.ts";
import { SparePool } from "./spare_pool.ts";
import { STALL_MS } from "./stall.ts";
import { WaitQueue } from "./wait_queue.ts";
import { Amount, COUNTERS, newTally, STAGES, type Tally, UNPUBLISHED } from "../../base/tally.ts";

/** Bytes that all connections of a server may have buffered. */
export const RPC_BUFFERED_BYTES_MAX = 256 * 1024 * 1024;
/** The smallest budget that an operator may set: a few requests of etcd's maximum size. */
export const BUFFERED_BYTES_MIN = 16 * 1024 * 1024;
/** The largest allowance of a connection: the bytes that its calls may hold in `allowancePool`. */
export const ALLOWANCE_SIZE_MAX = 16 * 1024;
/** A connection's allowance is also limited to this fraction of the memory budget. */
const ALLOWANCE_SIZE_FRACTION = 1 / 64;
const ALLOWANCE_POOL_FRACTION = 1 / 4;
/** The fraction of the shared pool, and of the per-client memory limit, that may be used as memory in transit. */
export const TRANSIT_FRACTION = 1 / 2;
/** The server is crowded while calls hold more than this fraction of the shared pool's space not used by watchers. */
const CROWDED_FRACTION = 1 / 8;
/**
 * While open calls and their queues hold more than this fraction of that space, every client's memory is tight. The rest
 * stays free for calls, and for the responses that are on their way to front threads.
 */
const QUEUES_FRACTION = 1 / 3;
/**
 * Lasting memory is granted only up to this fraction of the shared pool. The rest stays available for events and calls,
 * however many watches are admitted.
 */
const LASTING_POOL_FRACTION = 15 / 16;
/**
 * A client gets more lasting memory only if some stays free for the watches of other clients. The amount that must stay
 * free is this fraction of the lasting memory that the client already holds.
 */
export const LASTING_LEFT_FRACTION = 1 / 32;
/** The operator is warned while less than this part of the shared pool is left for watches. */
const LASTING_MARGIN_FRACTION = 1 / 32;
/** The metrics name this many clients: those that hold the most memory. */
const CLIENT_METRICS_MAX = 10;
/** The metrics do not name a client that holds fewer bytes than this. */
const CLIENT_METRICS_SIZE_MIN = 1024 * 1024;

/** The operator's limits, other than the size of the budget. The default is Infinity, unless stated. */
export interface ClientLimits {
  readonly connectionsMax?: number;
  /** Calls that are open at the same time. */
  readonly callsMax?: number;
  /** Requests per second. A request that transfers many bytes counts as several. */
  readonly requestsMax?: number;
  /** The connections on which one client may call. */
  readonly clientConnectionsMax?: number;
  /** The calls that one client may have open at the same time. */
  readonly clientCallsMax?: number;
  /** The requests per second of one client. */
  readonly clientRequestsMax?: number;
  /** The bytes of memory that one client may hold beyond the allowances of its connections. */
  readonly clientBytesMax?: number;
  /** Bytes that the result of one call may take beyond the whole budget. Default: 0. */
  readonly resultExcessMax?: number;
  /** Whether unauthenticated callers are served as guests (`--auth-guest-role`). Default: false. */
  readonly hasGuests?: boolean;
}

/** The limits that a client can exceed. */
export type ClientLimit = "connections" | "calls" | "requests" | "bytes";

/** The limit that refuses memory: the server's total, the client's fair share, or the configured per-client limit. */
export type MemoryLimit = "server" | "share" | "client";

/** The limit that refuses a connection: the server's total, one address's share of it, or the guests' part. */
export type ConnectionLimitKind = "total" | "address" | "guests";

const PEAK_COUNTER = COUNTERS.indexOf("peak");

/** A usage counter for a limited resource, such as memory. `hasRoom` decides how much of it one client may take. */
export class Pool extends Amount {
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
  resultExcessMax: 0,
  hasGuests: false,
};

export class Pools {
  /** The limit at which `tryConnect` or `handshakesOf` has last refused a connection. */
  refusedConnectionLimit: ConnectionLimitKind = "total";
  readonly limit: number;
  readonly limits: Required<ClientLimits>;
  readonly allowancePool: Pool;
  readonly sharedPool: Pool;
  /** What one connection may hold in `allowancePool`. */
  readonly allowanceSize: number;
  readonly transitPool: Pool;
  /** The bytes of `sharedPool` that are lasting memory, as for watchers. */
  readonly lasting: Amount;
  readonly overdrafts: Amount;
  readonly unsent: SparePool;
  readonly unread: SparePool;
  /** The queues of calls that wait for memory, one for each stage of a call. See `Use`. */
  readonly queues: readonly WaitQueue[];
  /**
   * While `sharedPool` holds fewer bytes than this, no client's own memory use makes its responses wait for a
   * reservation (`MemoryBudget.isTight`).
   */
  readonly unreservedSizeMax: number;
  /** Called when a client is refused memory. */
  onBytesRefused: ((address: string) => void) | undefined = undefined;
  readonly connections: Pool;
  readonly calls: Pool;
  readonly requests = new RateMeter();
  readonly guests: Guests = new Guests(this);
  readonly newcomers: Newcomers;
  /** Whether a new call must be checked against any limit on calls, request rate or connections per client. */
  readonly limitsCalls: boolean;
  /** Whether a rate limit is set, for the server or per client. */
  readonly limitsRequests: boolean;
  readonly #counters: BigInt64Array;
  readonly #addresses: ClientAccounts;
  readonly #guestAddresses: ClientAccounts;
  readonly #users: ClientAccounts;
  readonly #tenants: ClientAccounts;
  #peak = 0;

  constructor(limit: number = RPC_BUFFERED_BYTES_MAX, limits: ClientLimits = {}, tally: Tally = newTally(0)) {
    this.#counters = tally.counters;
    this.#addresses = new ClientAccounts("address", tally);
    this.#guestAddresses = new ClientAccounts("guests", tally);
    this.#users = new ClientAccounts("user", tally);
    this.#tenants = new ClientAccounts("tenant", tally);
    this.limit = limit;
    this.limits = { ...NO_LIMITS, ...limits };
    this.allowanceSize = Math.min(ALLOWANCE_SIZE_MAX, Math.floor(limit * ALLOWANCE_SIZE_FRACTION));
    const allowanceLimit = Math.floor(limit * ALLOWANCE_POOL_FRACTION);
    this.allowancePool = new Pool(allowanceLimit, tally, "allowance", TALLY_UNIT_SIZE);
    this.sharedPool = new Pool(limit - allowanceLimit, tally, "shared", TALLY_UNIT_SIZE);
    this.transitPool = new Pool(this.sharedPool.limit * TRANSIT_FRACTION, tally, "transit", TALLY_UNIT_SIZE);
    this.lasting = new Amount(tally, "lasting", TALLY_UNIT_SIZE);
    this.overdrafts = new Amount(tally, "overdrafts", TALLY_UNIT_SIZE);
    this.unsent = new SparePool("unsent", this, tally);
    this.unread = new SparePool("unread", this, tally);
    this.queues = STAGES.map((stage) => new WaitQueue(stage, tally));
    this.unreservedSizeMax = Math.min(this.sharedPool.limit, this.limits.clientBytesMax) / 8;
    const { connectionsMax, callsMax, requestsMax, clientConnectionsMax, clientCallsMax, clientRequestsMax } =
      this.limits;
    this.connections = new Pool(connectionsMax, tally, "connections", 1);
    this.newcomers = new Newcomers(tally);
    this.calls = new Pool(callsMax, tally, "calls", UNPUBLISHED);
    this.limitsRequests = Math.min(requestsMax, clientRequestsMax) < Infinity;
    this.limitsCalls = this.limitsRequests || Math.min(callsMax, clientConnectionsMax, clientCallsMax) < Infinity;
  }

  get used(): number {
    return this.pooledSize + this.overdrafts.used + this.unsent.size.used + this.unread.size.used;
  }

  get pooledSize(): number {
    return this.allowancePool.used + this.sharedPool.used;
  }

  /** Whether calls hold so much memory that Range responses need a reservation. See `MemoryBudget.isCrowded`. */
  get isCrowded(): boolean {
    const lastingSize = this.lasting.used;
    return this.pooledSize - lastingSize > CROWDED_FRACTION * (this.sharedPool.limit - lastingSize);
  }

  /** Whether many clients together have queued much output. See `MemoryBudget.isTight`. */
  get hasLongQueues(): boolean {
    const { limit, used } = this.sharedPool;
    const lastingSize = this.lasting.used;
    return used - lastingSize - this.transitPool.used > QUEUES_FRACTION * (limit - lastingSize);
  }

  /**
   * `transitPool`, with a limit that shrinks as watchers are added. Otherwise a burst of reads could take all memory
   * that the watchers leave free.
   */
  get transitSpace(): Pick<Pool, "limit" | "used"> {
    const { limit, used } = this.transitPool;
    return { limit: limit - TRANSIT_FRACTION * this.lasting.used, used };
  }

  /** The bytes that all clients together may still reserve for long-lived state, such as watchers. */
  get lastingLeftSize(): number {
    return LASTING_POOL_FRACTION * this.sharedPool.limit - this.sharedPool.used + this.transitPool.used;
  }

  /** Whether a client is close to being refused a watch (see `BudgetShare.lastingLimit`), or a new connection. */
  get isShortOf(): { readonly bytes: boolean; readonly connections: boolean } {
    const { sharedPool, transitPool, connections: { used, limit } } = this;
    const marginSize = LASTING_MARGIN_FRACTION * sharedPool.limit;
    const leftSize = sharedPool.limit - sharedPool.used + transitPool.used;
    const fillsShare = (account: ClientAccount): boolean => {
      const held = lastingOf(account) - account.exemptLasting.used;
      return held + marginSize > Fraction.LASTING * (leftSize + held);
    };
    const bytes = marginSize + LASTING_LEFT_FRACTION * sharedPool.used > this.lastingLeftSize ||
      leftSize < sharedPool.limit / 2 &&
        [this.#addresses, this.#users, this.#tenants].some((accounts) => [...accounts.values()].some(fillsShare));
    return { bytes, connections: !mayConnect(used, limit - used) };
  }

  /** Calls that wait for memory. */
  get waitingCount(): number {
    return this.queues.reduce((sum, { count }) => sum + count.used, 0);
  }

  /**
   * Returns true if calls have waited for memory for STALL_MS behind a call that does not finish. Call it about once a
   * second.
   */
  pollStuck(nowMs: number): boolean {
    return Math.max(...this.queues.map((queue) => queue.pollStuckMs(nowMs))) >= STALL_MS;
  }

  /** Evicts unsent output and unread input if their pools are over their limits. Call it about once a second. */
  trim(nowMs: number): void {
    this.unsent.trim(nowMs);
    this.unread.trim(nowMs);
  }

  /** Lets waiting calls try again after memory was released. */
  reviewQueues(): void {
    const { queues } = this;
    for (let stage = queues.length - 1; stage >= 0; stage--) queues[stage].review();
  }

  /** The peak memory use in bytes. */
  get peak(): number {
    return Math.max(this.#peak, Number(this.#counters[PEAK_COUNTER]));
  }

  /** The number of refusals at each limit. */
  get refusals(): Record<ClientLimit, number> {
    const at = (limit: ClientLimit): number => Number(this.#counters[COUNTERS.indexOf(limit)]);
    return { connections: at("connections"), calls: at("calls"), requests: at("requests"), bytes: at("bytes") };
  }

  noteRefusal(limit: ClientLimit): void {
    Atomics.add(this.#counters, COUNTERS.indexOf(limit), 1n);
  }

  /** The number of address, user and tenant accounts. */
  get accountCount(): number {
    return this.#addresses.size + this.#guestAddresses.size + this.#users.size + this.#tenants.size;
  }

  /** Updates the peak. It must be called after each increase in memory use. */
  notePeak(): void {
    if (this.used <= this.#peak) return;
    this.#peak = this.used;
    this.#counters[PEAK_COUNTER] = BigInt(Math.floor(this.peak));
  }

  /** The client addresses that hold the most memory, largest first. */
  largestClients(): { readonly address: string; readonly size: number }[] {
    const sizes = new Map<string, number>();
    for (const { name, allowance, shared, unread } of [...this.#addresses.values(), ...this.#guestAddresses.values()]) {
      const size = allowance.used + shared.used + unread.used;
      if (size >= CLIENT_METRICS_SIZE_MIN) sizes.set(name, size + (sizes.get(name) ?? 0));
    }
    const found = Array.from(sizes, ([address, size]) => ({ address, size }));
    return found.sort((a, b) => b.size - a.size).slice(0, CLIENT_METRICS_MAX);
  }

  /**
   * Counts a new connection from `remoteAddress` (as `ByteStream.remoteAddress`) until `disconnect`. Returns false if
   * the connection exceeds a limit. It is then not counted, and must be closed.
   */
  tryConnect(remoteAddress: string): boolean {
    // This check precedes the creation of an account, because a burst may be refused thousands of times a second.
    if (this.limits.hasGuests && !this.newcomers.hasUserAt(clientAddress(remoteAddress))) {
      if (!this.guests.hasRoomForNewcomer("unknown", 1)) {
        this.#refuseConnection("guests");
        return false;
      }
      this.newcomers.add(remoteAddress);
    }
    const address = this.#addresses.get(clientAddress(remoteAddress));
    const { connections } = this;
    const isAdmitted = mayConnect(address.connections.used, connections.limit - connections.used);
    address.connections.add(1);
    connections.add(1);
    if (isAdmitted) return true;
    this.#refuseConnection(connections.used > connections.limit ? "total" : "address");
    this.disconnect(remoteAddress);
    return false;
  }

  #refuseConnection(limit: ConnectionLimitKind): void {
    this.refusedConnectionLimit = limit;
    this.noteRefusal("connections");
  }

  disconnect(remoteAddress: string): void {
    const address = this.#addresses.get(clientAddress(remoteAddress));
    address.connections.add(-1);
    this.connections.add(-1);
    this.newcomers.delete(remoteAddress);
    this.#addresses.forgetIfUnused(address);
  }

  /** On a front thread, notes a connection until `endAdopted`. The core thread has counted it with `tryConnect`. */
  adopt(remoteAddress: string, isNewcomer: boolean): void {
    this.address(remoteAddress).adoptedCount++;
    if (isNewcomer) this.newcomers.add(remoteAddress);
  }

  endAdopted(remoteAddress: string): void {
    const address = this.address(remoteAddress);
    address.adoptedCount--;
    this.newcomers.delete(remoteAddress);
    this.#addresses.forgetIfUnused(address);
  }

  /**
   * Returns the `HandshakeSource` under which a connection's TLS handshake is queued, or undefined if the connection
   * must be refused. `tryConnect` must have counted the connection.
   */
  handshakesOf(remoteAddress: string, mayBeBrowser?: () => boolean): HandshakeSource | undefined {
    const address = this.address(remoteAddress);
    if (!this.newcomers.has(remoteAddress) || !mayBeBrowser?.()) {
      return address.handshakes ??= new HandshakeSource("clients", address.time);
    }
    if (!this.guests.hasRoomForNewcomer("browser", 0)) return void this.#refuseConnection("guests");
    return address.browserHandshakes ??= new HandshakeSource("guests", this.newcomers.time);
  }

  protected address(remoteAddress: string): ClientAccount {
    return this.#addresses.get(clientAddress(remoteAddress));
  }

  /** An address has one account for its guests, and one for its other clients. */
  accountAt({ name }: ClientAccount, kind: "address" | "guests"): ClientAccount {
    return (kind === "guests" ? this.#guestAddresses : this.#addresses).get(name);
  }

  user(name: string): ClientAccount {
    return this.#users.get(name);
  }

  tenant(id: string): ClientAccount {
    return this.#tenants.get(id);
  }

  forgetTenantIfUnused(tenant: ClientAccount): void {
    this.#tenants.forgetIfUnused(tenant);
  }

  /** Drops a connection's accounts if they are unused after it has closed or released memory. */
  forgetIfUnused(address: ClientAccount, client: ClientAccount): void {
    (address.isOfGuests ? this.#guestAddresses : this.#addresses).forgetIfUnused(address);
    if (client !== address) this.#users.forgetIfUnused(client);
  }

  pruneAccounts(nowMs: number): void {
    this.#addresses.prune(nowMs);
    this.#guestAddresses.prune(nowMs);
    this.#users.prune(nowMs);
  }
}

/**
 * Whether an address that holds `heldCount` connections may take one of the `leftCount` free slots. It must leave one
 * slot free for every two that it holds, but never has to leave more than CONNECTIONS_LEFT_MAX.
 */
function mayConnect(heldCount: number, leftCount: number): boolean {
  return Math.min(Math.floor(heldCount / 2), CONNECTIONS_LEFT_MAX) < leftCount;
}

/**
 * Whether a connection may take `more` of a pool. It would then hold `held`, and its client holds `clientHeld` so far.
 * The connection's amount plus half of its client's must not exceed the space that stays free. One connection thus gets
 * two fifths of a pool, and all connections of one client get two thirds. A fixed share would be smaller, since it
 * would have to allow for the largest number of clients, and usually there are few.
 */
export function hasRoom(pool: Pick<Pool, "limit" | "used">, held: number, clientHeld: number, more: number): boolean {
  return held + (clientHeld + more) / 2 <= pool.limit - pool.used - more;
}
