/**
 * The limits for guests. Here that means all unauthenticated callers, including those with an invalid token.
 *
 * A guest is admitted only while half of each limit is free, whichever client uses the rest. A limit on what guests
 * hold would not be enough: a transport takes memory before it knows the caller, and a proxy sends guests and users on
 * one connection.
 *
 * The connections that serve only guests also share one account (a tenant). So together they get one client's part of
 * the CPU time and of the memory for requests and responses ("in transit"), from however many addresses. They are not
 * charged to their address, which users may share.
 *
 * Known limit: the memory and CPU time of a connection with calls of guests and one user count for that user, so guests
 * can delay that user's calls.
 */
import { CONNECTIONS_LEFT_MAX } from "./limits.ts";
import type { Newcomers } from "./newcomers.ts";
import { RateMeter } from "./rate_meter.ts";

/** The ID of the tenant that all guest connections form. */
export const GUEST_TENANT = "\0guests";
/** Guests are admitted only while all clients together use at most this fraction of each of the server's limits. */
export const GUEST_FRACTION = 1 / 2;
/**
 * The memory in transit that a guest connection gets without waiting. It needs some, because its next request may be a
 * user's login or lease renewal.
 */
export const GUEST_ALLOWANCE_SIZE = 1024;
/**
 * The fraction of the connection slots reserved for users that a newcomer must leave free. A newcomer is a new
 * connection from an address at which no user has called. `unknown` applies when it is accepted, and `browser` once its
 * TLS ClientHello looks like a browser's.
 */
const RESERVE_LEFT_FRACTIONS = { unknown: 1 / 4, browser: 3 / 4 };
/** After a guest is refused, the member reports the condition GUESTS_REFUSED for this long. */
const REPORTED_MS = 60_000;

/** A limit at which a guest (an unauthenticated caller) can be refused, named by the flag that sets it. */
export type GuestLimit =
  | "--max-buffered-bytes"
  | "--max-connections"
  | "--max-calls"
  | "--max-requests-per-second"
  | "--max-client-buffered-bytes"
  | "--max-client-calls";

interface Level {
  readonly used: number;
  readonly limit: number;
}

type Levels = Readonly<Record<"allowancePool" | "sharedPool" | "transitPool" | "connections" | "calls", Level>> & {
  readonly newcomers: Newcomers;
};

export class Guests {
  /**
   * The guests' request rate. It has its own meter because their watch events count too, and would use up the users'
   * rate.
   */
  readonly requests = new RateMeter();
  readonly #levels: Levels;
  #refusal: { readonly limit: GuestLimit; readonly atMs: number } | undefined = undefined;

  constructor(levels: Levels) {
    this.#levels = levels;
  }

  /**
   * Whether open connections have begun to use the slots reserved for users. Newcomers are not counted, or a burst of
   * connections that await their handshakes would get every guest refused.
   */
  get areConnectionsFull(): boolean {
    const { connections: { used, limit }, newcomers } = this.#levels;
    return used - newcomers.count.used > limit - this.#reservedCount;
  }

  /**
   * Whether `moreCount` more connections would still leave the free slots that RESERVE_LEFT_FRACTIONS requires for
   * `kind`.
   */
  hasRoomForNewcomer(kind: keyof typeof RESERVE_LEFT_FRACTIONS, moreCount: number): boolean {
    const { used, limit } = this.#levels.connections;
    return limit - used - moreCount >= Math.floor(RESERVE_LEFT_FRACTIONS[kind] * this.#reservedCount);
  }

  /**
   * The number of connection slots reserved for users. Its cap is twice the number that any one address must leave
   * free, so that a user behind the same proxy as the guests can still connect.
   */
  get #reservedCount(): number {
    return Math.min((1 - GUEST_FRACTION) * this.#levels.connections.limit, 2 * CONNECTIONS_LEFT_MAX);
  }

  get areCallsFull(): boolean {
    const { used, limit } = this.#levels.calls;
    return used > GUEST_FRACTION * limit;
  }

  /**
   * Whether a guest may have `size` more bytes of the memory budget. Memory in transit is treated as free, since calls
   * can wait for it.
   */
  hasRoomFor(size: number): boolean {
    const { allowancePool, sharedPool, transitPool } = this.#levels;
    return sharedPool.used - transitPool.used + size <= GUEST_FRACTION * sharedPool.limit &&
      allowancePool.used <= GUEST_FRACTION * allowancePool.limit;
  }

  noteRefusal(limit: GuestLimit, nowMs: number): void {
    this.#refusal = { limit, atMs: nowMs };
  }

  /** The limit at which a guest was last refused, if that was recent. */
  recentLimit(nowMs: number): GuestLimit | undefined {
    const refusal = this.#refusal;
    return refusal !== undefined && nowMs - refusal.atMs < REPORTED_MS ? refusal.limit : undefined;
  }
}
