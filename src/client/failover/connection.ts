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
import { type HedgedCall, openHedged } from "./hedged_call.ts";

/** Milliseconds without a response after which a connection is suspected, and the patience of a first repeatable attempt. */
export const SUSPICION_MS = 400;
/** The patience of a call that cannot be made elsewhere. A member that has only paused may still complete it. */
const PATIENCE_MS = 15_000;
/** Bytes per millisecond of a slow link. A member is not silent while requests may be on their way, which `fetch` hides. */
const UPLOAD_RATE_MIN = 16;
/** The least patience of a call while probes succeed, which may have reached another member than the call. */
const STRAY_MS = 2000;
/** The methods that respond within seconds. Others, such as a defragmentation, may take any time. */
const PROMPT = /\.(KV|Lease|Auth|Watch)\/(?!Compact)/;
/** Milliseconds for which a connection that has been slow is expected to stay so. */
const SLOWNESS_MS = 10_000;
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

const now = (): number => performance.now();

export interface Supervisor {
  /** Milliseconds after which a stream that has responded before is suspected: an idle watch is silent too. */
  readonly idleMs: number;
  /** With several URLs, each is most likely one member, where a call that waits while probes succeed is only slow. */
  readonly hasOthers: boolean;
  /** The connections that may hold a socket. */
  readonly connections: Set<Connection>;
  check(suspect: Connection): Promise<void>;
  /** For a pool that may hold further connections to a silent member. */
  replace(pool: Connection): void;
}

interface OpenCall {
  readonly listener: CallListener;
  readonly call: HedgedCall;
  readonly path: string;
  /** When it was opened or hedged, or got its last byte. */
  heardMs: number;
  /** The same without hedges, and without heartbeats, which a member with a stalled disk still sends. */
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
  #heardMs = -Infinity;
  /** Since when a response is due, even if its caller has given up: short deadlines must not hide a silent member. */
  #owedMs = Infinity;
  #checkedMs = -Infinity;
  #probe: Promise<boolean> | undefined;
  /** When the last probe began. */
  #askedMs = -Infinity;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #usedMs = -Infinity;
  /** The last probe that has succeeded. */
  #servedMs = -Infinity;
  #latencyMs = 0;
  #usualLatencyMs = 0;
  /** The slowest recent call that made progress. A failed member responds at once or never, so it shows a queue. */
  #slowAtMs = -Infinity;
  #slowLatencyMs = 0;
  /** Grows with the progress of calls that are ahead of a probe. */
  #aheadCount = 0;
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

  /** Grows while a probe may only be waiting its turn. */
  get readCount(): number {
    return this.#aheadCount + (this.transport.readCount ?? 0);
  }

  /** It has responded lately, and has not failed or been suspected since. */
  get isTrusted(): boolean {
    return now() - this.#heardMs < (this.trustMs ?? TRUST_MS);
  }

  get isUnused(): boolean {
    return this.#usedMs === -Infinity;
  }

  /** A call waits here, or one has lately, and the next would come here too. */
  get isNeeded(): boolean {
    return this.#calls.size > 0 || (!this.#isRetired && now() - this.#usedMs < PROBE_MS_MAX);
  }

  /** That of a recent probe, or 0. */
  get latencyMs(): number {
    return now() - this.#servedMs < TRUST_MS ? this.#latencyMs : 0;
  }

  /** The lower latency of the last two probes, or 0 if they are old. An election delays one probe, and overload all. */
  get usualLatencyMs(): number {
    return now() - this.#servedMs < SLOWNESS_MS ? this.#usualLatencyMs : 0;
  }

  /** Lower is better. One that owes the response to a probe may be only far away, so it comes before one that has failed. */
  get rank(): number {
    const isLate = this.#probe !== undefined && now() - this.#askedMs > SUSPICION_MS / 2;
    return 2 * Number(this.#hasFailed) + Number(isLate && !this.isTrusted);
  }

  noteFailure(): void {
    this.#heardMs = -Infinity;
    this.#hasFailed = true;
  }

  #hear(): number {
    this.#owedMs = Infinity;
    return this.#heardMs = now();
  }

  /** A new connection to the same endpoint, if the transport can make one. It connects with its first call. */
  another(): Connection | undefined {
    const transport = this.transport.another?.();
    return transport && new Connection(transport, this.#supervisor);
  }

  open(path: string, headers: Headers, listener: CallListener): TransportCall {
    if (!this.#supervisor) return this.transport.open(path, headers, listener);
    let isTimed = true;
    const supervised: CallListener = {
      isRepeatable: listener.isRepeatable,
      admit: listener.admit?.bind(listener),
      onProgress: () => {
        if (isTimed) this.#noteProgress(path, nowMs);
        open.heardMs = open.sinceMs = this.#hear();
        listener.onProgress?.();
      },
      onMessage: (message) => {
        if (isTimed) this.#noteProgress(path, nowMs);
        isTimed = false;
        open.heardMs = now();
        open.hasResponded = true;
        open.uploadMs = 0;
        listener.onMessage(message);
        if (!listener.isIdle) open.sinceMs = this.#hear();
      },
      onEnd: (error) => {
        this.#calls.delete(open);
        if (error?.status !== "UNAVAILABLE") this.#hear();
        // A lost connection is replaced anyway. A member that gives a reason keeps it open, and still owes a response.
        else this.#owedMs = error.reason === error.status ? Infinity : Math.min(this.#owedMs, now());
        listener.onEnd(error);
      },
    };
    const begin = (each: CallListener) => this.transport.open(path, headers, each);
    const onOvertaken = () => {
      isTimed = false;
      this.#supervisor!.replace(this);
    };
    const call = this.transport.isSpread && listener.isRepeatable
      ? openHedged(begin, supervised, onOvertaken)
      : begin(supervised);
    const nowMs = this.#usedMs = now();
    const open: OpenCall = { listener, call, path, heardMs: nowMs, sinceMs: nowMs, uploadMs: 0, hasResponded: false };
    this.#calls.add(open);
    if (this.#isRetired) this.#supervisor.connections.add(this);
    this.#owedMs = Math.min(this.#owedMs, nowMs);
    this.#watchOver();
    return {
      ...call,
      send(message) {
        open.uploadMs += message.length / UPLOAD_RATE_MIN;
        call.send(message);
      },
      cancel: () => {
        this.#calls.delete(open);
        call.cancel();
      },
    };
  }

  #noteProgress(path: string, openedMs: number): void {
    const atMs = now(), latencyMs = atMs - openedMs;
    if (latencyMs < SUSPICION_MS || !PROMPT.test(path)) return;
    if (openedMs < this.#askedMs) this.#aheadCount++;
    if (latencyMs < this.#slowMs(atMs)) return;
    this.#slowAtMs = atMs;
    this.#slowLatencyMs = latencyMs;
  }

  #slowMs(sinceMs: number): number {
    return sinceMs - this.#slowAtMs < SLOWNESS_MS ? this.#slowLatencyMs : 0;
  }

  /** The patience of the calls that cannot be made elsewhere. Each may wait behind all other requests and responses. */
  #patience(): (open: OpenCall) => number {
    let ms = PATIENCE_MS;
    for (const open of this.#calls) ms += open.uploadMs;
    return (open) => ms - open.uploadMs + this.#slowMs(open.sinceMs);
  }

  /** One timer for all calls, which keeps no process alive. */
  #watchOver(): void {
    if (this.#timer || this.#isClosed) return;
    const dueMs = now() + SUSPICION_MS / 2;
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      // While this process was busy, it has neither sent requests nor read responses. A hidden page's timers are only slow.
      if (!this.isInPage) this.#excuse(now() - dueMs);
      if (this.#isRetired && this.#calls.size === 0) return this.#disconnect();
      if (!this.#checking && this.#isOverdue()) void this.check();
      if (this.#calls.size > 0 || this.#owedMs < Infinity) this.#watchOver();
    }, SUSPICION_MS / 2);
    (this.#timer as { unref?(): void }).unref?.();
  }

  #excuse(lateMs: number): void {
    const nowMs = now(), later = (ms: number) => Math.min(nowMs, ms + lateMs);
    if (this.#owedMs < Infinity) this.#owedMs = later(this.#owedMs);
    this.#checkedMs = later(this.#checkedMs);
    for (const open of this.#calls) {
      open.heardMs = later(open.heardMs);
      open.sinceMs = later(open.sinceMs);
    }
  }

  /** Has the supervisor compare it with others, unless that is under way. */
  check(): Promise<void> | undefined {
    this.#heardMs = -Infinity;
    this.#usedMs = now();
    return this.#checking ??= this.#supervisor?.check(this).finally(() => {
      this.#checkedMs = now();
      this.#owedMs = Infinity;
      this.#checking = undefined;
    });
  }

  /** A member without a leader, or with a stalled disk, may respond to only some calls, so each waiting call counts by itself. */
  #isOverdue(): boolean {
    const nowMs = now(), slowMs = 2 * this.usualLatencyMs, dueMs = Math.max(SUSPICION_MS, slowMs);
    if (nowMs - this.#owedMs >= dueMs) return true;
    for (const { sinceMs, heardMs, hasResponded, listener } of this.#calls) {
      const isDue = !hasResponded || nowMs - heardMs >= (listener.silenceMsMax ?? Infinity);
      if (nowMs - Math.max(sinceMs, this.#checkedMs) >= (isDue ? dueMs : this.#supervisor!.idleMs + slowMs)) {
        return true;
      }
    }
    return false;
  }

  /**
   * Whether the member can serve a linearizable read: one whose disk has stalled still responds to a plain health check. False
   * if it refuses, as without a leader. Rejects with an EtcdError if it does not respond.
   */
  probe(): Promise<boolean> {
    return this.#probe ??= this.#measure();
  }

  async #measure(): Promise<boolean> {
    this.#askedMs = now();
    let isServing = false;
    try {
      return isServing = await this.#ask();
    } finally {
      this.#probe = undefined;
      this.#hasFailed = !isServing;
      if (isServing) {
        const latencyMs = (this.#servedMs = this.#hear()) - this.#askedMs;
        this.#usualLatencyMs = Math.min(latencyMs, this.#latencyMs);
        this.#latencyMs = latencyMs;
      }
    }
  }

  async #ask(): Promise<boolean> {
    const transport = this.transport, isNew = transport.isConnected === false;
    if (this.#isOver) throw this.#silence(ABANDONED);
    if (isNew) await transport.connect?.();
    const expiry = new AbortController(), deadline = expiry.signal;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const wait = (count = this.#aheadCount) => {
      timer = setTimeout(() => count < this.#aheadCount ? wait() : expiry.abort(), PROBE_MS_MAX);
    };
    wait();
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
    const patience = this.#patience();
    for (const open of [...this.#calls]) {
      const { call, sinceMs, uploadMs, listener: { patienceMs = patience(open) } } = open;
      if (call.isUnsent?.() || now() >= sinceMs + uploadMs + patienceMs) this.#end(open);
    }
  }

  /**
   * A probe has succeeded, so a silent call may have reached another, silent member. It is hedged, most likely on the socket of
   * that probe, or else ended.
   */
  repeatStrays(): void {
    const nowMs = now(), patience = this.#patience();
    for (const open of this.transport.isSpread ? [...this.#calls] : []) {
      const { call, path, heardMs, uploadMs } = open;
      const silentMs = nowMs - heardMs - uploadMs;
      if (!PROMPT.test(path) || silentMs < 3 * this.latencyMs + this.#strayMs(open, patience(open))) continue;
      if (call.hedge) {
        open.heardMs = nowMs;
        call.hedge();
      } else {
        this.#end(open);
        this.#supervisor!.replace(this);
      }
    }
  }

  #strayMs({ path, heardMs, sinceMs, hasResponded, listener }: OpenCall, longMs: number): number {
    const { patienceMs = longMs, silenceMsMax } = listener;
    if (hasResponded) return silenceMsMax ?? Infinity;
    // A lease hedges its renewals itself.
    if (this.#supervisor!.hasOthers || path.endsWith("KeepAlive")) return Math.max(longMs, patienceMs);
    // Each copy waits longer than the one before.
    return Math.max(STRAY_MS + (heardMs - sinceMs) / 3, patienceMs, 2 * this.#slowMs(heardMs));
  }

  #end(open: OpenCall): void {
    if (!this.#calls.delete(open)) return;
    const error = this.#silence(ABANDONED, open.call.isUnsent?.());
    open.call.cancel();
    open.listener.onEnd(error);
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
