/**
 * The endpoints of a cluster, with one connection each. Calls go to one connection until it fails, or does not serve while another
 * one does. That may be a new one to the same endpoint, since a load balancer has several members behind it.
 */

import { CLIENT_ATTEMPTS_MAX, CLIENT_CONNECT_MS, CLIENT_RETRY_MS } from "../../base/limits.ts";
import { compare, GRACE_MS } from "./comparison.ts";
import { ABANDONED, Connection, SUSPICION_MS } from "./connection.ts";
import { abortError, EtcdError, isFromLearner, isWrongProtocol } from "../error.ts";
import { failuresText, firstServing, isHopeless } from "./reach.ts";
import type { Headers, Transport } from "../transport.ts";
import { pause, unlessAborted } from "../waiting.ts";

/** After this long, a repeatable call takes an endpoint that has only completed its handshake. */
const SEARCH_PATIENCE_MS = 1500;

/** Calls share a search or a login, but each has its own time. So that gives up after this long, and they begin another. */
const SHARED_WAIT_MS = 1000;

/** Milliseconds between the probes for idle streams. */
const IDLE_MS = 2500, PAGE_IDLE_MS = 5000;

/** Until a load balancer notices, it may pass several attempts to the same silent member. So the first ones wait only briefly. */
const HASTY_ATTEMPTS = 4, HASTY_PATIENCE_MS_MAX = 3000;

/** The pause between attempts grows to this many times Go's. A call makes fewer of them, and gives up after about the same time. */
const PAUSE_STEPS_MAX = 4, REFUSALS_MAX = CLIENT_ATTEMPTS_MAX / PAUSE_STEPS_MAX;

export interface Attempts<Result> {
  /** Logs in where that is due. It comes before the choice of an endpoint, since it may find that one has failed. */
  headers?(timeoutMs: number): Promise<Headers>;
  /** `patienceMs` doubles with each endpoint that was left for its silence, so a call that is only slow is completed. */
  call(transport: Transport, headers: Headers, patienceMs: number): Promise<Result>;
  /** Decides after an error of a call that a server may have seen: the endpoint at which it is repeated, if any. */
  repeatsAt(error: EtcdError): "same" | "next" | undefined;
  /** If not, the call goes only to an endpoint that has responded lately. */
  readonly isRepeatable: boolean;
  readonly signal?: AbortSignal;
  /** Servers that cannot be reached are tried until `signal` is aborted, instead of for `connectTimeoutMs`. */
  readonly waitsForReady?: boolean;
  /** By `performance.now()`: from when `connectTimeoutMs` counts. Default: now. */
  readonly sinceMs?: number;
}

export class Endpoints {
  readonly #endpoints: Connection[];
  /** Also those that are on trial, and retired ones that complete their calls. */
  readonly #connections = new Set<Connection>();
  /** Milliseconds for which servers that cannot be reached are tried again. */
  readonly connectTimeoutMs: number;
  /** The endpoint that the next call asks. */
  #current: Connection;
  /** The search for an endpoint that serves, which concurrent calls share. */
  #reaching: Promise<void> | undefined;
  readonly #closing = new AbortController();

  /** At least one transport. */
  constructor(transports: readonly Transport[], connectTimeoutMs: number = CLIENT_CONNECT_MS) {
    const [{ isInPage, another }] = transports, hasOthers = transports.length > 1;
    // A page cannot leave a silent connection for another to the same URL, so thousands of idle pages would probe in vain.
    const idleMs = !isInPage ? IDLE_MS : hasOthers ? PAGE_IDLE_MS : Infinity;
    const supervisor = {
      idleMs,
      hasOthers,
      connections: this.#connections,
      check: this.#check.bind(this),
      replace: this.#replace.bind(this),
    };
    this.#endpoints = transports.map((each) => new Connection(each, hasOthers || another ? supervisor : undefined));
    this.#current = this.#endpoints[0];
    this.connectTimeoutMs = connectTimeoutMs;
  }

  get transport(): Transport {
    return this.#current;
  }

  /** One for each endpoint, the most promising first. */
  get transports(): Transport[] {
    return this.#inTurn(this.#current).map(({ transport }) => transport);
  }

  /** Aborted when the client is closed. */
  get closed(): AbortSignal {
    return this.#closing.signal;
  }

  /** Whether no server has been reached since `sinceMs` for longer than the client waits, or there is no point in waiting. */
  isGivenUp(error: EtcdError, sinceMs: number): boolean {
    const isUnreached = error.code === "UNAVAILABLE" || isFromLearner(error) || isWrongProtocol(error);
    if (!isUnreached || error.cause === ABANDONED) return false;
    const isPointless = this.#endpoints.length === 1 && (isHopeless(error) || isFromLearner(error));
    return isPointless || performance.now() - sinceMs >= this.connectTimeoutMs;
  }

  /** All endpoints in turn, beginning `offset` places after `from`. Those that are silent or have failed come last. */
  #inTurn(from: Connection, offset = 0): Connection[] {
    const all = this.#endpoints, start = all.indexOf(from) + offset;
    return [...all.slice(start), ...all.slice(0, start)].sort((a, b) => a.rank - b.rank);
  }

  /**
   * Where there is a choice, moves to the first endpoint that serves, unless the present one is good enough for the call.
   * Undefined: there is nothing to wait for. Rejects with an EtcdError.
   */
  reach(
    signal: AbortSignal | undefined,
    isRepeatable = true,
    timeoutMs: number = Math.min(SHARED_WAIT_MS, this.connectTimeoutMs),
  ): Promise<void> | undefined {
    const current = this.#current, isSole = this.#endpoints.length === 1;
    if (current.isConnected !== false && (isRepeatable || current.isTrusted)) return undefined;
    if (isSole && (isRepeatable || current.trustMs === undefined)) {
      // No connection would be better than a new one. A page would pay for a probe with a round trip over the internet.
      const isNew = current.isUnused || current.isConnected === false;
      return isNew || current.isInPage ? undefined : this.#confirm(current, signal);
    }
    if (isSole) void current.check();
    this.#reaching ??= firstServing(this.#inTurn(current), timeoutMs, this.closed).then(
      (first) => this.#use(first),
      (error) => Promise.reject(this.closed.aborted ? abortError(this.closed) : error),
    ).finally(() => this.#reaching = undefined);
    const reaching = unlessAborted(this.#reaching, signal);
    return isRepeatable ? this.#orConnected(reaching) : reaching;
  }

  /** Holds a write back until a quiet connection has served or been replaced, since it cannot move once it is sent. */
  async #confirm(quiet: Connection, signal: AbortSignal | undefined): Promise<void> {
    const over = new AbortController(), checked = quiet.check();
    // A member that refuses the probe would let the write time out. If none can be reached, the write fails by itself.
    const outcomes = [checked, quiet.probe().then(() => checked, () => {}), pause(2 * GRACE_MS, signal, over.signal)];
    await Promise.race(outcomes).finally(() => over.abort());
  }

  /** While a leader cannot commit, no probe returns. A call such as Status needs no quorum, and can be repeated elsewhere. */
  async #orConnected(reaching: Promise<void>): Promise<void> {
    const over = new AbortController();
    const settle = (): Promise<void> | void => {
      const connected = this.#inTurn(this.#current).find(({ isConnected }) => isConnected);
      if (connected === undefined) return reaching;
      this.#current = connected;
    };
    await Promise.race([reaching, pause(SEARCH_PATIENCE_MS, over.signal).then(settle)]).finally(() => over.abort());
  }

  async #check(suspect: Connection): Promise<void> {
    const all = this.#inTurn(this.#current), others = all.filter((other) => other !== suspect);
    const winner = await compare(suspect, others, (count) => all[count % all.length].another(), this.closed);
    if (winner === undefined || this.closed.aborted) return;
    if (winner === suspect) return suspect.repeatStrays();
    if (!all.includes(winner)) {
      this.#replace(this.#endpoints.find(({ endpoint }) => endpoint === winner.endpoint)!, winner);
    }
    if (this.#current === suspect) this.#use(winner);
    suspect.abandon();
    this.#replace(suspect)?.noteFailure();
  }

  /** It may have been retired while it was probed. */
  #use(connection: Connection): void {
    if (this.#endpoints.includes(connection)) this.#current = connection;
  }

  /** Retires `old`, and returns its successor. Undefined: it was retired before, or its transport cannot make another. */
  #replace(old: Connection, successor?: Connection): Connection | undefined {
    const index = this.#endpoints.indexOf(old);
    if (index < 0 || (successor ??= old.another()) === undefined) return undefined;
    this.#endpoints[index] = successor;
    if (this.#current === old) this.#current = successor;
    old.retire();
    return successor;
  }

  /** Leaves `from` for the next endpoint, unless another call has done so already. */
  moveOn(from: Transport): void {
    if (this.#current !== from) return;
    this.#current.noteFailure();
    this.#current = this.#inTurn(this.#current, 1)[0];
  }

  /** Makes a call until it succeeds. One that no server has seen is always made again. Rejects with the last EtcdError. */
  async attempt<Result>(attempts: Attempts<Result>): Promise<Result> {
    const { signal, waitsForReady = false, sinceMs = performance.now() } = attempts;
    const { length } = this.#endpoints, { closed } = this;
    const leftMs = () => waitsForReady ? Infinity : sinceMs + this.connectTimeoutMs - performance.now();
    const failures = new Map<Transport, string>(), hopeless = new Set<Transport>();
    for (let count = 1, unreached = 0, abandoned = 0, patienceMs = SUSPICION_MS;; count++) {
      closed.throwIfAborted();
      let headers: Headers;
      try {
        const sharedMs = Math.min(SHARED_WAIT_MS, leftMs());
        headers = await attempts.headers?.(sharedMs) ?? [];
        const reaching = this.reach(signal, attempts.isRepeatable, sharedMs);
        if (reaching !== undefined) await reaching;
      } catch (error) {
        closed.throwIfAborted();
        if ((error as EtcdError).code !== "UNAVAILABLE" || leftMs() <= 0 || isHopeless(error as EtcdError)) throw error;
        unreached++;
        await pause(CLIENT_RETRY_MS, signal, closed);
        continue;
      }
      closed.throwIfAborted();
      const { transport } = this, sentMs = performance.now();
      try {
        return await attempts.call(transport, headers, patienceMs);
      } catch (error) {
        closed.throwIfAborted();
        if (!(error instanceof EtcdError) || signal?.aborted) throw error;
        const target = error.isUnsent || (isFromLearner(error) && length > 1) ? "next" : attempts.repeatsAt(error);
        // Also where this call ends here: the next one had better ask another.
        if (target === "next" || error.status === "UNAVAILABLE") this.moveOn(transport);
        if (target === undefined) throw error;
        if (isHopeless(error)) hopeless.add(transport);
        if (error.cause === ABANDONED) {
          const limitMs = ++abandoned < HASTY_ATTEMPTS ? HASTY_PATIENCE_MS_MAX : Infinity;
          patienceMs = Math.min(limitMs, 2 * (performance.now() - sentMs));
        }
        // An outage is limited by time, and the responses of servers by their number. Neither uses up the other's limit.
        if (error.cause !== ABANDONED && (error.code === "UNAVAILABLE" || error.isUnsent)) {
          failures.set(transport, error.message);
          if ((++unreached >= length && leftMs() <= 0) || hopeless.size >= length) throw summaryOf(error, failures);
        } else if (count - unreached >= REFUSALS_MAX) throw error;
      }
      // As in Go's client: without a pause until a quorum was asked.
      if (count % (Math.floor(length / 2) + 1) !== 0) continue;
      await pause(Math.min(count / length, PAUSE_STEPS_MAX) * CLIENT_RETRY_MS, signal, closed);
    }
  }

  /** Ends everything that is under way. */
  close(): void {
    this.#closing.abort(new EtcdError("CANCELED", "the client was closed"));
    for (const connection of [...this.#endpoints, ...this.#connections]) connection.close();
  }
}

/** The last error, with the failure of every endpoint that was tried. */
function summaryOf(last: EtcdError, failures: ReadonlyMap<Transport, string>): EtcdError {
  if (last.code !== "UNAVAILABLE" || new Set(failures.values()).size <= 1) return last;
  return new EtcdError(last.status, failuresText([...failures]), { cause: last.cause, isUnsent: last.isUnsent });
}
