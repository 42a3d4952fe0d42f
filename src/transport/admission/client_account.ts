import { remoteHost } from "../../base/addresses.ts";
import type { HandshakeSource } from "./handshake_queue.ts";
import { TALLY_UNIT_SIZE } from "./limits.ts";
import { RateMeter } from "./rate_meter.ts";
import { TimeAccount } from "./time_account.ts";
import { Amount, type Tally } from "../../base/tally.ts";

/** Idle accounts are pruned at this number of accounts, and then whenever the number has doubled. */
const ACCOUNTS_PRUNED_AT_MIN = 1024;

type AccountKind = "address" | "guests" | "user" | "tenant";

/** The resources held by all connections of one client address, user or tenant. */
export class ClientAccount {
  readonly name: string;
  /** True if this account counts the guests at the address `name`. */
  readonly isOfGuests: boolean;
  readonly isOfUser: boolean;
  /** The number of open connections. */
  readonly connections: Amount;
  /** The connections that this thread serves, but that the core thread has accepted and counts in `connections`. */
  adoptedCount = 0;
  /** The number of open `BudgetShare`s that are charged to this account. */
  shareCount = 0;
  /** The number of open connections on which this client has made a call. `clientConnectionsMax` limits it. */
  usedConnectionCount = 0;
  /** The open calls of this client. Each call counts for exactly one client: see `BudgetShare.charge`. */
  callCount = 0;
  /**
   * The memory that an address's requests were granted on this thread although the pool for requests was full. See
   * `BudgetShare.mayBorrow`.
   */
  borrowedSize = 0;
  /** The account's bytes in the allowance pool, which holds the first few KiB of each connection's calls. */
  readonly allowance: Amount;
  /** The account's bytes in the shared pool, the main part of the memory budget. */
  readonly shared: Amount;
  /** The bytes of `shared` that are held indefinitely, as by watchers. */
  readonly lasting: Amount;
  /** The bytes of `shared` that hold requests and responses in progress. */
  readonly transit: Amount;
  /** The bytes of `lasting` that do not count against the client's memory share: see `chargedOf`. */
  readonly exemptLasting: Amount;
  /** The bytes of output that the account's clients have not read yet. See `SparePool`. */
  readonly unsent: Amount;
  /** The bytes of input that were received but cannot be processed yet. See `SparePool`. */
  readonly unread: Amount;
  readonly requests = new RateMeter();
  readonly time = new TimeAccount();
  /** The TLS handshakes of an address. Their connections have no `BudgetShare` yet. */
  handshakes: HandshakeSource | undefined = undefined;
  /** The TLS handshakes that look like a browser's, if no user has called from this address. See `Newcomers`. */
  browserHandshakes: HandshakeSource | undefined = undefined;
  /** A tenant's CPU time accounts, one for each client. See `timeWithin`. */
  clientTimes: WeakMap<ClientAccount, TimeAccount> | undefined = undefined;

  constructor(kind: AccountKind, name: string, tally: Tally) {
    this.name = name;
    this.isOfGuests = kind === "guests";
    this.isOfUser = kind === "user";
    this.connections = new Amount(tally, `connections of ${kind} ${name}`, 1);
    this.allowance = new Amount(tally, `allowance bytes of ${kind} ${name}`, TALLY_UNIT_SIZE);
    this.shared = new Amount(tally, `shared bytes of ${kind} ${name}`, TALLY_UNIT_SIZE);
    this.lasting = new Amount(tally, `lasting bytes of ${kind} ${name}`, TALLY_UNIT_SIZE);
    this.exemptLasting = new Amount(tally, `exempt lasting bytes of ${kind} ${name}`, TALLY_UNIT_SIZE);
    this.transit = new Amount(tally, `bytes in transit of ${kind} ${name}`, TALLY_UNIT_SIZE);
    this.unread = new Amount(tally, `unread bytes of ${kind} ${name}`, TALLY_UNIT_SIZE);
    this.unsent = new Amount(tally, `unsent bytes of ${kind} ${name}`, TALLY_UNIT_SIZE);
  }

  get isUnused(): boolean {
    return this.connections.own + this.shareCount + this.usedConnectionCount + this.callCount === 0 &&
      this.adoptedCount === 0 && this.allowance.own + this.shared.own === 0;
  }
}

/**
 * The accounts of all clients of one kind (addresses, users or tenants), by name. An account is kept while it has
 * connections, memory or recent requests.
 */
export class ClientAccounts {
  readonly #accounts = new Map<string, ClientAccount>();
  /** The number of accounts at which `prune` next removes the idle ones. */
  #prunedAt = ACCOUNTS_PRUNED_AT_MIN;
  readonly #kind: AccountKind;
  readonly #tally: Tally;

  constructor(kind: AccountKind, tally: Tally) {
    this.#kind = kind;
    this.#tally = tally;
  }

  get size(): number {
    return this.#accounts.size;
  }

  values(): Iterable<ClientAccount> {
    return this.#accounts.values();
  }

  get(name: string): ClientAccount {
    let account = this.#accounts.get(name);
    if (account === undefined) this.#accounts.set(name, account = new ClientAccount(this.#kind, name, this.#tally));
    return account;
  }

  /** An account with counted requests is kept until `prune`, or a client could evade its rate limit by reconnecting. */
  forgetIfUnused(account: ClientAccount): void {
    if (!account.isUnused || account.requests.isUsed) return;
    // A closed connection may release memory late, when a new account already exists under this name.
    if (this.#accounts.get(account.name) === account) this.#accounts.delete(account.name);
  }

  /** Removes idle accounts once there are many. Code that counts requests must call it regularly. */
  prune(nowMs: number): void {
    if (this.#accounts.size < this.#prunedAt) return;
    for (const account of this.#accounts.values()) {
      if (account.isUnused && account.requests.level(nowMs) < 1) this.#accounts.delete(account.name);
    }
    this.#prunedAt = Math.max(ACCOUNTS_PRUNED_AT_MIN, 2 * this.#accounts.size);
  }
}

/**
 * Returns the key that identifies a client: its IPv4 address, or the first 64 bits of its IPv6 address, since one
 * machine can use any address in a /64. All clients of Unix sockets have the same key.
 */
export function clientAddress(remoteAddress: string): string {
  const address = remoteHost(remoteAddress);
  if (!address.includes(":")) return address;
  const [head, tail] = address.split("::", 2);
  const groups = head === "" ? [] : head.split(":");
  if (tail !== undefined) {
    const tailGroups = tail === "" ? [] : tail.split(":");
    while (groups.length + tailGroups.length < 8) groups.push("0");
    groups.push(...tailGroups);
  }
  return `${groups.slice(0, 4).join(":")}::`;
}

export const allowanceOf = (account: ClientAccount): number => account.allowance.used;
/**
 * The bytes that count against a client's share of the shared pool. The first `allowanceSize` of each connection's
 * lasting memory is exempt, or the many watches behind one proxy would fill the share.
 */
export const chargedOf = (account: ClientAccount): number => account.shared.used - account.exemptLasting.used;
export const lastingOf = (account: ClientAccount): number => account.lasting.used;
export const callsOf = (account: ClientAccount): number =>
  account.shared.used - account.lasting.used - account.transit.used;
export const transitOf = (account: ClientAccount): number => account.transit.used;

export function addTo(
  account: ClientAccount,
  allowance: number,
  shared: number,
  lasting: number,
  transit: number,
): void {
  account.allowance.add(allowance);
  account.shared.add(shared);
  if (lasting !== 0) account.lasting.add(lasting);
  if (transit !== 0) account.transit.add(transit);
}
