/**
 * The prefix that a member issues for idempotency keys. It names the process that decides whether a request is a
 * duplicate, so a write that `fetch` resends is applied once, whichever members it reaches.
 */

import { IDEMPOTENCY_PREFIX, PREFIX_AGE_MS_MAX } from "../../base/text/idempotency.ts";

export class KeyPrefix {
  /** Empty if the server issues none, as a proxy in front of etcd does. */
  #value = "";
  /** The wall clock is used, because `performance.now()` may stand still while a device sleeps. */
  #receivedMs = -Infinity;
  #renewal: Promise<void> | undefined;

  /** Takes the prefix from the response to a request that had a key. */
  note(response: Response): void {
    const value = response.headers.get(IDEMPOTENCY_PREFIX) ?? undefined;
    // A load balancer's error does not show that the members issue no prefix.
    if (value === undefined && !response.ok) return this.forget();
    this.#value = value ?? "";
    this.#receivedMs = Date.now();
  }

  /** Makes the next write get a new prefix, since the process that issued this one may have ended. */
  forget(): void {
    this.#receivedMs = -Infinity;
  }

  /**
   * Resolves to a recent prefix. If there is none, it calls `renew`, which must make a request whose response is noted.
   * Concurrent writes share that request, and its rejection.
   */
  async get(renew: () => Promise<void>): Promise<string> {
    if (Math.abs(Date.now() - this.#receivedMs) > PREFIX_AGE_MS_MAX) {
      this.#renewal ??= renew().finally(() => this.#renewal = undefined);
    }
    await this.#renewal;
    return this.#value;
  }
}
