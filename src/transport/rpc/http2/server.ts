import type { Budget, BudgetShare } from "../../admission/mod.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { type Timer, within } from "../../../io/clock.ts";
import type { ByteStream } from "../../../io/net.ts";
import { type ConnectionOwner, Http2Connection } from "./connection.ts";
import { type Http2ServerOptions, Shared } from "./shared.ts";

const TICK_MS = 1000;
/**
 * All connections are checked for stalled streams once in this many ticks, or at every tick while calls wait for
 * memory.
 */
const STALL_SWEEP_TICKS = 15;
/**
 * After the deadline of a drain, clients have this long to close their connections. Slow ones must not delay the stop.
 */
export const DRAIN_CLOSE_MS = 100;

/** Serves HTTP/2 on byte streams. Accepting them and detecting their protocol is left to the caller. */
export class Http2Server implements ConnectionOwner {
  readonly #shared: Shared;
  readonly #connections = new Set<Http2Connection>();
  /** The connections that need the next tick. Visiting 15,000 idle ones every second would take 1% of a core. */
  readonly #active = new Set<Http2Connection>();
  #ticker: Timer | undefined;
  #tickCount = 0;
  #isDraining = false;
  readonly #onEmpty: (() => void)[] = [];

  constructor(options: Http2ServerOptions) {
    this.#shared = new Shared(options);
  }

  onActive(connection: Http2Connection): void {
    this.#active.add(connection);
  }

  onClosed(connection: Http2Connection): void {
    this.#connections.delete(connection);
    this.#active.delete(connection);
    if (this.#connections.size > 0) return;
    this.#ticker?.cancel();
    this.#ticker = undefined;
    for (const resolve of this.#onEmpty.splice(0)) resolve();
  }

  get budget(): Budget {
    return this.#shared.budget;
  }

  get connectionCount(): number {
    return this.#connections.size;
  }

  /** Calls and exchanges in progress. */
  get streamCount(): number {
    let count = 0;
    for (const connection of this.#connections) count += connection.streamCount;
    return count;
  }

  /**
   * Takes over a connection, and its share of the budget. `initialBytes` were read from it already, from the preface
   * on.
   */
  serve(
    stream: ByteStream,
    initialBytes: Uint8Array = EMPTY_BYTES,
    share: BudgetShare = this.budget.share(stream.remoteAddress),
  ): void {
    if (this.#isDraining) {
      share.close();
      stream.destroy();
      return;
    }
    const connection = new Http2Connection(this.#shared, stream, share, this);
    this.#connections.add(connection);
    this.#ticker ??= this.#shared.clock.every(TICK_MS, () => this.#tick());
    connection.start(initialBytes);
  }

  /**
   * Shuts down gracefully: sends GOAWAY to every client, and resolves once the calls in progress have finished. Calls
   * that remain after `deadlineMs` are ended with an error.
   */
  async drain(deadlineMs: number): Promise<void> {
    const { clock } = this.#shared;
    this.#isDraining = true;
    const timer = clock.after(deadlineMs, () => {
      for (const connection of [...this.#connections]) connection.stop();
    });
    this.sendAway();
    if (this.#connections.size > 0) {
      await within(clock, deadlineMs + DRAIN_CLOSE_MS, new Promise<void>((resolve) => this.#onEmpty.push(resolve)));
    }
    timer.cancel();
  }

  /** Sends GOAWAY on all current connections, and lets their calls finish. New connections are still accepted. */
  sendAway(): void {
    for (const connection of [...this.#connections]) connection.drain();
  }

  /**
   * Sends GOAWAY on each connection that `isChosen` selects, and lets its streams finish. Skips connections with an
   * open bidirectional gRPC stream, which a drain would abort.
   */
  retire(isChosen: (share: BudgetShare) => boolean): void {
    for (const connection of [...this.#connections]) connection.retireIf(isChosen);
  }

  /** Closes all connections immediately, without waiting for their calls. */
  destroy(): void {
    this.#isDraining = true;
    for (const connection of [...this.#connections]) connection.destroy();
  }

  #tick(): void {
    const nowMs = this.#shared.clock.monotonicMs();
    const sweepsStalls = ++this.#tickCount % STALL_SWEEP_TICKS === 0 || this.budget.waitingCount > 0;
    const isStuck = this.budget.pollStuck(nowMs);
    this.budget.trim(nowMs);
    for (const connection of sweepsStalls ? this.#connections : this.#active) {
      connection.tick(nowMs, sweepsStalls, isStuck);
      if (connection.tryRest(nowMs + STALL_SWEEP_TICKS * TICK_MS)) this.#active.delete(connection);
    }
  }
}
