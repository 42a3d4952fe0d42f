/** Keeps one connection per endpoint, directs calls to the current one, and executes the actions of `decide`. */

import { CLIENT_CONNECT_MS } from "../../base/limits.ts";
import { EtcdError, isFromLearner, isWrongProtocol } from "../error.ts";
import { failuresText, isHopeless } from "../failure.ts";
import type { Transport } from "../transport.ts";
import { unlessAborted } from "../waiting.ts";
import { attempt, type Attempts } from "./attempt.ts";
import { ABANDONED, Connection, type Supervisor } from "./connection.ts";
import { decide } from "./decide.ts";
import { type Need, STEP_MS, type View, type WaitingCall } from "./facts.ts";
import { type Action, isLate } from "./row.ts";

/**
 * The order in which endpoints are tried, by the result of their health probe, lowest first. A member that refuses the
 * probe still serves serializable reads, and one whose response is late may only be far away.
 */
const RANKS = { serving: 0, refusing: 1, late: 2, unreachable: 3 } as const;

/**
 * A group of calls that began to wait within 1 ms, with the same `Need` and timeout. They share their failover
 * decisions, because deciding for each call would slow down a burst.
 */
interface Waiter extends WaitingCall {
  /** The time, by `performance.now()`, until which unreachable servers are tried again. */
  readonly untilMs: number;
  /** The number of calls that still wait. */
  count: number;
  settled: Promise<void>;
  settle(error?: EtcdError): void;
}

export class Endpoints implements Supervisor {
  /** Milliseconds for which servers that cannot be reached are tried again. */
  readonly connectTimeoutMs: number;
  readonly count: number;
  readonly hasChoice: boolean;
  /** False in a browser with one URL, which cannot switch connections and so has no use for heartbeats. */
  readonly expectsHeartbeats: boolean;
  readonly #endpoints: Connection[];
  readonly #links: Set<Connection>;
  readonly #waiters = new Set<Waiter>();
  readonly #closing = new AbortController();
  #lastWaiter: Waiter | undefined;
  #current: Connection;
  #timer: (ReturnType<typeof setTimeout> & { ref?(): void; unref?(): void }) | undefined;
  /** The time at which `now` stops advancing until the timer has fired. */
  #stopMs = Infinity;
  #lostMs = 0;

  /** `transports` must not be empty. */
  constructor(transports: readonly Transport[], connectTimeoutMs: number = CLIENT_CONNECT_MS) {
    this.connectTimeoutMs = connectTimeoutMs;
    this.count = transports.length;
    this.hasChoice = this.count > 1 || !!transports[0].another;
    this.expectsHeartbeats = this.count > 1 || !transports[0].isInPage;
    this.#endpoints = transports.map((transport) => new Connection(transport, this));
    this.#links = new Set(this.#endpoints);
    this.#current = this.#endpoints[0];
  }

  get transport(): Transport {
    return this.#current;
  }

  /** The transport of each endpoint, in the order in which they should be tried. */
  get transports(): Transport[] {
    return this.#inTurn(0).map(({ transport }) => transport);
  }

  /** Aborted when the client is closed. */
  get closed(): AbortSignal {
    return this.#closing.signal;
  }

  /**
   * A monotonic clock that stands still while the failover timer is overdue, which means that this process is busy. A
   * busy process reads no responses, so that time must not count as a member's silence.
   */
  now(): number {
    return Math.min(this.#stopMs, performance.now() - this.#lostMs);
  }

  /** Whether to stop reconnecting, because `connectTimeoutMs` has passed since `sinceMs` or a retry cannot help. */
  isGivenUp(error: EtcdError, sinceMs: number): boolean {
    const isUnreached = error.code === "UNAVAILABLE" || isFromLearner(error) || isWrongProtocol(error);
    if (!isUnreached || error.cause === ABANDONED) return false;
    const isPointless = this.count === 1 && (isHopeless(error) || isFromLearner(error));
    return isPointless || performance.now() - sinceMs >= this.connectTimeoutMs;
  }

  attempt<Result>(attempts: Attempts<Result>): Promise<Result> {
    return attempt(this, attempts);
  }

  /** Waits until a call may be sent to `transport`, or returns undefined if it may now. Rejects with an EtcdError. */
  reach(signal?: AbortSignal, isRepeatable = true, timeoutMs = 0, needsQuorum = true): Promise<void> | undefined {
    const need: Need = isRepeatable ? "connection" : needsQuorum ? "quorum" : "response";
    const current = this.#current;
    const waiters = this.#waiters;
    const isConnected = current.isConnected !== false;
    const isFollowing = isConnected && need === "connection";
    if (waiters.size === 0 && (isFollowing || (isConnected && !current.suspicion && current.isTrusted))) {
      return undefined;
    }
    const call = {
      need,
      isFollowing,
      sinceMs: this.now(),
      untilMs: Math.ceil(performance.now() + timeoutMs),
      count: 0,
    };
    if (this.count === 1 && waiters.size === 0 && decide(call, this.#view())?.kind === "send") return undefined;
    let waiter = this.#lastWaiter!;
    if (
      !waiters.has(waiter) || waiter.need !== need || waiter.untilMs !== call.untilMs ||
      waiter.sinceMs < call.sinceMs - 1
    ) {
      waiters.add(waiter = this.#lastWaiter = call as Waiter);
      waiter.settled = new Promise((resolve, reject) => {
        waiter.settle = (error) => (waiters.delete(waiter), error ? reject(error) : resolve());
      });
      this.#advance([waiter]);
    }
    waiter.count++;
    return unlessAborted(waiter.settled, signal, this.closed).finally(() => --waiter.count || waiter.settle());
  }

  /** Records a failure of the endpoint `from` and switches to the next, unless another call has switched already. */
  moveOn(from: Transport, error?: EtcdError): void {
    if (this.#current !== from) return;
    this.#current.noteFailure(error?.reason === "NO_LEADER" ? "refusing" : "unreachable");
    this.#current = this.#inTurn(1)[0];
  }

  /** Starts checking the current connection if it has not responded lately. The gRPC proxy calls this. */
  suspectIfQuiet(): void {
    if (this.#current.isConnected && !this.#current.isTrusted) this.#current.suspect();
  }

  /**
   * Returns all endpoints in the order in which to try them, the healthiest first. Equally healthy ones are in
   * round-robin order, beginning `offset` places after the current endpoint.
   */
  #inTurn(offset: number): Connection[] {
    const all = this.#endpoints;
    const start = all.indexOf(this.#current) + offset;
    const nowMs = this.now();
    const rank = (link: Connection) => Math.max(RANKS[link.lastProbe.outcome], isLate(link, nowMs) ? RANKS.late : 0);
    return [...all.slice(start), ...all.slice(0, start)].sort((a, b) => rank(a) - rank(b));
  }

  supervise(connection: Connection): void {
    this.#links.add(connection);
    if (this.#timer || this.closed.aborted) return;
    // In a browser the clock never stops, because the timers of a hidden page are late even if it is not busy.
    if (!connection.transport.isInPage) this.#stopMs = this.now() + STEP_MS;
    this.#timer = setTimeout(() => {
      if (this.#stopMs < Infinity) this.#lostMs = performance.now() - this.#stopMs;
      this.#stopMs = Infinity;
      this.#timer = undefined;
      this.#advance();
    }, STEP_MS);
    this.#timer.unref?.();
  }

  /**
   * Executes all due actions, and restarts the failover timer if anything is pending. The timer keeps the process alive
   * only while calls wait to be sent.
   */
  readonly #advance = (subjects: (Waiter | Connection)[] = [...this.#links, ...this.#waiters]): void => {
    for (const subject of subjects) {
      while (!this.closed.aborted && ("need" in subject ? this.#waiters.has(subject) : this.#links.has(subject))) {
        const action = decide<Connection>(subject, this.#view());
        if (!action) break;
        if (action.kind === "probe") void action.link.probe(this.#advance);
        else if (action.kind === "suspect") action.link.suspect();
        else if ("need" in subject) this.#settle(action, subject);
        else this.#execute(action, subject);
        if (action.kind === "give_up") break;
      }
    }
    for (const link of this.#links) {
      const isAtRest = link.role === "endpoint" && link.owedMs === Infinity && !link.suspicion;
      const willListen = this.count === 1 && link.transport.canListen;
      if (!isAtRest || willListen || link.calls.size + this.#waiters.size > 0) this.supervise(link);
    }
    this.#timer?.[this.#waiters.size > 0 ? "ref" : "unref"]?.();
  };

  #view(): View<Connection> {
    const { expectsHeartbeats } = this;
    const links = [...this.#links];
    return { nowMs: this.now(), current: this.#current, endpoints: this.#inTurn(0), links, expectsHeartbeats };
  }

  #settle({ kind, link }: Action<Connection>, waiter: Waiter): void {
    if (kind === "send") {
      this.#current = link;
      // When a write may be sent, release all waiting calls in order, so that it neither overtakes earlier writes nor
      // is blocked by them.
      for (const each of waiter.need === "connection" ? [waiter] : this.#waiters) each.settle();
      return;
    }
    const failures = this.#inTurn(0).map((each) => [each, each.lastProbe.error!] as const);
    if (performance.now() < waiter.untilMs && !failures.every(([, error]) => isHopeless(error))) return;
    const cause = new AggregateError(failures.map(([, error]) => error));
    waiter.settle(new EtcdError("UNAVAILABLE", failuresText(failures), { cause, isUnsent: true }));
  }

  #execute({ kind, link, calls = [] }: Action<Connection>, subject: Connection): void {
    const nowMs = this.now();
    const suspicion = subject.suspicion!;
    switch (kind) {
      case "listen":
        return link.listen();
      case "challenge":
        suspicion.challenge = { rival: link, probe: link.lastProbe, sinceMs: nowMs, readCount: subject.readCount };
        return [subject, link].forEach((each) => each.probe(this.#advance));
      case "connect": {
        const trial = link.another();
        suspicion.trialCount++;
        suspicion.trialMs = nowMs;
        if (!trial) return;
        trial.role = "trial";
        this.#links.add(trial);
        return void trial.probe(this.#advance);
      }
      case "keep":
        for (const open of calls) {
          open.hedgedMs = nowMs;
          if (open.call.hedge) open.call.hedge();
          else {
            this.replace(link);
            link.abandon(open);
          }
        }
        return link.endSuspicion();
      case "leave":
        if (link.role === "trial") this.replace(this.#endpoints.find((old) => old.endpoint === link.endpoint)!, link);
        if (this.#current === subject) this.#current = link;
        for (const open of calls) subject.abandon(open);
        this.replace(subject)?.noteFailure("unreachable");
        return subject.endSuspicion();
      case "close":
        this.#links.delete(link);
        return link.close();
    }
  }

  /** Retires `old` and returns its successor, or undefined if it is already retired or cannot be replaced. */
  replace(old: Connection, successor?: Connection): Connection | undefined {
    if (old.role !== "endpoint" || !(successor ??= old.another())) return undefined;
    this.#links.add(this.#endpoints[this.#endpoints.indexOf(old)] = successor);
    if (this.#current === old) this.#current = successor;
    old.role = "retired";
    successor.role = "endpoint";
    return successor;
  }

  /** Closes all connections, and cancels all calls. */
  close(): void {
    this.#closing.abort(new EtcdError("CANCELED", "the client was closed"));
    clearTimeout(this.#timer);
    for (const link of this.#links) link.close();
  }
}
