/** The endpoints of a cluster, with one connection each. Calls go to the current one. It executes the actions of `decide`. */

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

/** Without a quorum, a member that refuses still serves serializable reads. A late one may be only far away. */
const RANKS = { serving: 0, refusing: 1, late: 2, unreachable: 3 } as const;

interface Waiter extends WaitingCall {
  /** By `performance.now()`: until when unreachable servers are tried again. */
  readonly untilMs: number;
  settle(error?: EtcdError): void;
}

export class Endpoints implements Supervisor {
  /** Milliseconds for which servers that cannot be reached are tried again. */
  readonly connectTimeoutMs: number;
  readonly count: number;
  readonly hasChoice: boolean;
  /** A page cannot leave a silent connection for another to the same URL, so thousands of pages would get them in vain. */
  readonly expectsHeartbeats: boolean;
  readonly #endpoints: Connection[];
  readonly #links: Set<Connection>;
  readonly #waiters = new Set<Waiter>();
  readonly #closing = new AbortController();
  #current: Connection;
  #timer: (ReturnType<typeof setTimeout> & { ref?(): void; unref?(): void }) | undefined;
  /** The clock stops here until the timer has run. */
  #stopMs = Infinity;
  #lostMs = 0;

  /** At least one transport. */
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

  /** One for each endpoint, the most promising first. */
  get transports(): Transport[] {
    return this.#inTurn(0).map(({ transport }) => transport);
  }

  /** Aborted when the client is closed. */
  get closed(): AbortSignal {
    return this.#closing.signal;
  }

  /** Leaves out the time by which the timer was late. A busy process reads no responses, which is no fault of a member. */
  now(): number {
    return Math.min(this.#stopMs, performance.now() - this.#lostMs);
  }

  /** Whether no server has been reached since `sinceMs` for longer than the client waits, or there is no point in waiting. */
  isGivenUp(error: EtcdError, sinceMs: number): boolean {
    const isUnreached = error.code === "UNAVAILABLE" || isFromLearner(error) || isWrongProtocol(error);
    if (!isUnreached || error.cause === ABANDONED) return false;
    const isPointless = this.count === 1 && (isHopeless(error) || isFromLearner(error));
    return isPointless || performance.now() - sinceMs >= this.connectTimeoutMs;
  }

  attempt<Result>(attempts: Attempts<Result>): Promise<Result> {
    return attempt(this, attempts);
  }

  /** Waits until `transport` meets the need of a call. Undefined: it does. Rejects with an EtcdError. */
  reach(signal?: AbortSignal, isRepeatable = true, timeoutMs = 0, needsQuorum = true): Promise<void> | undefined {
    const need: Need = isRepeatable ? "connection" : needsQuorum ? "quorum" : "response";
    const current = this.#current, waiters = this.#waiters;
    const isConnected = current.isConnected !== false, isFollowing = isConnected && need === "connection";
    if (waiters.size === 0 && (isFollowing || (isConnected && !current.suspicion && current.isTrusted))) {
      return undefined;
    }
    const call = { need, isFollowing, sinceMs: this.now(), untilMs: performance.now() + timeoutMs };
    if (this.count === 1 && waiters.size === 0 && decide(call, this.#view())?.kind === "send") return undefined;
    let waiter!: Waiter;
    const settled = new Promise<void>((resolve, reject) => {
      waiter = { ...call, settle: (error) => (waiters.delete(waiter), error ? reject(error) : resolve()) };
    });
    waiters.add(waiter);
    this.#advance([waiter]);
    return unlessAborted(settled, signal, this.closed).finally(waiter.settle);
  }

  /** Leaves `from` for the next endpoint, unless another call has done so already. */
  moveOn(from: Transport, error?: EtcdError): void {
    if (this.#current !== from) return;
    this.#current.noteFailure(error?.reason === "NO_LEADER" ? "refusing" : "unreachable");
    this.#current = this.#inTurn(1)[0];
  }

  /** For the gRPC proxy. */
  suspectIfQuiet(): void {
    if (this.#current.isConnected && !this.#current.isTrusted) this.#current.suspect();
  }

  /** All endpoints, beginning `offset` places after the current one. Sorted by `RANKS`. */
  #inTurn(offset: number): Connection[] {
    const all = this.#endpoints, start = all.indexOf(this.#current) + offset, nowMs = this.now();
    const rank = (link: Connection) => Math.max(RANKS[link.lastProbe.outcome], isLate(link, nowMs) ? RANKS.late : 0);
    return [...all.slice(start), ...all.slice(0, start)].sort((a, b) => rank(a) - rank(b));
  }

  supervise(connection: Connection): void {
    this.#links.add(connection);
    if (this.#timer || this.closed.aborted) return;
    // The timers of a hidden page are late although it is not busy.
    if (!connection.transport.isInPage) this.#stopMs = this.now() + STEP_MS;
    this.#timer = setTimeout(() => {
      if (this.#stopMs < Infinity) this.#lostMs = performance.now() - this.#stopMs;
      this.#stopMs = Infinity;
      this.#timer = undefined;
      this.#advance();
    }, STEP_MS);
    this.#timer.unref?.();
  }

  /** Acts until nothing is left to do. The timer then runs if anything is awaited, and keeps the process alive for waiters. */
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
    const { expectsHeartbeats } = this, links = [...this.#links];
    return { nowMs: this.now(), current: this.#current, endpoints: this.#inTurn(0), links, expectsHeartbeats };
  }

  #settle({ kind, link }: Action<Connection>, waiter: Waiter): void {
    if (kind === "send") {
      this.#current = link;
      // A write must neither pass the earlier ones nor wait for them.
      for (const each of waiter.need === "connection" ? [waiter] : this.#waiters) each.settle();
      return;
    }
    const failures = this.#inTurn(0).map((each) => [each, each.lastProbe.error!] as const);
    if (performance.now() < waiter.untilMs && !failures.every(([, error]) => isHopeless(error))) return;
    const cause = new AggregateError(failures.map(([, error]) => error));
    waiter.settle(new EtcdError("UNAVAILABLE", failuresText(failures), { cause, isUnsent: true }));
  }

  #execute({ kind, link, calls = [] }: Action<Connection>, subject: Connection): void {
    const nowMs = this.now(), suspicion = subject.suspicion!;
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

  /** Retires `old`, and returns its successor. Undefined: it was retired before, or its transport cannot make another. */
  replace(old: Connection, successor?: Connection): Connection | undefined {
    if (old.role !== "endpoint" || !(successor ??= old.another())) return undefined;
    this.#links.add(this.#endpoints[this.#endpoints.indexOf(old)] = successor);
    if (this.#current === old) this.#current = successor;
    old.role = "retired";
    successor.role = "endpoint";
    return successor;
  }

  /** Ends everything that is under way. */
  close(): void {
    this.#closing.abort(new EtcdError("CANCELED", "the client was closed"));
    clearTimeout(this.#timer);
    for (const link of this.#links) link.close();
  }
}
