import type { Clock } from "../../io/clock.ts";

/** Failed logins to the console from one address, or as one user, that cost no time... */
export const LOGIN_FREE_FAILURES = 5;
/** ... and the longest time that later ones cost. After as long without a failure they are forgotten. */
const LOGIN_WAIT_MS_MAX = 60_000;
/** Addresses and users whose failures are known; of more, the oldest are forgotten. */
const LOGIN_ATTEMPTS_KNOWN_MAX = 10_000;

interface Failures {
  count: number;
  /** Until then no further attempt is looked at. */
  untilMs: number;
}

/**
 * Slows down who guesses passwords: after a few failures from an address, or for a user, each further one doubles the time
 * until the next attempt. A login that succeeds forgets them.
 */
export class LoginAttempts {
  readonly #clock: Clock;
  readonly #failures = new Map<string, Failures>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Milliseconds until an attempt is looked at; 0: now. */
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
      // The one whose last failure is the longest ago.
      if (this.#failures.size > LOGIN_ATTEMPTS_KNOWN_MAX) this.#failures.delete(this.#failures.keys().next().value!);
    }
  }

  /** The last attempt was refused before its password was looked at. Earlier failures still count. */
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
