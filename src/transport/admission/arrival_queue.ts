import type { Job } from "../../base/steps.ts";
import type { Clock } from "../../io/clock.ts";
import { clientAddress } from "./client_account.ts";
import { Scheduler } from "./scheduler.ts";
import type { TimeAccount } from "./time_account.ts";

/** The maximum number of connections that have left the queue but that the scheduler has not run yet. */
export const BEGINNING_CONNECTIONS_MAX = 64;
/** How many connections leave the queue in one step. */
const STEP_COUNT_MAX = 8;

/**
 * A queue of new connections, which are started only as fast as the scheduler can run them. If thousands started at
 * once, each would hold memory for a half-served request, and established clients would wait behind all of them.
 *
 * Addresses are served round robin, but each step begins with the newest, so a health probe need not wait behind an
 * earlier burst. A connection waits only for the server, never for the client of another connection.
 */
export class ArrivalQueue implements Job {
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #waiting = new Map<string, Set<() => void>>();
  #newestAddress: string | undefined = undefined;
  #beginningCount = 0;
  #isSubmitted = false;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#scheduler = Scheduler.of(clock);
  }

  /** Whether a new connection may be served immediately. If not, it must be queued with `add`. */
  get isOpen(): boolean {
    return this.#waiting.size === 0 && this.#beginningCount < BEGINNING_CONNECTIONS_MAX;
  }

  /**
   * Queues a connection, and returns a function that removes it again. Call that function if the connection closes, so
   * that the queue cannot grow beyond the limit on open connections.
   */
  add(remoteAddress: string, serve: () => void): () => void {
    const address = clientAddress(remoteAddress);
    const ofAddress = this.#waiting.get(address) ?? new Set();
    if (ofAddress.size === 0) this.#newestAddress = address;
    this.#waiting.set(address, ofAddress.add(serve));
    return () => {
      if (ofAddress.delete(serve) && ofAddress.size === 0) this.#waiting.delete(address);
    };
  }

  /**
   * Call this before a connection's first read. It counts the connection against BEGINNING_CONNECTIONS_MAX until the
   * runtime has polled its socket.
   */
  noteReading(): void {
    this.#beginningCount++;
    this.#clock.defer(this.#onTurn);
  }

  /**
   * Counts a connection against BEGINNING_CONNECTIONS_MAX until its client has had a scheduler turn. On a front thread,
   * it also waits for a turn on the core thread.
   */
  noteBegun(account: TimeAccount, afterCoreTurn: (onDone: () => void) => void = (onDone) => onDone()): void {
    this.#beginningCount++;
    this.#scheduler.later(account, () => afterCoreTurn(this.#onTurn));
  }

  readonly #onTurn = (): void => {
    this.#beginningCount--;
    if (this.#isSubmitted || !this.#mayBegin) return;
    this.#isSubmitted = true;
    this.#scheduler.submit(undefined, this);
  };

  step(): "running" | "done" {
    for (let count = 0; count < STEP_COUNT_MAX && this.#mayBegin; count++) {
      const [oldestAddress] = this.#waiting.keys();
      const address = this.#newestAddress ?? oldestAddress;
      this.#newestAddress = undefined;
      this.#serveFirstOf(address);
    }
    this.#isSubmitted = this.#mayBegin;
    return this.#isSubmitted ? "running" : "done";
  }

  get #mayBegin(): boolean {
    return this.#waiting.size > 0 && this.#beginningCount < BEGINNING_CONNECTIONS_MAX;
  }

  #serveFirstOf(address: string): void {
    const ofAddress = this.#waiting.get(address);
    if (ofAddress === undefined) return;
    const [serve] = ofAddress;
    ofAddress.delete(serve);
    this.#waiting.delete(address);
    if (ofAddress.size > 0) this.#waiting.set(address, ofAddress);
    serve();
  }
}
