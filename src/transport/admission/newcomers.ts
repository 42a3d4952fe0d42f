/**
 * Tracks newcomers: on a member that serves guests (unauthenticated callers), new connections from addresses at which
 * no user has called. Until its first request, such a connection may belong to a guest's browser, and a burst of them
 * would take the connections and the CPU time that are reserved for users.
 *
 * Half of the connections, at most 4,096, are reserved. The part of this reserve that a new connection may use is:
 * - all, if it comes from one of the last 4,096 addresses at which users connected to this member;
 * - otherwise a quarter, if its TLS hello is a browser's: it asks for the public certificate or, if the port has only
 *   one certificate, offers HTTP/1.1. These handshakes share the CPU time of one client;
 * - otherwise three quarters.
 *
 * Known limits
 * - A service that has not called this member since its start may need several attempts during a burst. With a
 *   browser's hello, or without TLS, it competes with browsers until its first call.
 * - Accepting and resetting a connection takes CPU time that the scheduler does not limit, so thousands of attempts a
 *   second can delay lease renewals.
 * - Browsers that share an address with a service, as behind a TCP proxy, compete with its new connections.
 */
import { Amount, type Tally } from "../../base/tally.ts";
import { TimeAccount } from "./time_account.ts";

/** This many of the most recent user addresses are remembered. */
export const USER_ADDRESSES_MAX = 4096;

export class Newcomers {
  readonly count: Amount;
  /** The CPU time account for the TLS handshakes of all newcomers that may be browsers. */
  readonly time = new TimeAccount();
  readonly #tally: Tally;
  readonly #remoteAddresses = new Set<string>();
  readonly #userAddresses = new Set<string>();

  constructor(tally: Tally) {
    this.#tally = tally;
    this.count = new Amount(tally, "newcomers", 1);
  }

  has(remoteAddress: string): boolean {
    return this.#remoteAddresses.has(remoteAddress);
  }

  add(remoteAddress: string): void {
    if (this.has(remoteAddress)) return;
    this.#remoteAddresses.add(remoteAddress);
    this.count.add(1);
  }

  delete(remoteAddress: string): void {
    if (this.#remoteAddresses.delete(remoteAddress)) this.count.add(-1);
  }

  hasUserAt(address: string): boolean {
    return this.#markOf(address).used > 0;
  }

  noteUserAt(address: string): void {
    if (!this.#userAddresses.delete(address)) this.#markOf(address).add(1);
    this.#userAddresses.add(address);
    if (this.#userAddresses.size <= USER_ADDRESSES_MAX) return;
    const [oldest] = this.#userAddresses;
    this.#userAddresses.delete(oldest);
    this.#markOf(oldest).add(-1);
  }

  /**
   * Returns the cross-thread counter that is nonzero if a user has called from `address`. Front threads need it,
   * because they make TLS handshakes but do not authenticate callers.
   */
  #markOf(address: string): Amount {
    return new Amount(this.#tally, `users at ${address}`, 1);
  }
}
