/**
 * Calls to the cluster behind the proxy, to its members in turn; one that has failed is left alone for a moment, and until it
 * has a connection again. A call that changes something is made again only where no member can have seen it.
 */

import { CLIENT_ATTEMPTS_MAX, CLIENT_CONNECT_MS, CLIENT_RETRY_MS } from "../../../base/limits.ts";
import { type CallListener, EtcdError, type Transport, type TransportCall } from "../../../client/mod.ts";
import { Auth, Cluster, KV, Lease, Maintenance } from "../../../client/messages/mod.ts";
import type { Clock, Timer } from "../../../io/clock.ts";
import type { HttpField } from "../../../io/net.ts";

/** Milliseconds for which a member that did not respond is asked only if no other one is left. */
const PROXY_MEMBER_REST_MS = 1000;
/** Times that each member is asked for a response that is not older than the last one (etcd's value). */
const PROXY_OLD_RESPONSES_MAX = 5;

/** Made twice, these do what they do once: the same methods as in Go's client. */
const REPEATABLE: ReadonlySet<string> = new Set(
  [Auth, Cluster, KV, Lease, Maintenance].flatMap((service) => Object.values(service))
    .filter(({ isRepeatable }) => isRepeatable).map(({ path }) => path),
);

/** etcd's text. */
const NO_NEWER_RESPONSE = new EtcdError(
  "UNKNOWN",
  "etcdclient: no cluster members have a revision higher than the previously received revision",
);

export interface UpstreamCall {
  readonly path: string;
  /** Kept until the call is over. */
  readonly request: Uint8Array;
  readonly headers: readonly HttpField[];
  /** If its member responds to no call for so long, it moves to another, which gets twice as long. Default: it waits. */
  readonly silenceMs?: number;
  /** Asked before memory is taken for a response of that size. An error ends the call; a promise pauses its stream. */
  admit?(size: number): EtcdError | Promise<void> | undefined;
  /** Whether another member may have a newer response: the call is then made again. Default: never. */
  isOld?(response: Uint8Array): boolean;
  /** Called once, unless the call is cancelled before. The response belongs to the listener. */
  onDone(outcome: Uint8Array | EtcdError): void;
}

export interface UpstreamOptions {
  readonly clock: Clock;
  /** Bytes; a larger request is refused before it is sent. */
  readonly requestSizeMax: number;
}

export class Upstream {
  readonly #options: UpstreamOptions;
  #transports: readonly Transport[];
  /** Index of the member that was asked last. */
  #turn = -1;
  /** Members that have failed, with the time until which others are asked. */
  readonly #resting = new Map<Transport, number>();

  /** The number of responses from each member. */
  readonly responseCounts = new WeakMap<Transport, number>();
  /** When a call or a stream to a member last broke, in monotonic milliseconds. */
  interruptedMs = -Infinity;

  /** At least one transport. */
  constructor(transports: readonly Transport[], options: UpstreamOptions) {
    this.#transports = transports;
    this.#options = options;
  }

  get clock(): Clock {
    return this.#options.clock;
  }

  get transports(): readonly Transport[] {
    return this.#transports;
  }

  /** The way to the member whose turn it is. */
  next(): Transport {
    const { length } = this.#transports;
    for (let i = 0; i < length; i++) {
      this.#turn = (this.#turn + 1) % length;
      if (!this.#isResting(this.#transports[this.#turn])) break;
    }
    return this.#transports[this.#turn];
  }

  #isResting(transport: Transport): boolean {
    const untilMs = this.#resting.get(transport);
    if (untilMs === undefined) return false;
    const nowMs = this.clock.monotonicMs();
    if (nowMs < untilMs) return true;
    // A call that opened the connection itself would spend all its time on a member that hangs.
    if (transport.isConnected === false) {
      this.#resting.set(transport, nowMs + PROXY_MEMBER_REST_MS);
      transport.connect!().then(() => this.#resting.delete(transport), () => {});
      return true;
    }
    this.#resting.delete(transport);
    return false;
  }

  /** The member did not respond: others are asked for a moment, if there are any. */
  rest(transport: Transport): void {
    this.interruptedMs = this.clock.monotonicMs();
    this.#resting.set(transport, this.interruptedMs + PROXY_MEMBER_REST_MS);
  }

  /** From now on other members are asked. What those that are gone still send is waited for. */
  replace(transports: readonly Transport[]): void {
    this.#turn = -1;
    this.#resting.clear();
    this.#transports = transports;
  }

  /** For a client that calls whichever member responds at the moment. */
  asTransport(): Transport {
    const open = (...[path, headers, listener]: Parameters<Transport["open"]>): TransportCall => {
      const transport = this.next();
      return transport.open(path, headers, {
        onMessage: (message) => listener.onMessage(message),
        onEnd: (error) => {
          if (error?.status === "UNAVAILABLE") this.rest(transport);
          listener.onEnd(error);
        },
      });
    };
    return {
      endpoint: "the cluster",
      isBidirectional: true,
      tellsUnsent: true,
      mayRepeat: false,
      open,
      close() {},
    };
  }

  /** Makes a unary call. The returned function gives it up. */
  call(call: UpstreamCall): () => void {
    const { requestSizeMax } = this.#options;
    if (call.request.length <= requestSizeMax) return new Attempts(this, call).cancel;
    const text = `trying to send message larger than max (${call.request.length} vs. ${requestSizeMax})`;
    call.onDone(new EtcdError("RESOURCE_EXHAUSTED", text));
    return () => {};
  }
}

/** One call, made until it has a response that is worth passing on. */
class Attempts implements CallListener {
  readonly #upstream: Upstream;
  readonly #call: UpstreamCall;
  readonly #untilMs: number;
  #count = 0;
  #transport!: Transport;
  #current: TransportCall | undefined;
  /** Begins the next attempt. */
  #timer: Timer | undefined;
  #silenceCount = 0;
  #oldCount = 0;
  #response: Uint8Array | undefined;

  constructor(upstream: Upstream, call: UpstreamCall) {
    this.#upstream = upstream;
    this.#call = call;
    this.#untilMs = upstream.clock.monotonicMs() + CLIENT_CONNECT_MS;
    this.#begin();
  }

  readonly cancel = (): void => {
    this.#timer?.cancel();
    this.#current?.cancel();
  };

  #begin(): void {
    this.#count++;
    this.#response = undefined;
    this.#transport = this.#upstream.next();
    const { path, headers, request } = this.#call;
    this.#watchForSilence();
    const current = this.#current = this.#transport.open(path, headers, this);
    current.send(request);
    current.end();
  }

  /** The member is judged, not the call, which may only be waiting behind many others. */
  #watchForSilence(): void {
    const { silenceMs } = this.#call, { clock, transports, responseCounts } = this.#upstream;
    if (silenceMs === undefined || transports.length === 1) return;
    const responseCount = responseCounts.get(this.#transport);
    this.#timer = clock.after(silenceMs * 2 ** this.#silenceCount, () => {
      if (responseCounts.get(this.#transport) !== responseCount) return this.#watchForSilence();
      this.#silenceCount++;
      this.#current!.cancel();
      this.#upstream.rest(this.#transport);
      this.#begin();
    });
  }

  admit(size: number): EtcdError | undefined {
    const verdict = this.#call.admit?.(size);
    if (!(verdict instanceof Promise)) return verdict;
    const current = this.#current!;
    current.pause();
    void verdict.then(() => current.resume());
    return undefined;
  }

  onMessage(message: Uint8Array): void {
    const { responseCounts } = this.#upstream;
    responseCounts.set(this.#transport, (responseCounts.get(this.#transport) ?? 0) + 1);
    this.#response = message;
  }

  onEnd(error: EtcdError | undefined): void {
    this.#timer?.cancel();
    const outcome = error ?? this.#response ?? new EtcdError("INTERNAL", "the member has sent no response");
    if (error?.status === "UNAVAILABLE") this.#upstream.rest(this.#transport);
    if (outcome instanceof Uint8Array) {
      if (this.#call.isOld?.(outcome) !== true) return this.#call.onDone(outcome);
      const isHopeless = this.#oldCount++ >= PROXY_OLD_RESPONSES_MAX * this.#upstream.transports.length;
      if (isHopeless) return this.#call.onDone(NO_NEWER_RESPONSE);
    } else if (!this.#mayHelp(outcome)) return this.#call.onDone(outcome);
    const quorum = Math.floor(this.#upstream.transports.length / 2) + 1;
    // In a later turn in any case: a transport may refuse from inside `open`.
    const pauseMs = this.#count % quorum !== 0 ? 0 : error?.isUnsent ? 4 * CLIENT_RETRY_MS : CLIENT_RETRY_MS;
    this.#timer = this.#upstream.clock.after(pauseMs, () => this.#begin());
  }

  /** Whether the same call may succeed a moment later, or elsewhere, and has not done anything yet. */
  #mayHelp(error: EtcdError): boolean {
    if (error.isUnsent) return this.#upstream.clock.monotonicMs() < this.#untilMs;
    if (this.#count >= CLIENT_ATTEMPTS_MAX) return false;
    if (error.reason === "RPC_NOT_SUPPORTED_FOR_LEARNER") return this.#upstream.transports.length > 1;
    return error.status === "UNAVAILABLE" && REPEATABLE.has(this.#call.path);
  }
}
