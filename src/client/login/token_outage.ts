/**
 * Lets a handle that has begun, such as a watch, outlast a token function that throws or returns a refused token for a
 * while. That is normal after a machine's sleep, when the network or the sign-in library is not ready yet.
 */

import { Backoff } from "../../base/time/backoff.ts";
import type { EtcdError } from "../error.ts";
import type { Login } from "./login.ts";

/** A handle fails after this time without a valid token, because a program may sign out by making its function throw. */
const OUTAGE_MS_MAX = 60_000;
/** The time between two attempts counts only up to this limit, since the machine may have slept between them. */
const STEP_MS_MAX = 30_000;
/** The first and the longest pause between two attempts. */
const PAUSE_MS = 250;
const PAUSE_MS_MAX = 4000;

/** The failed attempts of one handle since its last success. */
export class TokenOutage {
  readonly #login: Login;
  readonly #backoff = new Backoff(PAUSE_MS, PAUSE_MS_MAX);
  /** How long the token function has failed while a member was reachable. */
  #countedMs = 0;
  /** The time of the previous attempt, and the login's `reachedCount` then. It is undefined after any other failure. */
  #previous: { readonly ms: number; readonly reachedCount: number } | undefined;

  constructor(login: Login) {
    this.#login = login;
  }

  /** Records a failed attempt. Returns true if the token function has caused it, and may still recover in time. */
  tolerates(error: EtcdError): boolean {
    const { reachedCount } = this.#login;
    const ms = performance.now();
    const previous = this.#previous;
    this.#previous = this.#login.blamesFunction(error) ? { ms, reachedCount } : undefined;
    if (this.#previous === undefined) return false;
    if (previous && previous.reachedCount < reachedCount) this.#countedMs += Math.min(ms - previous.ms, STEP_MS_MAX);
    return this.#countedMs < OUTAGE_MS_MAX;
  }

  /** Whether the token function has caused `error`. A registration asks this, because it never gives up. */
  isBlamed(error: EtcdError): boolean {
    return this.#login.blamesFunction(error);
  }

  /** Waits until the next attempt is due. Rejects with an EtcdError if `signal` is aborted or the client is closed. */
  pause(signal: AbortSignal | undefined): Promise<void> {
    return this.#login.pauseTogether(this.#backoff.next(), signal);
  }
}
