/**
 * Divides a server's memory, connections, calls and request rate among its clients.
 *
 *     Budget                     one per server, for all protocols
 *       ClientAccount            all connections of one client address, and all of one user
 *         BudgetShare            one per connection
 *
 * No connection, and no client with any number of connections, may take everything. `pools.ts` has the table of pools.
 *
 * How to count bytes: take them before allocating, and release the same amount once, however the call ended.
 * `Reservation` does that for one call, and can wait for space. `tryReserve` is for what cannot wait, and `reserve` for what
 * is held already.
 *
 * A connection is charged to its address, and also to the last user who called on it. The operator's limits per client
 * apply to that user, or to the address if there is none.
 *
 * A connection that works for a tenant (see tenancy) gets its part of memory and time from the tenant's account instead, so
 * tenants that share a user or an address do not compete. The operator's limits per client still apply to it. All guests
 * together are such a tenant: see guests.
 *
 * With front threads each thread has a Budget, and a connection has a share in its front's and in the core thread's. Bytes
 * and connections are added up in a `Tally`. Calls and request rates are limited by the core thread, which sees them all.
 *
 * The file is long because every check reads the private counters of a connection, which move between accounts together.
 */
import { assert } from "../../base/assert.ts";
import { addTo, allowanceOf, callsOf, chargedOf, type ClientAccount, lastingOf, transitOf } from "./client_account.ts";
import { GUEST_ALLOWANCE_SIZE, GUEST_FRACTION, GUEST_TENANT, type GuestLimit } from "./guests.ts";
import { Fraction, STALL_MS } from "./limits.ts";
import { type ClientLimit, hasRoom, LASTING_LEFT_FRACTION, Pools, TRANSIT_FRACTION } from "./pools.ts";
import type { LastingLimit } from "./pools.ts";
import { msUntil } from "./rate_meter.ts";
import { type NamedTenant, TenantVote, timeWithin } from "./tenancy.ts";
import { TimeAccount } from "./time_account.ts";
import type { Holding } from "./spare_pool.ts";
import { UnreadInput } from "./unread_input.ts";
import type { WaitQueue } from "./wait_queue.ts";

/** Reservations up to this size do not wait behind large ones. */
const SMALL_SIZE_MAX = 64 * 1024;
/** Responses also wait for a reservation once a client's calls and queues hold this part of the memory open to them. */
const QUEUED_FRACTION = 1 / 4;
/** Requests that have not moved for so long are taken to be blocked behind those that wait. */
const BLOCKED_MS = STALL_MS / 2;
/** Responses on their way to a front thread are not counted yet. */
const UNSEEN_SIZE = 2 * 1024 * 1024;
/** The retry delay for a client that has exceeded a limit on memory, connections or calls. */
export const CLIENT_WAIT_MS = 1000;
/** The shortest retry delay at a rate limit. An earlier retry would find the same requests still counted. */
const CLIENT_WAIT_MS_MIN = 20;

/** Bytes held for one client, against a limit. */
export interface MemoryBudget {
  /** False, and nothing is taken, where `size` more bytes would exceed the limit. */
  tryReserve(size: number): boolean;
  release(size: number): void;
  /** The calls of all clients hold so much that a range needs a reservation, or a crowd's copies would displace watchers. */
  readonly isCrowded?: boolean;
  /** The client holds so much that responses have to wait for a reservation before they are made. */
  readonly isTight?: boolean;
  /** What keeps the client from `size` more bytes of lasting memory; undefined: nothing. */
  lastingLimit?(size: number): LastingLimit | undefined;
  /** The same for a guest, which has to pass both checks. Counts the refusal. */
  admitGuestMemory?(size: number, nowMs: number): GuestLimit | undefined;
  /** As `SparePool.hold`, for this client. */
  holdUnsent?(onStall: () => void): Holding;
  /** Counts and logs that the client did not get memory, or lost it. */
  noteRefusal?(): void;
  /** The scheduler's account for the same client. Undefined: work for it is background work. */
  readonly time?: TimeAccount;
}

/** Why a client has to wait with a call, and for how long. */
export interface Wait {
  readonly limit: Exclude<ClientLimit, "bytes">;
  readonly waitMs: number;
}

export class Budget extends Pools {
  /** The share of a new connection from `remoteAddress`, until it is closed. */
  share(remoteAddress: string): BudgetShare {
    const address = this.address(remoteAddress);
    address.shareCount++;
    this.newcomers.delete(remoteAddress);
    return new BudgetShare(this, address);
  }

  /** As `BudgetShare.unreadInput`, for a connection that has no share yet. */
  unreadInputAt(remoteAddress: string, onEvict: () => void): UnreadInput {
    return new UnreadInput(() => this.unread.hold(this.address(remoteAddress), onEvict));
  }
}

/** What one connection takes of a budget. */
export class BudgetShare implements MemoryBudget {
  /** The last credential on this connection. Its user is looked up again only when it changes. */
  credential: unknown = undefined;
  /** Called for each change that `setUser` makes. */
  onUser: ((name: string | undefined) => void) | undefined = undefined;
  /** The same for `setTenant`. */
  onTenant: ((id: string | undefined) => void) | undefined = undefined;
  /** Responses for this connection whose memory in transit the core thread holds. */
  remoteBodyCount = 0;
  readonly time: TimeAccount;
  readonly #budget: Pools;
  #address: ClientAccount;
  /** The user who calls on this connection, or its address. */
  #client: ClientAccount;
  #tenant: ClientAccount | undefined = undefined;
  #vote: TenantVote | undefined = undefined;
  /** Whether it is counted in `usedConnectionCount` of `#client`. */
  #isUsed = false;
  /** Bytes for open calls and their queues. The first `allowanceSize` of them are in the allowance pool. */
  #used = 0;
  /** Includes `#borrowed`, which counts in the same pool. */
  #lasting = 0;
  #borrowed = 0;
  /** The part of `#lasting` that does not count against the client's share: see `#isWithinAllowance`. */
  #exemptLasting = 0;
  #transit = 0;
  #overdraft = 0;
  #callCount = 0;
  /** A call that is not a guest's may be open. */
  #servesUsers = false;
  #isClosed = false;

  constructor(budget: Pools, address: ClientAccount) {
    this.#budget = budget;
    this.#address = address;
    this.#client = address;
    this.time = new TimeAccount(address.time);
  }

  get used(): number {
    return this.#used + this.#lasting + this.#transit + this.#overdraft;
  }

  /** What its calls have reserved. That covers the input of admitted requests, so this much of it need not count as unread. */
  get reservedSize(): number {
    return this.#transit + this.#borrowed + this.#overdraft;
  }

  /** Whether it holds memory that other calls may be waiting for. */
  get isInTransit(): boolean {
    return this.reservedSize + this.remoteBodyCount > 0;
  }

  /** Whether requests of this connection wait for memory while another connection has the overdraft. */
  get awaitsOverdraft(): boolean {
    return this.#requests.has(this) && this.#requests.holder !== this;
  }

  /**
   * None of the requests that this connection is sending has moved for `stalledMs`. A proxy may hold them behind requests
   * that wait for memory (see `mayBorrow`), so those are refused. No handler has seen them.
   *
   * They are on this connection, or else have a connection each, if its address has a burst in progress. A connection with
   * several calls is no part of that burst, and only waits. So do all others once the stall has lasted for STALL_MS: refusing
   * them has not helped, and their wait will end the stalled request.
   */
  refuseBlockingRequests(stalledMs: number): void {
    if (stalledMs < BLOCKED_MS) return;
    const requests = this.#requests;
    const isInBurst = requests.holder === this && this.#address.borrowedSize > 0 && stalledMs < STALL_MS;
    for (const share of isInBurst && !requests.has(this) ? requests.connections : [this]) {
      if (!(share instanceof BudgetShare) || share.#address !== this.#address || !requests.has(share)) continue;
      if (share !== this && share.#callCount > 1) continue;
      share.noteRefusal();
      requests.endWaitersOf(share);
    }
  }

  get isCrowded(): boolean {
    return this.#budget.isCrowded;
  }

  get isTight(): boolean {
    const { sharedPool, unreservedSizeMax, limits } = this.#budget;
    if (sharedPool.used < unreservedSizeMax) return false;
    // By the client, not the connection: with front threads, the queues are counted on another thread.
    const queued = this.#ofClient(callsOf);
    const available = Math.min(sharedPool.limit - sharedPool.used + queued, limits.clientBytesMax);
    return queued + UNSEEN_SIZE > QUEUED_FRACTION * available || !this.#clientHasRoom(0, Fraction.LARGE);
  }

  get tenant(): NamedTenant | undefined {
    return this.#vote?.tenant;
  }

  /** It serves only guests, and takes a connection that is kept for users. Its transport closes it once it has no call. */
  get isSurplus(): boolean {
    return this.#address.isOfGuests && this.#budget.guests.areConnectionsFull;
  }

  /** Whether the work that calls make has to be counted with `countRequests`. */
  get countsRequests(): boolean {
    return this.#budget.limitsRequests;
  }

  tryReserve(size: number): boolean {
    if (!this.hasRoomFor(size)) {
      this.noteRefusal();
      return false;
    }
    this.#change(this.#used + size);
    return true;
  }

  /** Whether `tryReserve` would succeed. */
  hasRoomFor(size: number): boolean {
    const { allowanceSize, allowancePool, sharedPool } = this.#budget;
    const used = this.#used + size;
    const allowance = Math.min(used, allowanceSize);
    const moreAllowance = allowance - Math.min(this.#used, allowanceSize);
    const more = size - moreAllowance;
    if (moreAllowance > 0 && !hasRoom(allowancePool, allowance, this.#ofClient(allowanceOf), moreAllowance)) {
      return false;
    }
    if (more <= 0) return true;
    // What we have admitted on this connection does not shrink its part, or a burst would displace its own waiting requests.
    const pool = { limit: sharedPool.limit, used: sharedPool.used - this.#transit - this.#borrowed };
    return hasRoom(pool, used - allowance, this.#ofClient(callsOf), more) && this.#clientHasRoom(more, Fraction.CALLS);
  }

  /** Whether the server has space, whatever this client's share: for a response that cannot be made again. */
  canOverrun(size: number): boolean {
    return this.#budget.pooledSize + size <= this.#budget.limit;
  }

  holdUnsent(onStall: () => void): Holding {
    const account = this.#address.isOfGuests ? this.#address : this.#tenant ?? this.#client;
    return this.#budget.unsent.hold(account, () => (this.noteRefusal(), onStall()));
  }

  /** `onEvict` has to drop the input, and refuse the request or connection to which it belongs. */
  unreadInput(onEvict: () => void): UnreadInput {
    return new UnreadInput(() => this.#budget.unread.hold(this.#client, () => (this.noteRefusal(), onEvict())));
  }

  noteRefusal(): void {
    this.#budget.noteRefusal("bytes");
    this.#budget.onBytesRefused?.(this.#address.name);
  }

  // --- For Reservation.

  get queues(): readonly WaitQueue[] {
    return this.#budget.queues;
  }

  get resultSizeMax(): number {
    return this.#budget.limit + this.#budget.limits.resultExcessMax;
  }

  isSmall(size: number): boolean {
    return size <= SMALL_SIZE_MAX;
  }

  lastingLimit(size: number): LastingLimit | undefined {
    if (size + LASTING_LEFT_FRACTION * this.#ofClient(lastingOf) > this.#budget.lastingLeftSize) return "server";
    if (this.#clientHasRoom(size, Fraction.LASTING) || this.#isWithinAllowance(this.#lasting, size)) return undefined;
    return this.#isWithinClientLimit(size, Fraction.LASTING) ? "share" : "client";
  }

  /** `total`: what the reservation will hold with `size` more. */
  hasTransitRoom(size: number, total: number): boolean {
    // The usual allowances of a crowd would add up to the whole budget.
    const hasAllowance = !this.#address.isOfGuests || this.#transit + size <= GUEST_ALLOWANCE_SIZE;
    if (hasAllowance && this.#isWithinAllowance(this.#transit, size)) return true;
    const { transitSpace, limits } = this.#budget;
    // Small reservations may take more than large ones, so a connection full of large calls still serves them.
    const isSmall = this.isSmall(total), weight = isSmall ? 1 / 2 : 1;
    return hasRoom(transitSpace, weight * (this.#transit + size), weight * this.#ofClient(transitOf), size) &&
      weight * (this.#client.transit.used + size) <= limits.clientBytesMax * TRANSIT_FRACTION &&
      this.#clientHasRoom(size, isSmall ? Fraction.SMALL : Fraction.LARGE);
  }

  /**
   * Whether a request that finds the transit pool full may take `size` from the rest of its client's share. It holds
   * `held` so far.
   *
   * A proxy such as HAProxy stops reading a client's connection while one of its streams cannot be forwarded. If we made
   * one of those requests wait, the others would never complete, not even the one that has the overdraft. So they are
   * admitted with it: those on its connection, and those that the proxy sends on a connection each, as HAProxy does by default.
   * Other connections with many requests wait their turn, or each would get a part and none would complete.
   *
   * Borrowing leaves space for what cannot wait: the first bytes of other requests, which arrive before we can pause them
   * (one HTTP/2 connection window, at most `unreservedSizeMax`), and the responses that are on their way.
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
    assert(this.#transit >= 0, "a connection releases only the memory in transit that it holds");
    this.#count(0, size, 0, size);
    if (size > 0) this.#assertGrantFits();
  }

  addOverdraft(size: number): void {
    this.#overdraft += size;
    assert(this.#overdraft >= 0, "a connection repays only its own overdraft");
    this.#budget.overdrafts.add(size);
    this.#budget.notePeak();
  }

  // --- Calls and clients.

  /** Counts what is held already and cannot be refused, such as an output buffer that the socket did not take. */
  reserve(size: number): void {
    this.#change(this.#used + size);
  }

  release(size: number): void {
    this.#change(this.#used - size);
  }

  /** Counts a call that begins, and `cost` bytes for it, until `endCall`. False: there is no space, and nothing is counted. */
  tryBeginCall(cost: number): boolean {
    if (cost > 0 && !this.tryReserve(cost)) return false;
    this.#countCalls(1);
    return true;
  }

  endCall(cost: number): void {
    this.#countCalls(-1);
    if (cost > 0 || this.#isClosed) this.release(cost);
  }

  /** From now on all that the connection holds counts for this user; undefined: only for its address. */
  setUser(name: string | undefined): void {
    const client = name === undefined ? this.#address : this.#budget.user(name);
    const previous = this.#client;
    if (client === previous || this.#isClosed) return;
    this.#leave();
    this.#client = client;
    this.#placeTime();
    this.onUser?.(name);
    if (client === this.#address) return;
    client.callCount += this.#callCount;
    this.#countFor(client, 1);
  }

  /** Notes that a permitted request was for this tenant; undefined: for none. */
  noteTenant(tenant: NamedTenant | undefined): void {
    if (this.#address.isOfGuests) return;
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
    if (id === GUEST_TENANT) this.#moveToAddress("guests");
    else if (this.#address.isOfGuests) this.#moveToAddress("address");
    this.#tenant = id === undefined ? undefined : this.#budget.tenant(id);
    if (this.#tenant !== undefined) this.#countFor(this.#tenant, 1);
    this.#placeTime();
    this.onTenant?.(id);
  }

  /** Admits a call that has just begun, and counts its connection as used. Otherwise counts and returns the refusal. */
  #admitCall(): Wait | undefined {
    const budget = this.#budget;
    if (!budget.limitsCalls) return undefined;
    const client = this.#client, { clientConnectionsMax, clientCallsMax } = budget.limits;
    if (!this.#isUsed && !this.#isClosed) {
      if (client.usedConnectionCount >= clientConnectionsMax) return this.#wait("connections", CLIENT_WAIT_MS);
      client.usedConnectionCount++;
      this.#isUsed = true;
    }
    const isFull = client.callCount > clientCallsMax || !hasRoom(budget.calls, 0, client.callCount, 0);
    return isFull ? this.#wait("calls", CLIENT_WAIT_MS) : undefined;
  }

  /** The same, and also applies the rate limit, against which an admitted request is counted. */
  admitRequest(clock: { monotonicMs(): number }): Wait | undefined {
    const budget = this.#budget, wait = this.#admitCall();
    if (wait !== undefined || !budget.limitsRequests) return wait;
    const client = this.#client, { clientRequestsMax, requestsMax } = budget.limits, nowMs = clock.monotonicMs();
    budget.pruneAccounts(nowMs);
    const own = client.requests.level(nowMs);
    // As in `hasRoom`: at most two thirds of what the others leave.
    const fairMax = Math.min(clientRequestsMax, 2 * (requestsMax - budget.requests.level(nowMs) + own) / 3);
    if (own <= fairMax) return void this.countRequests(1, nowMs);
    const waitMs = fairMax > 0 ? Math.ceil(msUntil(own, fairMax)) : CLIENT_WAIT_MS;
    return this.#wait("requests", Math.max(CLIENT_WAIT_MS_MIN, waitMs));
  }

  /** Counts work for this client beyond the call itself. */
  countRequests(count: number, nowMs: number): void {
    this.#client.requests.add(count, nowMs);
    this.#budget.requests.add(count, nowMs);
  }

  // --- Guests.

  /** A call has begun that is not a guest's. To be called before `setUser`. */
  noteUserCall(): void {
    if (this.#servesUsers) return;
    this.#servesUsers = true;
    if (this.#budget.limits.hasGuests) this.#budget.newcomers.noteUserAt(this.#address.name);
    if (this.#address.isOfGuests) this.setTenant(undefined);
  }

  /** A guest's call has begun. The connection counts for the guests from now on, unless a user's call may be open on it. */
  noteGuestCall(): void {
    if (this.#address.isOfGuests || this.#servesUsers && this.#callCount > 1) return;
    this.#servesUsers = false;
    this.credential = this.#vote = undefined;
    this.setTenant(GUEST_TENANT);
  }

  admitGuestMemory(size: number, nowMs: number): GuestLimit | undefined {
    // A user may call on this connection at any time, and needs space beside what the guests hold of it.
    const leavesRoom = this.#used <= this.#budget.allowanceSize || this.hasRoomFor(this.#used);
    if (!this.#isWithinClientLimit(size, GUEST_FRACTION * Fraction.LASTING)) {
      return this.#refuseGuest("bytes", "--max-client-buffered-bytes", nowMs);
    }
    if (leavesRoom && this.#budget.guests.hasRoomFor(size)) return undefined;
    return this.#refuseGuest("bytes", "--max-buffered-bytes", nowMs);
  }

  /** As `#admitCall`, for a guest. */
  #admitGuestCall(nowMs: number): GuestLimit | Wait | undefined {
    const { guests, limits } = this.#budget;
    if (guests.areCallsFull) return this.#refuseGuest("calls", "--max-calls", nowMs);
    if (this.#client.callCount > Math.ceil(GUEST_FRACTION * limits.clientCallsMax)) {
      return this.#refuseGuest("calls", "--max-client-calls", nowMs);
    }
    const memoryLimit = this.admitGuestMemory(0, nowMs);
    if (memoryLimit !== undefined) return memoryLimit;
    // Checked last, since guests that another limit keeps out stay connected.
    // Refusing one of several calls would free no connection.
    if (this.#callCount <= 1 && this.isSurplus) return this.#refuseGuest("connections", "--max-connections", nowMs);
    return this.#admitCall();
  }

  /** As `admitRequest`, for a guest. */
  admitGuestRequest(nowMs: number): GuestLimit | Wait | undefined {
    const budget = this.#budget, refusal = this.#admitGuestCall(nowMs);
    if (refusal !== undefined || !budget.limitsRequests) return refusal;
    budget.pruneAccounts(nowMs);
    const { clientRequestsMax, requestsMax } = budget.limits;
    if (budget.requests.level(nowMs) + budget.guests.requests.level(nowMs) > GUEST_FRACTION * requestsMax) {
      return this.#refuseGuest("requests", "--max-requests-per-second", nowMs);
    }
    const own = budget.accountAt(this.#address, "guests").requests.level(nowMs);
    return own <= clientRequestsMax ? void this.countGuestRequests(1, nowMs) : this.#wait("requests", CLIENT_WAIT_MS);
  }

  /** As `countRequests`, but never for a user of this connection. */
  countGuestRequests(count: number, nowMs: number): void {
    this.#budget.accountAt(this.#address, "guests").requests.add(count, nowMs);
    this.#budget.guests.requests.add(count, nowMs);
  }

  // --- Closing, and the accounts.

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

  /** The queue of `Use.REQUEST`, which is the first stage. */
  get #requests(): WaitQueue {
    return this.#budget.queues[0];
  }

  /** Judges this thread's part alone, since other threads may take memory between a check and its grant. */
  #assertGrantFits(): void {
    const { allowancePool, sharedPool, limit } = this.#budget;
    const leavesSpace = sharedPool.own < sharedPool.limit;
    assert(
      leavesSpace || allowancePool.own + sharedPool.own <= limit,
      "only an overdraft is granted beyond the budget",
    );
  }

  /** What the connection's client holds of a pool. */
  #ofClient(sizeOf: (account: ClientAccount) => number): number {
    if (this.#tenant !== undefined) return sizeOf(this.#tenant);
    return Math.max(sizeOf(this.#address), sizeOf(this.#client));
  }

  #clientHasRoom(more: number, fraction: number): boolean {
    const { sharedPool } = this.#budget, held = this.#ofClient(chargedOf);
    return held + more <= fraction * (sharedPool.limit - sharedPool.used + held) &&
      this.#isWithinClientLimit(more, fraction);
  }

  #isWithinClientLimit(more: number, fraction: number): boolean {
    return (chargedOf(this.#client) + more) * Fraction.CALLS <= fraction * this.#budget.limits.clientBytesMax;
  }

  /** A connection also gets `allowanceSize` of lasting memory and of memory in transit, however much its client holds. */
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

  /** Moves the connection, with all that it holds, to the other account of its address. It has no user afterwards. */
  #moveToAddress(kind: "address" | "guests"): void {
    this.setUser(undefined);
    this.#leave();
    const previous = this.#address;
    this.#address = this.#client = this.#budget.accountAt(previous, kind);
    for (const [account, sign] of [[previous, -1], [this.#address, 1]] as const) {
      this.#countFor(account, sign);
      account.callCount += sign * this.#callCount;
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

  #wait(limit: Wait["limit"], waitMs: number): Wait {
    this.#budget.noteRefusal(limit);
    return { limit, waitMs };
  }

  /** Takes what the connection holds off the account of the client that has called on it so far. */
  #leave(): void {
    const client = this.#client;
    if (this.#isUsed) client.usedConnectionCount--;
    this.#isUsed = false;
    if (client === this.#address) return;
    client.callCount -= this.#callCount;
    this.#countFor(client, -1);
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
