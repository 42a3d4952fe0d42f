/**
 * Distributes calls round-robin over the healthiest members behind the proxy. A call with side effects is retried only
 * if no member can have executed it.
 */

import { RenewedTokens } from "../../../api/mod.ts";
import { CLIENT_ATTEMPTS_MAX, CLIENT_CONNECT_MS, CLIENT_RETRY_MS } from "../../../base/limits.ts";
import { type CallListener, EtcdError, type Transport, type TransportCall } from "../../../client/mod.ts";
import { Auth, Cluster, KV, Lease, Maintenance } from "../../../client/messages/mod.ts";
import type { Clock, Timer } from "../../../io/clock.ts";
import type { Logger } from "../../../io/log.ts";
import type { HttpField } from "../../../io/net.ts";
import { CALL_PATIENCE_MS, Health, PROBE_ROUND_MS, UpstreamMember } from "./upstream_member.ts";

/** How often a call is retried per member while its response is older than an earlier one (etcd's value). */
const PROXY_OLD_RESPONSES_MAX = 5;

/**
 * The methods that are safe to retry. They are those that Go's client retries, and include Authenticate, which that
 * client calls before each stream.
 */
const REPEATABLE: ReadonlySet<string> = new Set(
  [Auth, Cluster, KV, Lease, Maintenance].flatMap((service) => Object.values(service))
    .filter((method) => method.isRepeatable || method === Auth.authenticate).map(({ path }) => path),
);

/**
 * How long a write waits at a failing member. This is the request timeout, which a hung member cannot enforce. Other
 * calls with side effects, such as a defragmentation, have no limit, since they may be why the member fails its probes.
 */
const WRITE_PATIENCE_MS = 7000;
const WRITES: ReadonlySet<string> = new Set(
  Object.values(KV).filter((method) => !method.isRepeatable && method !== KV.compact).map(({ path }) => path),
);

/** This error has the same text as in etcd. */
const NO_NEWER_RESPONSE = new EtcdError(
  "UNKNOWN",
  "etcdclient: no cluster members have a revision higher than the previously received revision",
);

export interface UpstreamCall {
  readonly path: string;
  /** The encoded request, which must stay valid until the call is over. */
  readonly request: Uint8Array;
  readonly headers: readonly HttpField[];
  /**
   * Called before memory is allocated for a response of `size` bytes. Returning an error ends the call, and returning a
   * promise pauses its stream.
   */
  admit?(size: number): EtcdError | Promise<void> | undefined;
  /** Whether another member may have a newer response: the call is then made again. Default: never. */
  isOld?(response: Uint8Array): boolean;
  /** Called once, unless the call is cancelled before. The response belongs to the listener. */
  onDone(outcome: Uint8Array | EtcdError): void;
}

export interface UpstreamOptions {
  readonly clock: Clock;
  readonly log: Logger;
  /** A request above this size in bytes is refused before it is sent. */
  readonly requestSizeMax: number;
}

export class Upstream {
  readonly renewedTokens: RenewedTokens = new RenewedTokens();
  readonly #options: UpstreamOptions;
  #members: readonly UpstreamMember[] = [];
  /**
   * The members that are probed. Those that `replace` has removed stay here while they have calls that could be retried
   * at another member.
   */
  readonly #probed = new Set<UpstreamMember>();
  readonly #timer: Timer;
  /** Index of the member that was asked last. */
  #turn = -1;

  /** When a call or a stream to a member last broke, in monotonic milliseconds. */
  interruptedMs = -Infinity;

  /** `transports` must not be empty. */
  constructor(transports: readonly Transport[], options: UpstreamOptions) {
    this.#options = options;
    this.replace(transports);
    this.#timer = options.clock.every(PROBE_ROUND_MS, () => this.#nextRound());
    this.#nextRound();
  }

  get clock(): Clock {
    return this.#options.clock;
  }

  get transports(): readonly Transport[] {
    return this.#members.map(({ transport }) => transport);
  }

  get isCutOff(): boolean {
    return this.#members.every(({ health }) => health === Health.UNREACHABLE);
  }

  /** Whether the proxy should avoid this member, because it is failing while another member is serving. */
  avoids(member: UpstreamMember): boolean {
    return member.health >= Health.FAILING && this.#members.some(({ health }) => health === Health.SERVING);
  }

  /** Picks the next of the healthiest members, round-robin. */
  next(): UpstreamMember {
    const members = this.#members;
    let best: Health = Health.UNREACHABLE;
    for (const { health } of members) if (health < best) best = health;
    do this.#turn = (this.#turn + 1) % members.length; while (members[this.#turn].health !== best);
    return members[this.#turn];
  }

  #nextRound(): void {
    for (const member of this.#probed) {
      if (!member.hasMovableCalls && !this.#members.includes(member)) this.#probed.delete(member);
    }
    if (this.#probed.size === 1) return this.#members[0].checkIfQuiet();
    const servedCount = this.#members.filter(({ hasServed }) => hasServed).length;
    const failed = [...this.#probed].filter((member) => member.endRound(servedCount));
    for (const member of this.#probed) {
      if (failed.length > 0) member.repeatRenewals();
      void member.beginRound();
    }
  }

  readonly noteInterruption = (): void => {
    this.interruptedMs = this.clock.monotonicMs();
  };

  /** Replaces the members that get new calls. Calls in progress at removed members continue. */
  replace(transports: readonly Transport[]): void {
    this.#members = transports.map((transport) =>
      this.#members.find((member) => member.transport === transport) ??
        new UpstreamMember(transport, transports.length === 1, this.#options.log, this.noteInterruption)
    );
    for (const member of this.#members) this.#probed.add(member);
  }

  close(): void {
    this.#timer.cancel();
    for (const member of this.#probed) member.close();
  }

  /** Returns a transport for the proxy's own client, which sends each call to the next healthy member. */
  asTransport(): Transport {
    return {
      endpoint: "the cluster",
      isBidirectional: true,
      tellsUnsent: true,
      mayRepeat: false,
      open: (path, headers, listener) => this.next().openAsProxy(path, headers, listener),
      close() {},
    };
  }

  /** Makes a unary call. The returned function cancels it. */
  call(call: UpstreamCall): () => void {
    const tooLarge = this.sizeError(call.request.length);
    if (tooLarge === undefined) return new Attempts(this, call).cancel;
    call.onDone(tooLarge);
    return () => {};
  }

  /** Returns an error if a request of this size is too large to send. */
  sizeError(size: number): EtcdError | undefined {
    const { requestSizeMax } = this.#options;
    if (size <= requestSizeMax) return undefined;
    return new EtcdError(
      "RESOURCE_EXHAUSTED",
      `trying to send message larger than max (${size} vs. ${requestSizeMax})`,
    );
  }
}

/** Retries one call until it has a final response or error. */
class Attempts implements CallListener {
  readonly #upstream: Upstream;
  readonly #call: UpstreamCall;
  readonly #untilMs: number;
  #count = 0;
  #beganMs = 0;
  #current: TransportCall | undefined;
  /** The timer for the next attempt. */
  #timer: Timer | undefined;
  #oldCount = 0;
  #response: Uint8Array | undefined;
  patienceMs: number | undefined;

  constructor(upstream: Upstream, call: UpstreamCall) {
    this.#upstream = upstream;
    this.#call = call;
    this.#untilMs = upstream.clock.monotonicMs() + CLIENT_CONNECT_MS;
    if (REPEATABLE.has(call.path)) this.patienceMs = CALL_PATIENCE_MS;
    else if (WRITES.has(call.path)) this.patienceMs = WRITE_PATIENCE_MS;
    this.#begin();
  }

  readonly cancel = (): void => {
    this.#timer?.cancel();
    this.#current?.cancel();
  };

  #begin(): void {
    this.#count++;
    this.#response = undefined;
    this.#beganMs = this.#upstream.clock.monotonicMs();
    const { path, headers, request } = this.#call;
    const current = this.#current = this.#upstream.next().open(path, headers, this);
    current.send(request);
    current.end();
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
    this.#response = message;
  }

  onEnd(error: EtcdError | undefined): void {
    const outcome = error ?? this.#response ?? new EtcdError("INTERNAL", "the member has sent no response");
    if (outcome instanceof Uint8Array) {
      if (this.#call.isOld?.(outcome) !== true) return this.#call.onDone(outcome);
      const isHopeless = this.#oldCount++ >= PROXY_OLD_RESPONSES_MAX * this.#upstream.transports.length;
      if (isHopeless) return this.#call.onDone(NO_NEWER_RESPONSE);
    } else if (!this.#shouldRetry(outcome)) return this.#call.onDone(outcome);
    // Allow the next attempt more time, since the call itself may be what keeps a member from responding to probes.
    this.patienceMs &&= Math.max(this.patienceMs, 2 * (this.#upstream.clock.monotonicMs() - this.#beganMs));
    const quorum = Math.floor(this.#upstream.transports.length / 2) + 1;
    // Even a retry without a pause uses a timer, because a transport may fail synchronously inside `open`.
    const pauseMs = this.#count % quorum !== 0 ? 0 : error?.isUnsent ? 4 * CLIENT_RETRY_MS : CLIENT_RETRY_MS;
    this.#timer = this.#upstream.clock.after(pauseMs, () => this.#begin());
  }

  /** Whether the same call may succeed a moment later, or elsewhere, and has not done anything yet. */
  #shouldRetry(error: EtcdError): boolean {
    if (error.isUnsent) return this.#upstream.clock.monotonicMs() < this.#untilMs;
    if (this.#count >= CLIENT_ATTEMPTS_MAX) return false;
    if (error.reason === "RPC_NOT_SUPPORTED_FOR_LEARNER") return this.#upstream.transports.length > 1;
    return error.status === "UNAVAILABLE" && REPEATABLE.has(this.#call.path);
  }
}
