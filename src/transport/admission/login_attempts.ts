import type { Clock } from "../../io/clock.ts";

/** The number of failed console logins, from one address or for one user, at which the backoff begins. */
export const LOGIN_FREE_FAILURES = 5;
/** The longest backoff. Failures are forgotten this long after their backoff has ended. */
const LOGIN_WAIT_MS_MAX = 60_000;
/** How many addresses and users are tracked. Beyond that, the oldest are forgotten. */
const LOGIN_ATTEMPTS_KNOWN_MAX = 10_000;

interface Failures {
  count: number;
  /** Further attempts are refused until this time. */
  untilMs: number;
}

/**
 * Slows down password guessing. After a few failures from an address, or for a user, each further failure doubles the
 * wait before the next attempt. A successful login resets the count.
 */
export class LoginAttempts {
  readonly #clock: Clock;
  readonly #failures = new Map<string, Failures>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the milliseconds until the next attempt is allowed, or 0 if it is allowed now. */
  waitMs(keys: readonly string[]): number {
    const nowMs = this.#clock.monotonicMs();
    return Math.max(0, ...keys.map((key) => (this.#failures.get(key)?.untilMs ?? 0) - nowMs));
  }

  failed(keys: readonly string[]): void {
    const nowMs = this.#clock.monotonicMs();
    for (const key of keys) {
      const before = this.#failures.get(key);
      const isRecent = before !== undefined && nowMs - before.untilMs < LOGIN_WAIT_MS_MAX;
      const count = (isRecent ? before.count : 0) + 1;
      const waitMs = count < LOGIN_FREE_FAILURES
        ? 0
        : Math.min(1000 * 2 ** (count - LOGIN_FREE_FAILURES), LOGIN_WAIT_MS_MAX);
      this.#failures.delete(key);
      this.#failures.set(key, { count, untilMs: nowMs + waitMs });
      // Evict the entry whose last failure is the oldest.
      if (this.#failures.size > LOGIN_ATTEMPTS_KNOWN_MAX) this.#failures.delete(this.#failures.keys().next().value!);
    }
  }

  /** Undoes `failed` for an attempt that was refused before its password was checked. Earlier failures still count. */
  withdraw(keys: readonly string[]): void {
    for (const key of keys) {
      const failures = this.#failures.get(key);
      if (failures !== undefined && --failures.count < LOGIN_FREE_FAILURES) {
        failures.untilMs = this.#clock.monotonicMs();
      }
    }
  }

  succeeded(keys: readonly string[]): void {
    for (const key of keys) this.#failures.delete(key);
  }
}
