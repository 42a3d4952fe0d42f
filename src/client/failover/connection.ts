/** Tracks the health of one connection, or of one pool with `fetch`, so that all calls share what each one observes. */

import type { CallListener, Headers, Transport, TransportCall } from "../transport.ts";
import { IDLE_MS, type Link, type OpenCall, type Probe, RECENT_MS, type Suspicion, SUSPICION_MS } from "./facts.ts";
import { openHedged } from "./hedged_call.ts";
import { PROMPT, slowestLatencyMs, usualLatencyMs } from "./patience.ts";
import { ask, silenceOf } from "./probe.ts";

/**
 * The assumed upload rate of a slow link, in bytes per millisecond. `fetch` reports no upload progress, so a member
 * does not count as silent while a request could still be uploading at this rate.
 */
const UPLOAD_RATE_MIN = 16;
const UNPROBED: Probe = { outcome: "serving", endedMs: -Infinity, latencyMs: 0, usualMs: 0 };

/** The `cause` of the error with which failover ends a call at a silent member. */
export const ABANDONED: Error = new Error("another member serves");

export interface Supervisor {
  /** Whether there is any other connection to fail over to. If not, calls are not supervised. */
  readonly hasChoice: boolean;
  now(): number;
  supervise(connection: Connection): void;
  /** Replaces a connection pool, because it may hold more connections to a silent member. */
  replace(pool: Connection): void;
}

export class Connection implements Transport, Link {
  readonly endpoint: string;
  readonly isBidirectional: boolean;
  readonly tellsUnsent: boolean;
  readonly mayRepeat: boolean;
  readonly transport: Transport;
  readonly calls = new Set<OpenCall>();
  readonly #supervisor: Supervisor;
  role: Link["role"] = "endpoint";
  suspicion: Suspicion | undefined;
  lastProbe: Probe = UNPROBED;
  slowest: Link["slowest"] = UNPROBED;
  askedMs = Infinity;
  owedMs = Infinity;
  usedMs = -Infinity;
  checkedMs = -Infinity;
  /**
   * Grows whenever a slow call that was sent before the pending probe makes progress. While it grows, the probe may be
   * late only because it is queued behind such calls.
   */
  aheadCount = 0;
  /**
   * Until this time, the connection is trusted to work. It uses `performance.now()`, not the failover clock, because
   * trust must also expire while the process is paused.
   */
  #trustedUntilMs = -Infinity;
  /** Carries hedged copies, since the pool of `transport` may hold more connections to a silent member. */
  #spare: Transport | undefined;

  constructor(transport: Transport, supervisor: Supervisor) {
    this.transport = transport;
    this.#supervisor = supervisor;
    this.endpoint = transport.endpoint;
    this.isBidirectional = transport.isBidirectional;
    this.tellsUnsent = transport.tellsUnsent;
    this.mayRepeat = transport.mayRepeat;
  }

  get isConnected(): boolean | undefined {
    return this.transport.isConnected;
  }

  get connectionCount(): number | undefined {
    return this.transport.connectionCount;
  }

  get readCount(): number {
    return this.aheadCount + (this.transport.readCount ?? 0);
  }

  get isTrusted(): boolean {
    return performance.now() < this.#trustedUntilMs;
  }

  /** A new connection to the same endpoint, if the transport can make one. It connects with its first call. */
  another(): Connection | undefined {
    const transport = this.transport.another?.();
    return transport && new Connection(transport, this.#supervisor);
  }

  open(path: string, headers: Headers, listener: CallListener): TransportCall {
    const supervisor = this.#supervisor;
    const begin = (each: CallListener, isCopy = false) =>
      (isCopy && (this.#spare ??= this.transport.another?.()) || this.transport).open(path, headers, each);
    if (!supervisor.hasChoice) return begin(listener);
    const sinceMs = this.usedMs = supervisor.now();
    // A new connection starts out trusted, because its handshake will show whether the member responds.
    if (this.isConnected === false) this.#trustFor(RECENT_MS);
    let isOvertaken = false;
    const noteProgress = () => {
      const endedMs = open.sinceMs = supervisor.now();
      const latencyMs = endedMs - sinceMs;
      this.#hear();
      if (open.hasResponded || isOvertaken || latencyMs < SUSPICION_MS || !PROMPT.test(path)) return;
      if (sinceMs < this.askedMs) this.aheadCount++;
      if (latencyMs >= slowestLatencyMs(this, endedMs)) this.slowest = { endedMs, latencyMs };
    };
    const supervised: CallListener = {
      isRepeatable: listener.isRepeatable,
      admit: listener.admit?.bind(listener),
      onProgress() {
        noteProgress();
        listener.onProgress?.();
      },
      onMessage(message) {
        noteProgress();
        open.hasResponded = true;
        open.uploadMs = 0;
        listener.onMessage(message);
      },
      onEnd: (error) => {
        this.calls.delete(open);
        // The connection must not count as unused before the call is retried, or failover would begin all over.
        if (this.suspicion) this.usedMs = supervisor.now();
        if (error?.status !== "UNAVAILABLE") this.#hear();
        // UNAVAILABLE without an error reason means that the connection is lost. It is replaced anyway, so stop
        // expecting a response on it. With a reason, the error comes from a member over an open connection. Keep
        // expecting a successful response then, so that failover checks the connection if none arrives.
        else this.owedMs = error.reason === error.status ? Infinity : Math.min(this.owedMs, supervisor.now());
        listener.onEnd(error);
      },
    };
    const call = this.transport.isSpread && listener.isRepeatable
      ? openHedged(begin, supervised, () => (isOvertaken = true, supervisor.replace(this)))
      : begin(supervised);
    const open: OpenCall = { listener, call, path, sinceMs, hedgedMs: sinceMs, uploadMs: 0, hasResponded: false };
    this.calls.add(open);
    this.owedMs = Math.min(this.owedMs, sinceMs);
    // A watch stream may reopen its call on a closed connection. The role "retired" makes the connection close again
    // once that call has ended.
    if (this.role === "closed") this.role = "retired";
    supervisor.supervise(this);
    return {
      ...call,
      send(message) {
        open.uploadMs += message.length / UPLOAD_RATE_MIN;
        call.send(message);
      },
      cancel: () => {
        this.calls.delete(open);
        call.cancel();
      },
    };
  }

  #hear(): void {
    this.owedMs = Infinity;
    this.#trustFor(this.transport.trustMs ?? RECENT_MS);
  }

  #trustFor(ms: number): void {
    this.#trustedUntilMs = Math.max(this.#trustedUntilMs, performance.now() + ms);
  }

  listen(): void {
    this.transport.listen!(() => this.#trustFor(IDLE_MS));
  }

  /** Marks the connection as failed until a probe on it succeeds. */
  noteFailure(outcome: Probe["outcome"]): void {
    this.#trustedUntilMs = -Infinity;
    if (this.lastProbe.outcome !== outcome) this.lastProbe = { ...UNPROBED, outcome };
  }

  suspect(): void {
    const sinceMs = this.usedMs = this.#supervisor.now();
    const usualMs = usualLatencyMs(this, sinceMs);
    this.suspicion ??= { sinceMs, usualMs, wasQuiet: !this.isTrusted, trialCount: 0, trialMs: sinceMs };
    this.#trustedUntilMs = -Infinity;
    this.#supervisor.supervise(this);
  }

  endSuspicion(): void {
    this.suspicion = undefined;
    this.owedMs = Infinity;
    this.checkedMs = this.#supervisor.now();
  }

  /**
   * Sends a health check on this connection, stores the result in `lastProbe`, and calls `onResult`. Does nothing if a
   * probe is already under way.
   */
  async probe(onResult: () => void): Promise<void> {
    if (this.askedMs < Infinity) return;
    this.askedMs = this.#supervisor.now();
    const result = await ask(this.transport, this);
    const endedMs = this.#supervisor.now();
    const latencyMs = result.error ? 0 : endedMs - this.askedMs;
    this.lastProbe = { ...result, endedMs, latencyMs, usualMs: Math.min(latencyMs, this.lastProbe.latencyMs) };
    this.askedMs = Infinity;
    if (!result.error) this.#hear();
    onResult();
  }

  abandon(open: OpenCall): void {
    if (!this.calls.delete(open)) return;
    const error = silenceOf(this, ABANDONED, open.call.isUnsent?.());
    open.call.cancel();
    open.listener.onEnd(error);
  }

  close(): void {
    this.role = "closed";
    this.endSuspicion();
    this.transport.close();
    this.#spare?.close();
  }
}
