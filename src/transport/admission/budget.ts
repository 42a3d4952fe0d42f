/**
 * Divides a server's memory, connections, calls and request rate among its clients.
 *
 *     Budget                     one per server, for all protocols
 *       ClientAccount            all connections of one client address, and all of one user
 *         BudgetShare            one per connection, and one per user of a shared connection
 *
 * The file is long because every check reads the private counters of a connection.
 *
 * No connection, and no client with any number of connections, may take everything. `pools.ts` describes the memory
 * pools. In short, each connection has a small *allowance* for its calls. *Lasting* memory is held indefinitely, as by
 * watchers. Memory *in transit* holds requests and responses, and calls can wait for it. To prevent deadlock, one
 * reservation per wait queue may exceed the budget: it has the *overdraft*.
 *
 * How to count bytes: take them before allocating, and release the same amount once, however the call ended.
 * `Reservation` does that for one call, and can wait for space. `tryReserve` is for what cannot wait, and `reserve` for
 * what is held already.
 *
 * A connection is charged to its address, and also to the user who calls on it. The operator's limits per client apply
 * to that user, or to the address if there is none. A call counts for its own caller until it ends (`charge`).
 *
 * A connection is *shared* once two users have had calls open on it at the same time, as behind an HTTP/2 proxy. Each
 * user then gets a BudgetShare for the memory and CPU time of its handlers. What the transport holds belongs to no user,
 * and only the address's fair share limits it.
 *
 * A connection that works for a tenant (a namespace, see tenancy.ts) gets its part of memory and CPU time from the
 * tenant's account instead, so tenants that share a user or an address do not compete. The operator's limits per client
 * still apply to it. All guests (unauthenticated callers) together form one tenant: see guests.ts.
 *
 * With front threads each thread has a Budget, and a connection has one BudgetShare on its front thread and one on the
 * core thread. Bytes are summed across threads in a `Tally`. Connections, calls and request rates are limited by the
 * core thread, which sees them all.
 */
import { assert } from "../../base/assert.ts";
import { addTo, allowanceOf, callsOf, chargedOf, type ClientAccount, lastingOf, transitOf } from "./client_account.ts";
import { GUEST_ALLOWANCE_SIZE, GUEST_FRACTION, GUEST_TENANT, type GuestLimit } from "./guests.ts";
import { Fraction } from "./limits.ts";
import { type ClientLimit, hasRoom, LASTING_LEFT_FRACTION, type Pool, Pools, TRANSIT_FRACTION } from "./pools.ts";
import type { MemoryLimit } from "./pools.ts";
import { msUntil } from "./rate_meter.ts";
import { type NamedTenant, TenantVote, timeWithin } from "./tenancy.ts";
import { TimeAccount } from "./time_account.ts";
import type { Holding } from "./spare_pool.ts";
import { STALL_MS } from "./stall.ts";
import { UnreadInput } from "./unread_input.ts";
import type { WaitQueue } from "./wait_queue.ts";

/** Reservations up to this size do not wait behind large ones. */
const SMALL_SIZE_MAX = 64 * 1024;
/**
 * Once a client's calls and queues hold this fraction of the memory available to them, memory must be reserved for each
 * of its responses before the response is built.
 */
const QUEUED_FRACTION = 1 / 4;
/** Requests that have made no progress for this long are assumed to be blocked behind requests that wait for memory. */
const BLOCKED_MS = STALL_MS / 2;
/** A margin that memory checks add for responses on their way to a front thread, which no budget has charged yet. */
const UNSEEN_SIZE = 2 * 1024 * 1024;
/** The retry delay for a client that has exceeded a limit on memory, connections or calls. */
export const CLIENT_WAIT_MS = 1000;
/** The shortest retry delay at a rate limit. An earlier retry would find the same requests still counted. */
const CLIENT_WAIT_MS_MIN = 20;

/** The user name that marks a connection as shared. */
const SEVERAL_USERS = "\0several";

/** The memory budget of one client: it tracks the bytes that the server holds for the client, and limits them. */
export interface MemoryBudget {
  /** Reserves `size` bytes. Returns false, and reserves nothing, if that would exceed the limit. */
  tryReserve(size: number): boolean;
  release(size: number): void;
  /**
   * True while the calls of all clients together hold much memory. Range responses then need a reservation, so that
   * many concurrent copies cannot take the memory that watchers need.
   */
  readonly isCrowded?: boolean;
  /**
   * True while this client, or the queues of all clients, hold so much memory that no response may be copied without a
   * reservation.
   */
  readonly isTight?: boolean;
  /** Returns the limit that `size` more bytes of lasting memory (as for watchers) would exceed, if any. */
  lastingLimit?(size: number): MemoryLimit | undefined;
  /**
   * Returns the guest limit that `size` more bytes would exceed, if any, and records the refusal in the metrics. It
   * does not check `lastingLimit`, which applies to guests too.
   */
  admitGuestMemory?(size: number, nowMs: number): GuestLimit | undefined;
  /** Starts charging output that this client has not read to the unsent pool. See `SparePool.hold`. */
  holdUnsent?(onStall: () => void): Holding;
  /** Counts and logs that the client was refused memory, or that its buffered data was evicted. Default: "server". */
  noteRefusal?(limit?: MemoryLimit): void;
  /** The limit at which the client was last refused memory. */
  readonly refusedLimit?: MemoryLimit;
  /** The client's account in the scheduler. Without one, its work runs as background work. */
  readonly time?: TimeAccount;
  /** The same object for all calls of one connection. It counts the calls that have begun there. */
  readonly connection?: { readonly begunCount: number };
}

/** The limit at which a call was refused, and how long the client should wait before it retries. */
export interface Wait {
  readonly limit: Exclude<ClientLimit, "bytes">;
  /** The setting that the operator has to raise. */
  readonly flag: LimitFlag;
  /** Set if the server is within that limit, and keeps the rest for other clients. */
  readonly isShare?: boolean;
  readonly waitMs: number;
}

type LimitFlag = `--max-${"" | "client-"}${"connections" | "calls" | "requests-per-second"}`;

/** Names the limit at which a pool has refused `size` bytes. It is the total if any other client would be refused too. */
function limitOfPool(pool: Pick<Pool, "limit" | "used">, size: number): MemoryLimit {
  return hasRoom(pool, size, 0, size) ? "share" : "server";
}

export class Budget extends Pools {
  /** Creates the `BudgetShare` that counts the memory and calls of a new connection from `remoteAddress`. */
  share(remoteAddress: string): BudgetShare {
    this.newcomers.delete(remoteAddress);
    return new BudgetShare(this, this.address(remoteAddress));
  }

  /**
   * Returns a counter that charges unprocessed input to `remoteAddress`, for a connection that has no `BudgetShare`
   * yet. If the input is evicted to free memory, `onEvict` has to drop it.
   */
  unreadInputAt(remoteAddress: string, onEvict: () => void): UnreadInput {
    return new UnreadInput(() => this.unread.hold(this.address(remoteAddress), onEvict));
  }
}

/** One connection's share of a `Budget`: it counts the connection's memory and calls, and checks their limits. */
export class BudgetShare implements MemoryBudget {
  /** The credential of the user to whom the connection is charged. Calls that present it need no lookup of the user. */
  credential: unknown = undefined;
  /** Called when `setUser` changes the user to whom this connection is charged. */
  onUser: ((name: string | undefined) => void) | undefined = undefined;
  /** Called for each change that `setTenant` makes. */
  onTenant: ((id: string | undefined) => void) | undefined = undefined;
  /** Called when the connection has closed. */
  onClosed: (() => void) | undefined = undefined;
  /** On a front thread, the number of this connection's responses for which the core thread holds memory in transit. */
  remoteBodyCount = 0;
  /** The number of calls that have ever begun on this connection. */
  begunCount = 0;
  refusedLimit: MemoryLimit = "server";
  readonly time: TimeAccount;
  readonly #budget: Pools;
  /** If this is the share of one user on a connection, the share of that connection. */
  readonly #connection: BudgetShare | undefined;
  /** The shares of the users who have calls open on this connection, by name. See `shareOfUser`. */
  #userShares: Map<string, BudgetShare> | undefined = undefined;
  #isShared = false;
  #address: ClientAccount;
  /** The account of the user who calls on this connection or, without a user, the account of the client address. */
  #client: ClientAccount;
  #tenant: ClientAccount | undefined = undefined;
  #vote: TenantVote | undefined = undefined;
  /** Whether the connection is counted in `usedConnectionCount` of `#client`. */
  #isUsed = false;
  /** Bytes for open calls and their queues. The first `allowanceSize` of them are in the allowance pool. */
  #used = 0;
  /** Bytes of lasting memory, as for watchers. It includes `#borrowed`, which counts in the same pool. */
  #lasting = 0;
  #borrowed = 0;
  /**
   * The bytes of long-lived memory (`#lasting`) that do not count against the client's limit, because they fit into the
   * allowance that each connection gets. See `#isWithinAllowance`.
   */
  #exemptLasting = 0;
  #transit = 0;
  #overdraft = 0;
  /** The bytes in transit and in overdrafts that the users' shares of this connection hold. */
  #usersTransit = 0;
  #callCount = 0;
  #chargedCount = 0;
  /** True if the connection may have an open call from a caller other than a guest. */
  #servesUsers = false;
  #isClosed = false;

  constructor(budget: Pools, address: ClientAccount, connection?: BudgetShare) {
    address.shareCount++;
    this.#budget = budget;
    this.#connection = connection;
    this.#address = address;
    this.#client = address;
    this.time = new TimeAccount(address.time);
  }

  get connection(): BudgetShare {
    return this.#connection ?? this;
  }

  /** The user to whom the connection is charged, if there is one. */
  get user(): string | undefined {
    return this.#client.isOfUser ? this.#client.name : undefined;
  }

  /** Whether several users have had calls open on the connection at once. */
  get isShared(): boolean {
    return this.#isShared;
  }

  get used(): number {
    return this.#used + this.#lasting + this.#transit + this.#overdraft;
  }

  /**
   * The bytes that the connection's calls have reserved. They cover the input of admitted requests, so this much input
   * need not also be charged to the pool for unprocessed input.
   */
  get reservedSize(): number {
    return this.#transit + this.#borrowed + this.#overdraft;
  }

  /** Whether the connection holds memory that other calls may be waiting for. */
  get isInTransit(): boolean {
    return this.reservedSize + this.#usersTransit + this.remoteBodyCount > 0;
  }

  /**
   * Whether requests of this connection wait for memory, and the connection does not have the overdraft: the right of
   * one request at a time to exceed the budget.
   */
  get awaitsOverdraft(): boolean {
    return this.#requests.has(this) && this.#requests.holder !== this;
  }

  /**
   * Refuses the waiting requests that may be blocking this connection, whose uploads have made no progress for
   * `stalledMs`. A proxy may hold uploads behind requests that wait for memory (see `mayBorrow`). No handler has seen
   * the refused requests.
   *
   * Normally only this connection's waiting requests are refused. If it has none, but has the overdraft while requests
   * from its address have borrowed memory, the proxy may be using one connection per request, so the address's
   * single-call connections are refused instead. That stops once the stall has lasted for STALL_MS: refusing has not
   * helped, and if the requests keep waiting, the transport ends the stalled upload.
   */
  refuseBlockingRequests(stalledMs: number): void {
    if (stalledMs < BLOCKED_MS) return;
    const requests = this.#requests;
    const isInBurst = requests.holder === this && this.#address.borrowedSize > 0 && stalledMs < STALL_MS;
    for (const share of isInBurst && !requests.has(this) ? requests.connections : [this]) {
      if (!(share instanceof BudgetShare) || share.#address !== this.#address || !requests.has(share)) continue;
      if (share !== this && share.#callCount > 1) continue;
      share.noteRefusal(share.#transitLimit);
      requests.endWaitersOf(share);
    }
  }

  get isCrowded(): boolean {
    return this.#budget.isCrowded;
  }

  get isTight(): boolean {
    const { sharedPool, unreservedSizeMax } = this.#budget;
    if (sharedPool.used < unreservedSizeMax) return false;
    if (this.#budget.hasLongQueues) return true;
    // Use the client's total, not the connection's: with front threads, the queues are counted on another thread.
    const queued = this.#ofClient(callsOf);
    const available = Math.min(sharedPool.limit - sharedPool.used + queued, this.#clientBytesMax);
    return queued + UNSEEN_SIZE > QUEUED_FRACTION * available || !this.#clientHasRoom(0, Fraction.LARGE);
  }

  get tenant(): NamedTenant | undefined {
    return this.#vote?.tenant;
  }

  /**
   * True if the connection serves only guests but occupies a slot reserved for users. Its transport closes it once
   * idle.
   */
  get isSurplus(): boolean {
    return this.#address.isOfGuests && this.#budget.guests.areConnectionsFull;
  }

  /** Whether calls must be counted with `charge`, because a limit needs it or because this share ends with its calls. */
  get chargesCalls(): boolean {
    return this.#budget.limitsCalls || this.#connection !== undefined;
  }

  tryReserve(size: number): boolean {
    const limit = this.#callsLimit(size);
    if (limit !== undefined) {
      this.noteRefusal(limit);
      return false;
    }
    this.#change(this.#used + size);
    return true;
  }

  /** Whether `size` more bytes for open calls fit within the memory limits, so that `tryReserve` would succeed. */
  hasRoomFor(size: number): boolean {
    return this.#callsLimit(size) === undefined;
  }

  /** Returns the limit that `size` more bytes for open calls would exceed, if any. */
  #callsLimit(size: number): MemoryLimit | undefined {
    const { allowanceSize, allowancePool, sharedPool } = this.#budget;
    const used = this.#used + size;
    const allowance = Math.min(used, allowanceSize);
    const moreAllowance = allowance - Math.min(this.#used, allowanceSize);
    const more = size - moreAllowance;
    if (moreAllowance > 0 && !hasRoom(allowancePool, allowance, this.#ofClient(allowanceOf), moreAllowance)) {
      return limitOfPool(allowancePool, moreAllowance);
    }
    if (more <= 0) return undefined;
    if (!this.#isWithinClientLimit(more, Fraction.CALLS)) return "client";
    // Ignore the memory of this connection's admitted requests. Otherwise, in a burst, the admitted requests would
    // leave no space for the calls that still wait.
    const pool = { limit: sharedPool.limit, used: sharedPool.used - this.#transit - this.#borrowed };
    const fits = hasRoom(pool, used - allowance, this.#ofClient(callsOf), more) &&
      this.#clientHasRoom(more, Fraction.CALLS);
    return fits ? undefined : limitOfPool(pool, more);
  }

  /** The limit that leaves this connection the least memory in transit. */
  get #transitLimit(): MemoryLimit {
    const { transitSpace } = this.#budget;
    const leftSize = this.#clientBytesMax * TRANSIT_FRACTION - this.#client.transit.used;
    return leftSize < transitSpace.limit - transitSpace.used ? "client" : limitOfPool(transitSpace, SMALL_SIZE_MAX);
  }

  /**
   * Whether `size` more bytes fit into the server's memory budget, ignoring this client's share of it. It is used for
   * messages that cannot be rebuilt.
   */
  canOverrun(size: number): boolean {
    return this.#budget.pooledSize + size <= this.#budget.limit;
  }

  holdUnsent(onStall: () => void): Holding {
    const account = this.#address.isOfGuests ? this.#address : this.#tenant ?? this.#client;
    return this.#budget.unsent.hold(account, () => (this.noteRefusal(), onStall()));
  }

  /**
   * Returns a counter that charges unprocessed input to this client in the unread pool. If the pool evicts the input,
   * `onEvict` has to drop it, and refuse the request or connection to which it belongs.
   */
  unreadInput(onEvict: () => void): UnreadInput {
    return new UnreadInput(() => this.#budget.unread.hold(this.#client, () => (this.noteRefusal(), onEvict())));
  }

  noteRefusal(limit: MemoryLimit = "server"): void {
    this.refusedLimit = limit;
    this.#budget.noteRefusal("bytes");
    this.#budget.onBytesRefused?.(this.#address.name);
  }

  // --- Methods that `Reservation` uses.

  get queues(): readonly WaitQueue[] {
    return this.#budget.queues;
  }

  get resultSizeMax(): number {
    return this.#budget.limit + this.#budget.limits.resultExcessMax;
  }

  isSmall(size: number): boolean {
    return size <= SMALL_SIZE_MAX;
  }

  lastingLimit(size: number): MemoryLimit | undefined {
    if (size + LASTING_LEFT_FRACTION * this.#ofClient(lastingOf) > this.#budget.lastingLeftSize) return "server";
    if (this.#clientHasRoom(size, Fraction.LASTING) || this.#isWithinAllowance(this.#lasting, size)) return undefined;
    return this.#isWithinClientLimit(size, Fraction.LASTING) ? "share" : "client";
  }

  /** Whether a reservation may take `size` more bytes of memory in transit, after which it would hold `total`. */
  hasTransitRoom(size: number, total: number): boolean {
    // Guests get a smaller allowance, because the usual allowances of thousands of them would fill the whole budget.
    const hasAllowance = !this.#address.isOfGuests || this.#transit + size <= GUEST_ALLOWANCE_SIZE;
    if (hasAllowance && this.#isWithinAllowance(this.#transit, size)) return true;
    const { transitSpace } = this.#budget;
    // Small reservations may fill more of the transit pool than large ones, so that a connection full of large calls
    // still serves small calls.
    const isSmall = this.isSmall(total);
    const weight = isSmall ? 1 / 2 : 1;
    return hasRoom(transitSpace, weight * (this.#transit + size), weight * this.#ofClient(transitOf), size) &&
      weight * (this.#client.transit.used + size) <= this.#clientBytesMax * TRANSIT_FRACTION &&
      this.#clientHasRoom(size, isSmall ? Fraction.SMALL : Fraction.LARGE);
  }

  /**
   * Whether a request that finds the transit pool full may take `size` from the rest of its client's share. `held` is
   * the memory that the request has already reserved.
   *
   * A proxy such as HAProxy stops reading a client's connection while one of its streams cannot be forwarded. If we
   * made one of those requests wait, the others would never complete, not even the one that has the overdraft. So a
   * request may borrow if it is on the connection that has the overdraft. It may also borrow if it is the only request
   * on another connection from the same address, since HAProxy by default opens one per request. Other connections with
   * many requests must wait, or each would get only part of the memory it needs and none would complete.
   *
   * Borrowing leaves space for what cannot wait: the first bytes of other requests, which arrive before we can pause
   * them (one HTTP/2 connection window, at most `unreservedSizeMax`), and the responses that are on their way.
   */
  mayBorrow(size: number, held: number): boolean {
    const { holder } = this.#requests;
    if (!(holder instanceof BudgetShare) || holder.#address !== this.#address) return false;
    const isOnlyRequest = this.#transit + this.#borrowed === held;
    return (holder === this || isOnlyRequest) && this.#clientHasRoom(size, Fraction.BORROWED) &&
      this.#clientHasRoom(size + this.#budget.unreservedSizeMax + UNSEEN_SIZE, Fraction.CALLS);
  }

  addLasting(size: number): void {
    this.#lasting += size;
    assert(this.#lasting >= this.#borrowed, "a connection releases only the lasting memory that it holds");
    const moreExempt = Math.min(this.#lasting - this.#borrowed, this.#budget.allowanceSize) - this.#exemptLasting;
    this.#exemptLasting += moreExempt;
    this.#address.exemptLasting.add(moreExempt);
    if (this.#client !== this.#address) this.#client.exemptLasting.add(moreExempt);
    this.#tenant?.exemptLasting.add(moreExempt);
    this.#count(0, size, size, 0);
    if (size > 0) this.#assertGrantFits();
  }

  addBorrowed(size: number): void {
    this.#borrowed += size;
    this.#address.borrowedSize += size;
    this.addLasting(size);
  }

  addTransit(size: number): void {
    this.#transit += size;
    if (this.#connection !== undefined) this.#connection.#usersTransit += size;
    assert(this.#transit >= 0, "a connection releases only the memory in transit that it holds");
    this.#count(0, size, 0, size);
    if (size > 0) this.#assertGrantFits();
  }

  addOverdraft(size: number): void {
    this.#overdraft += size;
    if (this.#connection !== undefined) this.#connection.#usersTransit += size;
    assert(this.#overdraft >= 0, "a connection repays only its own overdraft");
    this.#budget.overdrafts.add(size);
    this.#budget.notePeak();
  }

  // --- Calls and clients.

  /** Counts memory that is already allocated and cannot be refused, such as output that the socket did not accept. */
  reserve(size: number): void {
    this.#change(this.#used + size);
  }

  release(size: number): void {
    this.#change(this.#used - size);
  }

  /**
   * Counts a new call as open, and reserves `cost` bytes of memory for it, until `endCall`. Returns false, and does
   * neither, if the memory is refused.
   */
  tryBeginCall(cost: number): boolean {
    if (cost > 0 && !this.tryReserve(cost)) return false;
    this.#countCalls(1);
    this.begunCount++;
    return true;
  }

  endCall(cost: number): void {
    this.#countCalls(-1);
    if (cost > 0 || this.#isClosed) this.release(cost);
  }

  /**
   * Returns the share that pays for a call of this user, which has just begun. That call must then be `charge`d. Under a
   * memory limit per client, a stream always gets its user's share, since the connection may become shared later.
   */
  shareOfUser(name: string, credential: unknown, isStream: boolean): BudgetShare {
    const { isOfUser, name: owner } = this.#client;
    if (isOfUser && owner !== name && this.#callCount > 1) {
      this.credential = this.#vote = undefined;
      this.setTenant(undefined);
      this.setUser(SEVERAL_USERS);
    }
    if (!this.#isShared) {
      this.credential = credential;
      this.setUser(name);
      if (!isStream || this.#clientBytesMax === Infinity) return this;
    }
    let share = (this.#userShares ??= new Map()).get(name);
    if (share === undefined) this.#userShares.set(name, share = new BudgetShare(this.#budget, this.#address, this));
    share.setUser(name);
    return share;
  }

  /** Charges the connection, and all that it holds, to this user. With undefined, only its address is charged. */
  setUser(name: string | undefined): void {
    this.#isShared ||= name === SEVERAL_USERS;
    const client = name === undefined || name === SEVERAL_USERS ? this.#address : this.#budget.user(name);
    if (client === this.#client || this.#isClosed) return;
    this.#leave();
    this.#client = client;
    this.#placeTime();
    this.onUser?.(name);
    if (client !== this.#address) this.#countFor(client, 1);
  }

  /** Counts an open call for this share's user, for its address, or for the guests at its address, until `uncharge`. */
  charge(payer: "user" | "address" | "guests"): ClientAccount {
    const client = payer === "user" ? this.#client : this.#budget.accountAt(this.#address, payer);
    client.callCount++;
    this.#chargedCount++;
    return client;
  }

  uncharge(client: ClientAccount): void {
    client.callCount--;
    this.#budget.forgetIfUnused(client.isOfUser ? this.#address : client, client);
    if (--this.#chargedCount > 0 || this.#connection === undefined) return;
    this.#connection.#userShares!.delete(this.#client.name);
    this.close();
  }

  /**
   * Records the tenant of a permitted request, if it has one. The connection is charged to the tenant that most of its
   * recent requests name.
   */
  noteTenant(tenant: NamedTenant | undefined): void {
    if (this.#address.isOfGuests || this.#isShared) return;
    if ((this.#vote ??= new TenantVote()).add(tenant)) this.setTenant(tenant?.id);
  }

  /** Charges the connection's memory and CPU time to this tenant, or to no tenant if `id` is undefined. */
  setTenant(id: string | undefined): void {
    const previous = this.#tenant;
    if (id === previous?.name || this.#isClosed) return;
    if (previous !== undefined) {
      this.#countFor(previous, -1);
      this.#budget.forgetTenantIfUnused(previous);
    }
    if (id === GUEST_TENANT) this.#moveToAddress("guests");
    else if (this.#address.isOfGuests) this.#moveToAddress("address");
    this.#tenant = id === undefined ? undefined : this.#budget.tenant(id);
    if (this.#tenant !== undefined) this.#countFor(this.#tenant, 1);
    this.#placeTime();
    this.onTenant?.(id);
  }

  /**
   * Checks a call that has just begun against the limits on open calls and on connections per client. Returns undefined
   * if the call is admitted. Otherwise it records the refusal in the metrics, and returns it.
   */
  #admitCall(client: ClientAccount): Wait | undefined {
    const budget = this.#budget;
    if (!budget.limitsCalls) return undefined;
    const { callCount } = client;
    const { clientConnectionsMax, clientCallsMax } = budget.limits;
    // A connection counts once for each of its users. A login or a guest's call is not subject to a user's limit.
    const counted = this.#connection === undefined || this.#connection.#isShared ? this : this.#connection;
    if (client === counted.#client && !counted.#isUsed && !counted.#isClosed) {
      if (client.usedConnectionCount >= clientConnectionsMax) {
        return this.#wait("connections", "--max-client-connections");
      }
      client.usedConnectionCount++;
      counted.#isUsed = true;
    }
    if (callCount > clientCallsMax) return this.#wait("calls", "--max-client-calls");
    if (hasRoom(budget.calls, 0, callCount, 0)) return undefined;
    return { ...this.#wait("calls", "--max-calls"), isShare: budget.calls.used <= budget.calls.limit };
  }

  /** Like `#admitCall`, but also applies the rate limit, and counts an admitted request against it. */
  admitRequest(clock: { monotonicMs(): number }, client: ClientAccount = this.#client): Wait | undefined {
    const budget = this.#budget;
    const wait = this.#admitCall(client);
    if (wait !== undefined || !budget.limitsRequests) return wait;
    const { clientRequestsMax, requestsMax } = budget.limits;
    const nowMs = clock.monotonicMs();
    budget.pruneAccounts(nowMs);
    const own = client.requests.level(nowMs);
    // As in `hasRoom`, a client gets at most two thirds of the rate that other clients leave unused.
    const fairMax = Math.min(clientRequestsMax, 2 * (requestsMax - budget.requests.level(nowMs) + own) / 3);
    if (own <= fairMax) return void this.countRequests(client, 1, nowMs);
    const waitMs = fairMax > 0 ? Math.ceil(msUntil(own, fairMax)) : CLIENT_WAIT_MS;
    const flag = fairMax === clientRequestsMax ? "--max-client-requests-per-second" : "--max-requests-per-second";
    const isShare = fairMax !== clientRequestsMax && budget.requests.level(nowMs) < requestsMax;
    return { ...this.#wait("requests", flag, Math.max(CLIENT_WAIT_MS_MIN, waitMs)), isShare };
  }

  /** Counts the extra work of a call as `count` additional requests against the rate limits. */
  countRequests(client: ClientAccount, count: number, nowMs: number): void {
    const budget = this.#budget;
    if (!budget.limitsRequests) return;
    client.requests.add(count, nowMs);
    (client.isOfGuests ? budget.guests : budget).requests.add(count, nowMs);
  }

  // --- Guests.

  /** Records that a caller other than a guest has begun a call. It must be called before `shareOfUser`. */
  noteUserCall(): void {
    if (this.#servesUsers) return;
    this.#servesUsers = true;
    if (this.#budget.limits.hasGuests) this.#budget.newcomers.noteUserAt(this.#address.name);
    if (this.#address.isOfGuests) this.setTenant(undefined);
  }

  /**
   * Records that a guest has begun a call. The connection is charged to the guests' tenant from now on, unless a user's
   * call may be open on it.
   */
  noteGuestCall(): void {
    if (this.#address.isOfGuests || this.#servesUsers && this.#callCount > 1) return;
    this.#servesUsers = false;
    this.credential = this.#vote = undefined;
    this.setTenant(GUEST_TENANT);
  }

  admitGuestMemory(size: number, nowMs: number): GuestLimit | undefined {
    // A user may call on this connection at any time, so the guests' calls must leave some of its memory share free.
    const leavesRoom = this.#used <= this.#budget.allowanceSize || this.hasRoomFor(this.#used);
    if (!this.#isWithinClientLimit(size, GUEST_FRACTION * Fraction.LASTING, this.#budget.limits.clientBytesMax)) {
      return this.#refuseGuest("bytes", "--max-client-buffered-bytes", nowMs);
    }
    if (leavesRoom && this.#budget.guests.hasRoomFor(size)) return undefined;
    return this.#refuseGuest("bytes", "--max-buffered-bytes", nowMs);
  }

  /** Like `#admitCall`, but first checks the stricter limits for guests. */
  #admitGuestCall(client: ClientAccount, nowMs: number): GuestLimit | Wait | undefined {
    const { guests, limits } = this.#budget;
    if (guests.areCallsFull) return this.#refuseGuest("calls", "--max-calls", nowMs);
    if (client.callCount > Math.ceil(GUEST_FRACTION * limits.clientCallsMax)) {
      return this.#refuseGuest("calls", "--max-client-calls", nowMs);
    }
    const memoryLimit = this.admitGuestMemory(0, nowMs);
    if (memoryLimit !== undefined) return memoryLimit;
    // Check --max-connections after the other guest limits, so that the refusal names the real cause: guests that
    // another limit refuses stay connected, and so use up connections too. Refuse only a connection's sole call,
    // because refusing one of several calls would not free the connection.
    if (this.#callCount <= 1 && this.isSurplus) return this.#refuseGuest("connections", "--max-connections", nowMs);
    return this.#admitCall(client);
  }

  /** Like `admitRequest`, but with the stricter limits for guests. */
  admitGuestRequest(nowMs: number, client: ClientAccount = this.#client): GuestLimit | Wait | undefined {
    const budget = this.#budget;
    const refusal = this.#admitGuestCall(client, nowMs);
    if (refusal !== undefined || !budget.limitsRequests) return refusal;
    budget.pruneAccounts(nowMs);
    const { clientRequestsMax, requestsMax } = budget.limits;
    if (budget.requests.level(nowMs) + budget.guests.requests.level(nowMs) > GUEST_FRACTION * requestsMax) {
      return this.#refuseGuest("requests", "--max-requests-per-second", nowMs);
    }
    if (client.requests.level(nowMs) > clientRequestsMax) {
      return this.#wait("requests", "--max-client-requests-per-second");
    }
    this.countRequests(client, 1, nowMs);
    return undefined;
  }

  // --- Closing, and the accounts.

  /** Detaches a closed connection from its accounts. Memory still held for it stays counted until it is released. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    if (this.#isUsed) this.#client.usedConnectionCount--;
    this.#isUsed = false;
    this.#address.shareCount--;
    if (this.#client !== this.#address) this.#client.shareCount--;
    if (this.#tenant !== undefined) this.#tenant.shareCount--;
    this.#forgetUnusedAccounts();
    this.onClosed?.();
  }

  /** The queue of calls that wait for memory for their request (`Use.REQUEST`). */
  get #requests(): WaitQueue {
    return this.#budget.queues[0];
  }

  /**
   * Asserts that the memory just granted fits the budget. It counts only this thread's memory, since other threads may
   * have taken more since the limits were checked.
   */
  #assertGrantFits(): void {
    const { allowancePool, sharedPool, limit } = this.#budget;
    const leavesSpace = sharedPool.own < sharedPool.limit;
    assert(
      leavesSpace || allowancePool.own + sharedPool.own <= limit,
      "only an overdraft is granted beyond the budget",
    );
  }

  /**
   * Returns the bytes that this connection's client holds, as `sizeOf` reads them from an account. A connection with a
   * tenant uses the tenant's account. Any other uses its address's or its user's account, whichever holds more.
   */
  #ofClient(sizeOf: (account: ClientAccount) => number): number {
    if (this.#tenant !== undefined) return sizeOf(this.#tenant);
    return Math.max(sizeOf(this.#address), sizeOf(this.#client));
  }

  #clientHasRoom(more: number, fraction: number): boolean {
    const { sharedPool } = this.#budget;
    const held = this.#ofClient(chargedOf);
    return held + more <= fraction * (sharedPool.limit - sharedPool.used + held) &&
      this.#isWithinClientLimit(more, fraction);
  }

  #isWithinClientLimit(more: number, fraction: number, bytesMax: number = this.#clientBytesMax): boolean {
    return (chargedOf(this.#client) + more) * Fraction.CALLS <= fraction * bytesMax;
  }

  /** A shared connection has no limit per client, or one of its users could use that up for all. */
  get #clientBytesMax(): number {
    return this.#isShared ? Infinity : this.#budget.limits.clientBytesMax;
  }

  /**
   * Whether `held + more` bytes fit into the connection's allowance, and `more` into the server's budget. A connection
   * gets `allowanceSize` each of lasting memory and of memory in transit, however much its client holds.
   */
  #isWithinAllowance(held: number, more: number): boolean {
    return held + more <= this.#budget.allowanceSize && this.canOverrun(more);
  }

  /** Adds the connection with all that it holds to an account, or removes it. */
  #countFor(account: ClientAccount, sign: 1 | -1): void {
    const allowance = Math.min(this.#used, this.#budget.allowanceSize);
    const shared = this.#used - allowance + this.#lasting + this.#transit;
    account.shareCount += sign;
    account.exemptLasting.add(sign * this.#exemptLasting);
    addTo(account, sign * allowance, sign * shared, sign * this.#lasting, sign * this.#transit);
  }

  /** Moves the connection between its address's guest account and regular account. It has no user afterwards. */
  #moveToAddress(kind: "address" | "guests"): void {
    this.setUser(undefined);
    this.#leave();
    const previous = this.#address;
    this.#address = this.#client = this.#budget.accountAt(previous, kind);
    for (const [account, sign] of [[previous, -1], [this.#address, 1]] as const) {
      this.#countFor(account, sign);
      account.borrowedSize += sign * this.#borrowed;
    }
    this.#budget.forgetIfUnused(previous, previous);
  }

  #refuseGuest(counted: ClientLimit, limit: GuestLimit, nowMs: number): GuestLimit {
    this.#budget.noteRefusal(counted);
    this.#budget.guests.noteRefusal(limit, nowMs);
    return limit;
  }

  #placeTime(): void {
    this.time.moveTo(this.#tenant === undefined ? this.#client.time : timeWithin(this.#tenant, this.#client));
  }

  #forgetUnusedAccounts(): void {
    this.#budget.forgetIfUnused(this.#address, this.#client);
    if (this.#tenant !== undefined) this.#budget.forgetTenantIfUnused(this.#tenant);
  }

  #wait(limit: Wait["limit"], flag: LimitFlag, waitMs: number = CLIENT_WAIT_MS): Wait {
    this.#budget.noteRefusal(limit);
    return { limit, flag, waitMs };
  }

  /** Removes the connection and all that it holds from the account of its current client. */
  #leave(): void {
    const client = this.#client;
    if (this.#isUsed) client.usedConnectionCount--;
    this.#isUsed = false;
    if (client === this.#address) return;
    this.#countFor(client, -1);
    this.#budget.forgetIfUnused(this.#address, client);
  }

  #countCalls(count: number): void {
    this.#callCount += count;
    this.#budget.calls.add(count);
  }

  #change(used: number): void {
    const { allowanceSize } = this.#budget;
    assert(used >= 0, "a connection releases only what its calls hold");
    const more = used - this.#used;
    const moreAllowance = Math.min(used, allowanceSize) - Math.min(this.#used, allowanceSize);
    this.#used = used;
    this.#count(moreAllowance, more - moreAllowance, 0, 0);
  }

  #count(allowance: number, shared: number, lasting: number, transit: number): void {
    const budget = this.#budget;
    addTo(this.#address, allowance, shared, lasting, transit);
    if (this.#client !== this.#address) addTo(this.#client, allowance, shared, lasting, transit);
    if (this.#tenant !== undefined) addTo(this.#tenant, allowance, shared, lasting, transit);
    budget.allowancePool.add(allowance);
    budget.sharedPool.add(shared);
    if (lasting !== 0) budget.lasting.add(lasting);
    if (transit !== 0) budget.transitPool.add(transit);
    if (allowance + shared > 0) return budget.notePeak();
    if (shared < 0) budget.reviewQueues();
    if (this.#isClosed) this.#forgetUnusedAccounts();
  }
}
