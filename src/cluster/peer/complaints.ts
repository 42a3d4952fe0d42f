import { PEER_LOGGED_TEXT_MAX } from "./limits.ts";
import { Repeats } from "../../base/repeats.ts";
import type { Clock } from "../../io/clock.ts";
import type { LogFields, Logger } from "../../io/log.ts";

/** The minimum interval at which the same warning about the same peer is logged. */
const PEER_COMPLAINT_MS = 60_000;

/**
 * Logs warnings about invalid peer traffic. They are rate limited, because the sender could otherwise flood the log.
 */
export class Complaints {
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #repeats = new Repeats(PEER_COMPLAINT_MS);

  constructor(clock: Clock, log: Logger) {
    this.#clock = clock;
    this.#log = log;
  }

  /** Logs a warning, unless the same `message` was logged about the peer `who` within PEER_COMPLAINT_MS. */
  warn(who: string, message: string, fields: LogFields): void {
    const key = `${who.slice(0, PEER_LOGGED_TEXT_MAX)} ${message}`;
    if (this.#repeats.isDue(key, this.#clock.monotonicMs())) this.#log.warn(message, fields);
  }
}
