/**
 * One connection and its health; with `fetch`, one pool of them. Every call of a client passes through here, so what one call
 * finds out serves all others.
 */

import { utf8 } from "../../base/bytes.ts";
import { EtcdError, type StatusName } from "../error.ts";
import { ETCDSERVERPB_CLUSTER_MEMBER_LIST, GRPC_HEALTH_V1_HEALTH_CHECK } from "../messages/gen/paths/mod.ts";
import {
  type CallListener,
  callUnary,
  type Headers,
  REQUIRES_LEADER,
  type Transport,
  type TransportCall,
} from "../transport.ts";

/** Milliseconds without a response after which a connection is suspected, and the patience of a first repeatable attempt. */
export const SUSPICION_MS = 400;
/** The patience of a call that cannot be made elsewhere. A member that has only paused may still complete it. */
const PATIENCE_MS = 15_000;
/** Bytes per millisecond of a slow link. A member is not silent while the request may still be on its way. */
const UPLOAD_RATE_MIN = 16;
/** The least patience of a call while probes succeed, which may have reached another member than the call. */
const STRAY_MS = 2000;
/** The methods that respond within seconds. Others, such as a defragmentation, may take any time. */
const PROMPT = /\.(KV|Lease|Auth|Watch)\/(?!Compact)/;
/** Milliseconds after its last response for which a connection gets writes without a probe. */
const TRUST_MS = 5000;
const PROBE_MS_MAX = 5000;
/** A health check of the service "linearizable". It needs no login, and is exempt from rate limits and the audit log. */
const PROBE = utf8("\n\x0clinearizable");
/** For etcd, which knows no such service: a linearizable member list. It completes the read before it checks the login. */
const ETCD_PROBE = Uint8Array.of(8, 1);
const ACCESS_REFUSALS: readonly StatusName[] = ["INVALID_ARGUMENT", "UNAUTHENTICATED", "PERMISSION_DENIED"];

/** The cause of the error with which a call leaves a silent member. */
export const ABANDONED: Error = new Error("another member serves");

export interface Supervisor {
  /** Milliseconds after which a stream that has responded before is suspected: an idle watch is silent too. */
  readonly idleMs: number;
  /** The connections that may hold a socket. */
  readonly connections: Set<Connection>;
  check(suspect: Connection): Promise<void>;
}

interface OpenCall {
  readonly listener: CallListener;
  readonly call: TransportCall;
  readonly path: string;
  /** When it was opened, or got its last byte. */
  heardMs: number;
  /** The same without heartbeats, which a member with a stalled disk still sends. */
  sinceMs: number;
  uploadMs: number;
  hasResponded: boolean;
}

export class Connection implements Transport {
  readonly endpoint: string;
  readonly isBidirectional: boolean;
  readonly tellsUnsent: boolean;
  readonly mayRepeat: boolean;
  readonly trustMs: number | undefined;
  readonly transport: Transport;
  /** Undefined: there can be no other connection, so nothing would follow from a suspicion. */
  readonly #supervisor: Supervisor | undefined;
  readonly #calls = new Set<OpenCall>();
  /** Times are by `performance.now()`. */
  #heardMs = -Infinity;
  /** Since when a response is due, even if its caller has given up: short deadlines must not hide a silent member. */
  #owedMs = Infinity;
  #checkedMs = -Infinity;
  #probe: { readonly sinceMs: number; readonly isServing: Promise<boolean> } | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #usedMs = -Infinity;
  /** The last probe that has succeeded. */
  #served = { atMs: -Infinity, latencyMs: 0 };
  #checking: Promise<void> | undefined;
  #hasFailed = false;
  #isRetired = false;
  #isClosed = false;

  constructor(transport: Transport, supervisor: Supervisor | undefined) {
    this.transport = transport;
    this.#supervisor = supervisor;
    supervisor?.connections.add(this);
    this.endpoint = transport.endpoint;
    this.isBidirectional = transport.isBidirectional;
    this.tellsUnsent = transport.tellsUnsent;
    this.mayRepeat = transport.mayRepeat;
    this.trustMs = transport.trustMs;
  }

  get isConnected(): boolean | undefined {
    return this.transport.isConnected;
  }

  get connectionCount(): number | undefined {
    return this.transport.connectionCount;
  }

  get isInPage(): boolean | undefined {
    return this.transport.isInPage;
  }

  get readCount(): number | undefined {
    return this.transport.readCount;
  }

  /** It has responded lately, and has not failed or been suspected since. */
  get isTrusted(): boolean {
    return performance.now() - this.#heardMs < (this.trustMs ?? TRUST_MS);
  }

  get isUnused(): boolean {
    return this.#usedMs === -Infinity;
  }

  /** A call waits here, or one has lately, and the next would come here too. */
  get isNeeded(): boolean {
    return this.#calls.size > 0 || (!this.#isRetired && performance.now() - this.#usedMs < PROBE_MS_MAX);
  }

  /** That of a recent probe, or 0. */
  get latencyMs(): number {
    return performance.now() - this.#served.atMs < TRUST_MS ? this.#served.latencyMs : 0;
  }

  /** Lower is better. One that owes the response to a probe may be only far away, so it comes before one that has failed. */
  get rank(): number {
    const isLate = this.#probe !== undefined && performance.now() - this.#probe.sinceMs > SUSPICION_MS / 2;
    return 2 * Number(this.#hasFailed) + Number(isLate && !this.isTrusted);
  }

  noteFailure(): void {
    this.#heardMs = -Infinity;
    this.#hasFailed = true;
  }

  #hear(): number {
    this.#owedMs = Infinity;
    return this.#heardMs = performance.now();
  }

  /** A new connection to the same endpoint, if the transport can make one. It connects with its first call. */
  another(): Connection | undefined {
    const transport = this.transport.another?.();
    return transport && new Connection(transport, this.#supervisor);
  }

  open(path: string, headers: Headers, listener: CallListener): TransportCall {
    if (this.#supervisor === undefined) return this.transport.open(path, headers, listener);
    const call = this.transport.open(path, headers, {
      isRepeatable: listener.isRepeatable,
      admit: listener.admit?.bind(listener),
      onProgress: () => {
        open.heardMs = open.sinceMs = this.#hear();
        listener.onProgress?.();
      },
      onMessage: (message) => {
        open.heardMs = performance.now();
        open.hasResponded = true;
        open.uploadMs = 0;
        listener.onMessage(message);
        if (!listener.isIdle) open.sinceMs = this.#hear();
      },
      onEnd: (error) => {
        this.#calls.delete(open);
        if (error?.status !== "UNAVAILABLE") this.#hear();
        // A lost connection is replaced anyway. A member that gives a reason keeps it open, and still owes a response.
        else this.#owedMs = error.reason === error.status ? Infinity : Math.min(this.#owedMs, performance.now());
        listener.onEnd(error);
      },
    });
    const nowMs = this.#usedMs = performance.now();
    const open: OpenCall = { listener, call, path, heardMs: nowMs, sinceMs: nowMs, uploadMs: 0, hasResponded: false };
    this.#calls.add(open);
    if (this.#isRetired) this.#supervisor.connections.add(this);
    this.#owedMs = Math.min(this.#owedMs, nowMs);
    this.#watchOver();
    return {
      send(message) {
        open.uploadMs += message.length / UPLOAD_RATE_MIN;
        call.send(message);
      },
      end: () => call.end(),
      pause: () => call.pause(),
      resume: () => call.resume(),
      cancel: () => {
        this.#calls.delete(open);
        call.cancel();
      },
    };
  }

  /** One timer for all calls, which keeps no process alive. */
  #watchOver(): void {
    if (this.#timer !== undefined || this.#isClosed) return;
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      if (this.#isRetired && this.#calls.size === 0) return this.#disconnect();
      if (this.#checking === undefined && this.#isOverdue()) void this.check();
      if (this.#calls.size > 0 || this.#owedMs < Infinity) this.#watchOver();
    }, SUSPICION_MS / 2);
    (this.#timer as { unref?(): void }).unref?.();
  }

  /** Has the supervisor compare it with others, unless that is under way. */
  check(): Promise<void> | undefined {
    this.#heardMs = -Infinity;
    this.#usedMs = performance.now();
    return this.#checking ??= this.#supervisor?.check(this).finally(() => {
      this.#checkedMs = performance.now();
      this.#owedMs = Infinity;
      this.#checking = undefined;
    });
  }

  /** A member without a leader, or with a stalled disk, may respond to only some calls, so each waiting call counts by itself. */
  #isOverdue(): boolean {
    const nowMs = performance.now();
    if (nowMs - this.#owedMs >= SUSPICION_MS) return true;
    for (const { sinceMs, heardMs, hasResponded, listener } of this.#calls) {
      const isDue = !hasResponded || nowMs - heardMs >= (listener.silenceMsMax ?? Infinity);
      if (nowMs - Math.max(sinceMs, this.#checkedMs) >= (isDue ? SUSPICION_MS : this.#supervisor!.idleMs)) return true;
    }
    return false;
  }

  /**
   * Whether the member can serve a linearizable read: one whose disk has stalled still responds to a plain health check. False
   * if it refuses, as without a leader. Rejects with an EtcdError if it does not respond.
   */
  probe(): Promise<boolean> {
    this.#probe ??= { sinceMs: performance.now(), isServing: this.#measure() };
    return this.#probe.isServing;
  }

  async #measure(): Promise<boolean> {
    const askedMs = performance.now();
    let isServing = false;
    try {
      return isServing = await this.#ask();
    } finally {
      this.#probe = undefined;
      this.#hasFailed = !isServing;
      if (isServing) this.#served = { atMs: this.#hear(), latencyMs: performance.now() - askedMs };
    }
  }

  async #ask(): Promise<boolean> {
    const transport = this.transport, isNew = transport.isConnected === false;
    if (this.#isOver) throw this.#silence(ABANDONED);
    if (isNew) await transport.connect?.();
    const expiry = new AbortController(), deadline = expiry.signal;
    const timer = setTimeout(() => expiry.abort(), PROBE_MS_MAX);
    const ask = (path: string, request: Uint8Array) => {
      if (this.#isOver) expiry.abort();
      return callUnary(transport, path, request, REQUIRES_LEADER, deadline, SUSPICION_MS);
    };
    try {
      await ask(GRPC_HEALTH_V1_HEALTH_CHECK, PROBE).catch((error: EtcdError) =>
        error.status === "NOT_FOUND" ? ask(ETCDSERVERPB_CLUSTER_MEMBER_LIST, ETCD_PROBE) : Promise.reject(error)
      );
    } catch (error) {
      const { code, status, reason } = error as EtcdError;
      if (code !== status && !ACCESS_REFUSALS.includes(status)) return false;
      if (status === "UNAVAILABLE" && reason !== status) return false;
      // Any other refusal is a response: a proxy may not pass the probe on.
      if (deadline.aborted || status === "UNAVAILABLE") {
        // The handshake was a response too.
        if (isNew && transport.isConnected) return false;
        throw deadline.aborted ? this.#silence(deadline.reason) : error;
      }
    } finally {
      clearTimeout(timer);
    }
    return true;
  }

  /** Another connection serves: ends the calls that have waited here for longer than their patience, or were never sent. */
  abandon(): void {
    this.#endCalls(({ call, sinceMs, listener }) =>
      call.isUnsent?.() ? -Infinity : sinceMs + (listener.patienceMs ?? PATIENCE_MS)
    );
  }

  /** A probe has succeeded: ends the calls that seem to have reached another, silent member. Returns whether there were any. */
  abandonStrays(): boolean {
    return this.transport.isSpread === true && this.#endCalls(({ path, heardMs, hasResponded, listener }) => {
      const { patienceMs = PATIENCE_MS, silenceMsMax = Infinity } = listener;
      if (!PROMPT.test(path)) return Infinity;
      return heardMs + 3 * this.latencyMs + (hasResponded ? silenceMsMax : Math.max(STRAY_MS, patienceMs));
    });
  }

  #endCalls(deadlineMsOf: (open: OpenCall) => number): boolean {
    const late = [...this.#calls].filter((open) => performance.now() >= deadlineMsOf(open) + open.uploadMs);
    for (const open of late) {
      if (!this.#calls.delete(open)) continue;
      const error = this.#silence(ABANDONED, open.call.isUnsent?.());
      open.call.cancel();
      open.listener.onEnd(error);
    }
    return late.length > 0;
  }

  #silence(cause: Error, isUnsent?: boolean): EtcdError {
    const text = `request to ${this.endpoint} failed: the member does not respond`;
    return new EtcdError("UNAVAILABLE", text, { cause, isUnsent });
  }

  /** Closes it after its last call: a write that is in flight may still succeed. */
  retire(): void {
    this.#isRetired = true;
    if (this.#calls.size === 0) this.#disconnect();
  }

  get #isOver(): boolean {
    return this.#isClosed || (this.#isRetired && this.#calls.size === 0);
  }

  #disconnect(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#supervisor?.connections.delete(this);
    this.transport.close();
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#disconnect();
  }
}

/** For the gRPC proxy: whether a member can serve a linearizable read. Rejects with an EtcdError if it does not respond. */
export function probe(transport: Transport): Promise<boolean> {
  return new Connection(transport, undefined).probe();
}
