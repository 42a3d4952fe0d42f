import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import type { ByteStream } from "../../io/net.ts";
import { type Budget, type BudgetShare, Scheduler } from "../admission/mod.ts";
import { OutputGroup } from "./output.ts";
import type { Http1Rules } from "./rules.ts";
import { type ConnectionServer, type Http1Handler, ServerConnection } from "./server_connection.ts";

const SWEEP_MS = 1000;
/**
 * A sweep is the periodic check of connections for timeouts and stalls. Idle connections are visited only once in this
 * many sweeps, unless calls are waiting for memory.
 */
const FULL_SWEEP_COUNT = 15;

export interface Http1ServerOptions {
  readonly clock: Clock;
  readonly rules: Http1Rules;
  readonly handler: Http1Handler;
  /**
   * The memory budget, of which each connection gets a share. Without it, as on the peer port, connections are not
   * charged for memory or CPU time.
   */
  readonly budget?: Budget;
}

/** Serves HTTP/1.1 on streams that were accepted elsewhere. */
export class Http1Server implements ConnectionServer {
  readonly clock: Clock;
  readonly rules: Http1Rules;
  readonly handler: Http1Handler;
  readonly outputs: OutputGroup;
  readonly scheduler: Scheduler;
  readonly #budget: Budget | undefined;
  readonly #connections = new Set<ServerConnection>();
  /** The connections that need the next sweep. Visiting 15,000 idle ones every second would take 1% of a core. */
  readonly #active = new Set<ServerConnection>();
  #sweeper: Timer | undefined;
  #sweepCount = 0;
  #isStopping = false;
  #whenEmpty: (() => void) | undefined;

  constructor({ clock, rules, handler, budget }: Http1ServerOptions) {
    this.clock = clock;
    this.rules = rules;
    this.handler = handler;
    this.outputs = new OutputGroup(clock);
    this.scheduler = Scheduler.of(clock);
    this.#budget = budget;
  }

  /**
   * Takes over a stream and its share of the budget. `head` was read from it already, and is valid until this returns.
   */
  serve(
    stream: ByteStream,
    head: Uint8Array = EMPTY_BYTES,
    share: BudgetShare | undefined = this.#budget?.share(stream.remoteAddress),
  ): void {
    if (this.#isStopping) {
      share?.close();
      stream.destroy();
      return;
    }
    const connection = new ServerConnection(this, stream, share);
    this.#connections.add(connection);
    this.#active.add(connection);
    this.#sweeper ??= this.clock.every(Math.min(SWEEP_MS, this.rules.headMs), () => this.#sweep());
    stream.listen(connection);
    if (head.length > 0) connection.onData(head);
  }

  onActive(connection: ServerConnection): void {
    this.#active.add(connection);
  }

  onClosed(connection: ServerConnection): void {
    this.#connections.delete(connection);
    this.#active.delete(connection);
    if (this.#connections.size > 0) return;
    this.#sweeper?.cancel();
    this.#sweeper = undefined;
    this.#whenEmpty?.();
  }

  /** Ends the chosen connections, each after the response that is in progress on it. */
  retire(isChosen: (share: BudgetShare) => boolean): void {
    for (const connection of this.#connections) {
      if (connection.share !== undefined && isChosen(connection.share)) connection.retire();
    }
  }

  /**
   * Ends idle connections after `idleMs`, and the others when they have responded, or after `deadlineMs`. Resolves when
   * all are gone. Streams that come later are destroyed.
   */
  async stop(deadlineMs: number, idleMs = 0): Promise<void> {
    this.#isStopping = true;
    const retireAll = (): void => this.#connections.forEach((connection) => connection.retire());
    if (idleMs === 0) retireAll();
    else this.#connections.forEach((connection) => connection.endReuse());
    if (this.#connections.size === 0) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#whenEmpty = resolve;
    const timer = this.clock.after(deadlineMs, () => {
      for (const connection of this.#connections) connection.drop();
    });
    const idleTimer = this.clock.after(idleMs, retireAll);
    await promise;
    timer.cancel();
    idleTimer.cancel();
  }

  #sweep(): void {
    const nowMs = this.clock.monotonicMs();
    const budget = this.#budget;
    const isStuck = budget?.pollStuck(nowMs) ?? false;
    budget?.trim(nowMs);
    const isFull = ++this.#sweepCount % FULL_SWEEP_COUNT === 0 || (budget?.waitingCount ?? 0) > 0;
    for (const connection of isFull ? this.#connections : this.#active) {
      connection.sweep(nowMs, isStuck);
      if (connection.tryRest()) this.#active.delete(connection);
    }
  }
}
