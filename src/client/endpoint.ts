/** One endpoint and its health. Every call of a client passes through here, so what one call finds out serves all others. */

import { utf8 } from "../base/bytes.ts";
import { EtcdError, type StatusName } from "./error.ts";
import { ETCDSERVERPB_CLUSTER_MEMBER_LIST, GRPC_HEALTH_V1_HEALTH_CHECK } from "./messages/gen/paths/mod.ts";
import {
  type CallListener,
  callUnary,
  type Headers,
  REQUIRES_LEADER,
  type Transport,
  type TransportCall,
} from "./transport.ts";

/** Milliseconds without a response after which an endpoint is suspected, and the patience of a first repeatable attempt. */
export const SUSPICION_MS = 400;
/** The same for a stream that has responded before: an idle watch is silent too. */
const STREAM_SUSPICION_MS = 5000;
/** The patience of a call that cannot be made elsewhere. A member that has only paused may still complete it. */
const PATIENCE_MS = 15_000;
/** Milliseconds after its last response for which an endpoint gets writes without a probe. */
const TRUST_MS = 5000;
const PROBE_MS_MAX = 5000;
/** A health check of the service "linearizable". It needs no login, and is exempt from rate limits and the audit log. */
const PROBE = utf8("\n\x0clinearizable");
/** For etcd, which knows no such service: a linearizable member list. It completes the read before it checks the login. */
const ETCD_PROBE = Uint8Array.of(8, 1);
const ACCESS_REFUSALS: readonly StatusName[] = ["INVALID_ARGUMENT", "UNAUTHENTICATED", "PERMISSION_DENIED"];

/** The cause of the error with which a call leaves a silent member. */
export const ABANDONED: Error = new Error("another member serves");

interface OpenCall {
  readonly listener: CallListener;
  readonly call: TransportCall;
  /** When it was opened, or got its last message. */
  sinceMs: number;
  suspicionMs: number;
}

export class Endpoint implements Transport {
  readonly endpoint: string;
  readonly isBidirectional: boolean;
  readonly tellsUnsent: boolean;
  readonly mayRepeat: boolean;
  readonly trustMs: number | undefined;
  readonly #transport: Transport;
  /** Undefined: there is no other endpoint, so nothing would follow from a suspicion. */
  readonly #onSuspected: ((endpoint: Endpoint) => Promise<void>) | undefined;
  readonly #calls = new Set<OpenCall>();
  /** Times are by `performance.now()`. */
  #heardMs = -Infinity;
  /** Since when a response is due, even if its caller has given up: short deadlines must not hide a silent member. */
  #owedMs = Infinity;
  #checkedMs = -Infinity;
  #probe: { readonly sinceMs: number; readonly isServing: Promise<boolean> } | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #isChecking = false;
  #isClosed = false;

  constructor(transport: Transport, onSuspected: ((endpoint: Endpoint) => Promise<void>) | undefined) {
    this.#transport = transport;
    this.#onSuspected = onSuspected;
    this.endpoint = transport.endpoint;
    this.isBidirectional = transport.isBidirectional;
    this.tellsUnsent = transport.tellsUnsent;
    this.mayRepeat = transport.mayRepeat;
    this.trustMs = transport.trustMs;
  }

  get isConnected(): boolean | undefined {
    return this.#transport.isConnected;
  }

  get readCount(): number | undefined {
    return this.#transport.readCount;
  }

  /** It has responded lately, and has not failed or been suspected since. */
  get isTrusted(): boolean {
    return performance.now() - this.#heardMs < (this.trustMs ?? TRUST_MS);
  }

  /** It owes the response to a probe. */
  get isSilent(): boolean {
    return this.#probe !== undefined && !this.isTrusted && performance.now() - this.#probe.sinceMs > SUSPICION_MS / 2;
  }

  distrust(): void {
    this.#heardMs = -Infinity;
  }

  #hear(): number {
    this.#owedMs = Infinity;
    return this.#heardMs = performance.now();
  }

  open(path: string, headers: Headers, listener: CallListener): TransportCall {
    if (this.#onSuspected === undefined && this.trustMs === undefined) {
      return this.#transport.open(path, headers, listener);
    }
    const call = this.#transport.open(path, headers, {
      isRepeatable: listener.isRepeatable,
      admit: listener.admit?.bind(listener),
      onMessage: (message) => {
        open.sinceMs = this.#hear();
        open.suspicionMs = STREAM_SUSPICION_MS;
        listener.onMessage(message);
      },
      onEnd: (error) => {
        this.#calls.delete(open);
        if (error?.status !== "UNAVAILABLE") this.#hear();
        else this.#owedMs = Infinity;
        listener.onEnd(error);
      },
    });
    const open: OpenCall = { listener, call, sinceMs: performance.now(), suspicionMs: SUSPICION_MS };
    this.#calls.add(open);
    this.#owedMs = Math.min(this.#owedMs, open.sinceMs);
    this.#watchOver();
    return {
      send: (message) => call.send(message),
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
    if (this.#onSuspected === undefined || this.#timer !== undefined || this.#isChecking || this.#isClosed) return;
    this.#timer = setTimeout(async () => {
      this.#timer = undefined;
      if (this.#isOverdue()) {
        this.#isChecking = true;
        this.#owedMs = Infinity;
        this.distrust();
        await this.#onSuspected!(this);
        this.#checkedMs = performance.now();
        this.#isChecking = false;
      }
      if (this.#calls.size > 0 || this.#owedMs < Infinity) this.#watchOver();
    }, SUSPICION_MS / 2);
    (this.#timer as { unref?(): void }).unref?.();
  }

  /** A member without a leader, or with a stalled disk, may respond to only some calls, so each waiting call counts by itself. */
  #isOverdue(): boolean {
    const nowMs = performance.now();
    if (nowMs - this.#owedMs >= SUSPICION_MS) return true;
    for (const { sinceMs, suspicionMs } of this.#calls) {
      if (nowMs - Math.max(sinceMs, this.#checkedMs) >= suspicionMs) return true;
    }
    return false;
  }

  /**
   * Whether the member can serve a linearizable read: one whose disk has stalled still responds to a plain health check. False
   * if it refuses, as without a leader. Rejects with an EtcdError if it does not respond.
   */
  probe(): Promise<boolean> {
    this.#probe ??= { sinceMs: performance.now(), isServing: this.#ask().finally(() => this.#probe = undefined) };
    return this.#probe.isServing;
  }

  async #ask(): Promise<boolean> {
    const transport = this.#transport, isNew = transport.isConnected === false;
    if (isNew) await transport.connect?.();
    const expiry = new AbortController(), deadline = expiry.signal;
    const timer = setTimeout(() => expiry.abort(), PROBE_MS_MAX);
    const ask = (path: string, request: Uint8Array) => {
      if (this.#isClosed) expiry.abort();
      return callUnary(transport, path, request, REQUIRES_LEADER, deadline, SUSPICION_MS);
    };
    try {
      await ask(GRPC_HEALTH_V1_HEALTH_CHECK, PROBE).catch((error: EtcdError) =>
        error.status === "NOT_FOUND" ? ask(ETCDSERVERPB_CLUSTER_MEMBER_LIST, ETCD_PROBE) : Promise.reject(error)
      );
    } catch (error) {
      const { code, status } = error as EtcdError;
      if (code !== status && !ACCESS_REFUSALS.includes(status)) return false;
      // Any other refusal is a response: a proxy may not pass the probe on.
      if (deadline.aborted || status === "UNAVAILABLE") {
        // The handshake was a response too.
        if (isNew && transport.isConnected) return false;
        throw deadline.aborted ? this.#silence(deadline.reason) : error;
      }
    } finally {
      clearTimeout(timer);
    }
    this.#hear();
    return true;
  }

  /** Another endpoint serves: ends the calls that have waited here for longer than their patience. */
  abandon(): void {
    const nowMs = performance.now();
    for (const open of [...this.#calls]) {
      if (nowMs - open.sinceMs < (open.listener.patienceMs ?? PATIENCE_MS) || !this.#calls.delete(open)) continue;
      open.call.cancel();
      open.listener.onEnd(this.#silence(ABANDONED));
    }
  }

  #silence(cause: Error): EtcdError {
    return new EtcdError("UNAVAILABLE", `request to ${this.endpoint} failed: the member does not respond`, { cause });
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#transport.close();
  }
}

/** For the gRPC proxy: whether a member can serve a linearizable read. Rejects with an EtcdError if it does not respond. */
export function probe(transport: Transport): Promise<boolean> {
  return new Endpoint(transport, undefined).probe();
}
