/** Records the facts of one connection; with `fetch`, of one pool. What one call finds out thus serves all others. */

import type { CallListener, Headers, Transport, TransportCall } from "../transport.ts";
import { IDLE_MS, type Link, type OpenCall, type Probe, RECENT_MS, type Suspicion, SUSPICION_MS } from "./facts.ts";
import { openHedged } from "./hedged_call.ts";
import { PROMPT, slowestLatencyMs, usualLatencyMs } from "./patience.ts";
import { ask, silenceOf } from "./probe.ts";

/** Bytes per millisecond of a slow link. A member is not silent while requests may be on their way, which `fetch` hides. */
const UPLOAD_RATE_MIN = 16;
const UNPROBED: Probe = { outcome: "serving", endedMs: -Infinity, latencyMs: 0, usualMs: 0 };

/** The cause of the error with which a call leaves a silent member. */
export const ABANDONED: Error = new Error("another member serves");

export interface Supervisor {
  /** If not, there can be no other connection, so nothing would follow from a suspicion. */
  readonly hasChoice: boolean;
  now(): number;
  supervise(connection: Connection): void;
  /** For a pool that may hold further connections to a silent member. */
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
  /** Grows with the progress of calls that are ahead of a probe. */
  aheadCount = 0;
  /** By `performance.now()`, since a connection also ages while the process is suspended. */
  #trustedUntilMs = -Infinity;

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
    const supervisor = this.#supervisor, begin = (each: CallListener) => this.transport.open(path, headers, each);
    if (!supervisor.hasChoice) return begin(listener);
    const sinceMs = this.usedMs = supervisor.now();
    // The handshake will be a response.
    if (this.isConnected === false) this.#trustFor(RECENT_MS);
    let isOvertaken = false;
    const noteProgress = () => {
      const endedMs = open.sinceMs = supervisor.now(), latencyMs = endedMs - sinceMs;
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
        if (error?.status !== "UNAVAILABLE") this.#hear();
        // A lost connection is replaced anyway. A member that gives a reason keeps it open, and still owes a response.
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
    // A watch stream reopens its call on the connection that it has.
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

  /** It counts as failed until it serves a probe. */
  noteFailure(outcome: Probe["outcome"]): void {
    this.#trustedUntilMs = -Infinity;
    if (this.lastProbe.outcome !== outcome) this.lastProbe = { ...UNPROBED, outcome };
  }

  suspect(): void {
    const sinceMs = this.usedMs = this.#supervisor.now(), usualMs = usualLatencyMs(this, sinceMs);
    this.suspicion ??= { sinceMs, usualMs, wasQuiet: !this.isTrusted, trialCount: 0, trialMs: sinceMs };
    this.#trustedUntilMs = -Infinity;
    this.#supervisor.supervise(this);
  }

  endSuspicion(): void {
    this.suspicion = undefined;
    this.owedMs = Infinity;
    this.checkedMs = this.#supervisor.now();
  }

  /** Does nothing if a probe is under way. */
  async probe(onResult: () => void): Promise<void> {
    if (this.askedMs < Infinity) return;
    this.askedMs = this.#supervisor.now();
    const result = await ask(this.transport, this), endedMs = this.#supervisor.now();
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
  }
}
