import { PEER_LOGGED_TEXT_MAX } from "./limits.ts";
import type { Clock } from "../../io/clock.ts";
import type { LogFields, Logger } from "../../io/log.ts";

/**
 * Milliseconds for which the same complaint is not logged again, and the number of complaints remembered; beyond it,
 * all are forgotten.
 */
const PEER_COMPLAINT_MS = 60_000;
const PEER_COMPLAINTS_MAX = 256;

/** Logs what other members and strangers do wrong. It limits how often, because they decide how often they do it. */
export class Complaints {
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #loggedMs = new Map<string, number>();

  constructor(clock: Clock, log: Logger) {
    this.#clock = clock;
    this.#log = log;
  }

  /** `who` and `message` together identify a complaint. */
  warn(who: string, message: string, fields: LogFields): void {
    const key = `${who.slice(0, PEER_LOGGED_TEXT_MAX)} ${message}`;
    const nowMs = this.#clock.monotonicMs();
    const loggedMs = this.#loggedMs.get(key);
    if (loggedMs !== undefined && nowMs - loggedMs < PEER_COMPLAINT_MS) return;
    if (this.#loggedMs.size >= PEER_COMPLAINTS_MAX) this.#loggedMs.clear();
    this.#loggedMs.set(key, nowMs);
    this.#log.warn(message, fields);
  }
}
