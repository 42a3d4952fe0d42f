/** When the command of `lock` must end, counted back from the time at which its lease may expire. */

import { TIMER_MS_MAX, timerDelay } from "../../../base/time/timers.ts";
import type { Lease } from "../../../client/mod.ts";

/**
 * The time between SIGTERM and SIGKILL, and between SIGKILL and the expiry, as shares of the TTL. A lease is renewed
 * when two thirds of its TTL are left, so almost half of the TTL remains for a failover.
 */
const GRACE_SHARE = 0.15;
const GRACE_MS_MAX = 2000;
const MARGIN_SHARE = 0.05;
const MARGIN_MS_MAX = 500;

/** Calls `onDue` at the `performance.now()` time that was set last. */
export class Alarm {
  readonly #onDue: () => void;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(onDue: () => void) {
    this.#onDue = onDue;
  }

  set(atMs: number): void {
    clearTimeout(this.#timer);
    const leftMs = atMs - performance.now();
    this.#timer = setTimeout(() => leftMs > TIMER_MS_MAX ? this.set(atMs) : this.#onDue(), timerDelay(leftMs));
  }

  [Symbol.dispose](): void {
    clearTimeout(this.#timer);
  }
}

export class LockDeadline {
  readonly #lease: Lease;

  constructor(lease: Lease) {
    this.#lease = lease;
  }

  /** The `performance.now()` time for SIGKILL, unless the lease is renewed before. */
  get killMs(): number {
    return this.#lease.untilMs - Math.min(this.#lease.ttl * 1000 * MARGIN_SHARE, MARGIN_MS_MAX);
  }

  /** The same for SIGTERM. */
  get stopMs(): number {
    return this.killMs - this.#graceMs;
  }

  /** How long a command may still run if it gets SIGTERM now. */
  get graceLeftMs(): number {
    return Math.min(this.#graceMs, this.killMs - performance.now());
  }

  get #graceMs(): number {
    return Math.min(this.#lease.ttl * 1000 * GRACE_SHARE, GRACE_MS_MAX);
  }

  /** Calls `listener` now, after each renewal, and when the lease has ended. */
  follow(listener: () => void): Disposable {
    listener();
    return { [Symbol.dispose]: this.#lease.onChange(listener) };
  }

  /** If the lease is about to expire, waits until it has been renewed or is lost. */
  async untilDecided(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    using _following = this.follow(() => {
      if (this.#lease.lost.aborted || performance.now() < this.stopMs) resolve();
    });
    await promise;
  }
}
