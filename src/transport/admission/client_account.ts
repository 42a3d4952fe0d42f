import type { HandshakeQueue } from "./handshake_queue.ts";
import { TALLY_UNIT_SIZE } from "./limits.ts";
import { RateMeter } from "./rate_meter.ts";
import { TimeAccount } from "./time_account.ts";
import { Amount, type Tally } from "../../base/tally.ts";

/** Clients of one kind that are known, at which those who have left are forgotten; and then at twice what is left. */
const ACCOUNTS_PRUNED_AT_MIN = 1024;

/** A client, known by its address or as a user, or a tenant; and what all of its connections hold together. */
export class ClientAccount {
  readonly name: string;
  /** Connections that have not been closed, and shares of them in the budget. */
  readonly connections: Amount;
  shareCount = 0;
  /** Connections on which this client has called. */
  usedConnectionCount = 0;
  callCount = 0;
  /** Of an address: what its requests have borrowed on this thread. See `BudgetShare.mayBorrow`. */
  borrowedSize = 0;
  /** Bytes of either pool. */
  readonly first: Amount;
  readonly further: Amount;
  /** The parts of `further` that are lasting, and in transit. */
  readonly lasting: Amount;
  readonly transit: Amount;
  /** The part of `lasting` that is among the first bytes of its connections. */
  readonly firstLasting: Amount;
  /** Its bytes in the `UnsentPool`. */
  readonly unsent: Amount;
  readonly requests = new RateMeter();
  readonly time = new TimeAccount();
  /** Of an address: its connections that have no share yet. */
  handshakes: HandshakeQueue | undefined = undefined;
  /** A tenant's time by client: see `timeWithin`. */
  clientTimes: WeakMap<ClientAccount, TimeAccount> | undefined = undefined;

  constructor(kind: string, name: string, tally: Tally | undefined) {
    this.name = name;
    this.connections = new Amount(tally, `connections of ${kind} ${name}`, 1);
    this.first = new Amount(tally, `first bytes of ${kind} ${name}`, TALLY_UNIT_SIZE);
    this.further = new Amount(tally, `further bytes of ${kind} ${name}`, TALLY_UNIT_SIZE);
    this.lasting = new Amount(tally, `lasting bytes of ${kind} ${name}`, TALLY_UNIT_SIZE);
    this.firstLasting = new Amount(tally, `first lasting bytes of ${kind} ${name}`, TALLY_UNIT_SIZE);
    this.transit = new Amount(tally, `bytes in transit of ${kind} ${name}`, TALLY_UNIT_SIZE);
    this.unsent = new Amount(tally, `unsent bytes of ${kind} ${name}`, TALLY_UNIT_SIZE);
  }

  get isUnused(): boolean {
    return this.connections.own + this.shareCount + this.usedConnectionCount === 0 &&
      this.first.own + this.further.own === 0;
  }
}

/** The accounts of one kind of clients, for as long as they hold anything or have just asked for much. */
export class ClientAccounts {
  readonly #accounts = new Map<string, ClientAccount>();
  /** The number of accounts at which those are looked for that have not asked for anything lately. */
  #prunedAt = ACCOUNTS_PRUNED_AT_MIN;
  readonly #kind: string;
  readonly #tally: Tally | undefined;

  constructor(kind: "address" | "user" | "tenant", tally: Tally | undefined) {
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

  /** A client that connects again for each request must not be a new one each time: see `prune`. */
  forgetIfUnused(account: ClientAccount): void {
    if (!account.isUnused || account.requests.isUsed) return;
    // A late release of a closed connection may come when the name has a new account.
    if (this.#accounts.get(account.name) === account) this.#accounts.delete(account.name);
  }

  /** To be called now and then where requests are counted. */
  prune(nowMs: number): void {
    if (this.#accounts.size < this.#prunedAt) return;
    for (const account of this.#accounts.values()) {
      if (account.isUnused && account.requests.level(nowMs) < 1) this.#accounts.delete(account.name);
    }
    this.#prunedAt = Math.max(ACCOUNTS_PRUNED_AT_MIN, 2 * this.#accounts.size);
  }
}

/**
 * Who counts as one client: an IPv4 address, the first 64 bits of an IPv6 address (a single machine owns as many addresses
 * below them as it likes), or all clients of Unix sockets.
 */
export function clientAddress(remoteAddress: string): string {
  if (!remoteAddress.startsWith("[")) return remoteAddress.split(":", 1)[0];
  const address = remoteAddress.slice(1, remoteAddress.indexOf("]"));
  // "::ffff:192.0.2.1" is an IPv4 client of a socket that takes both kinds.
  if (address.includes(".")) return address.slice(address.lastIndexOf(":") + 1);
  const [head, tail] = address.split("::", 2);
  const groups = head === "" ? [] : head.split(":");
  if (tail !== undefined) {
    const tailGroups = tail === "" ? [] : tail.split(":");
    while (groups.length + tailGroups.length < 8) groups.push("0");
    groups.push(...tailGroups);
  }
  return `${groups.slice(0, 4).join(":")}::`;
}

export const firstOf = (account: ClientAccount): number => account.first.used;
/** What counts against a client's share. The watches of a proxy's many connections would otherwise leave it none. */
export const sharedOf = (account: ClientAccount): number => account.further.used - account.firstLasting.used;
export const lastingOf = (account: ClientAccount): number => account.lasting.used;
export const callsOf = (account: ClientAccount): number =>
  account.further.used - account.lasting.used - account.transit.used;
export const transitOf = (account: ClientAccount): number => account.transit.used;

export function addTo(account: ClientAccount, first: number, further: number, lasting: number, transit: number): void {
  account.first.add(first);
  account.further.add(further);
  if (lasting !== 0) account.lasting.add(lasting);
  if (transit !== 0) account.transit.add(transit);
}
