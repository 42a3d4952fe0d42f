/**
 * Moves the clients of Connect, gRPC-Web and /kv away from a member that cannot serve. A browser cannot leave a
 * connection by itself, so a load balancer could never move it. Without a quorum, native gRPC and the gateway
 * behave as in etcd.
 *
 * When the outage begins, their connections are retired (they accept no further requests) and their watches end. A
 * client may come back before the balancer has noticed, so a response that fails during the outage closes its
 * connection too.
 *
 * A member cannot tell a partition from a lost quorum, in which no other member serves either. So it closes sparingly:
 *
 * - A connection on which a request has succeeded without a quorum stays open, since a load balancer may refuse a new
 *   one.
 * - The longer the outage, the longer a new connection is kept. Otherwise each retry of a client would cost a TLS
 *   handshake.
 *
 * None of that applies while the member turns clients away. A refused response then closes its connection at once, on
 * any route, since a client that keeps its connection alive would otherwise never reach another member.
 */

import type { MiddlewareHandler } from "hono";
import type { Clock } from "../../io/clock.ts";
import type { MemoryBudget } from "../../transport/admission/mod.ts";
import { Code, RpcError } from "../../transport/rpc/call/mod.ts";
import { OBSERVE_PATH, StreamResponse } from "../call/mod.ts";
import { type HttpEnvironment, type HttpRequest, KEYS_PATH, wholeResponse } from "../exchange/mod.ts";
import { problemContent } from "../routes/mod.ts";

/**
 * A connection opened during an outage is kept for about as long as the outage has lasted so far, within these limits.
 */
const KEPT_MS_MIN = 500;
const KEPT_MS_MAX = 10_000;

/** The error that tells clients why the member cannot serve, in a form that can cross threads. */
export interface Outage extends Pick<RpcError, "message" | "details"> {
  /** How long the member had already been unable to serve when the outage was declared. */
  readonly unableMs: number;
  /**
   * Native gRPC calls get REFUSED_STREAM, since clients would not retry a write after an error status. HTTP/2
   * connections get GOAWAY. New ones are closed if they are cleartext or bring no request, which is how gRPC clients
   * connect. Those clients then use other members, as if this process had exited. Default: false.
   */
  readonly turnsAway?: boolean;
  /** A connection that begins with `Setting.SOLE_ENDPOINT` is not turned away. Default: false. */
  readonly admitsCommands?: boolean;
}

/**
 * The record of a connection that has carried a request of Connect, gRPC-Web or /kv, and so may be closed during an
 * outage. It holds the monotonic times at which its grace period ends and at which it was last served.
 */
interface Movable {
  readonly keptUntilMs: number;
  servedMs: number;
}

export class Availability {
  readonly #stopSignal: AbortSignal;
  readonly #clock: Clock;
  /** The tracked connections. Each connection has its own `MemoryBudget` object, which serves as its key. */
  readonly #movable = new WeakMap<MemoryBudget, Movable>();
  /** Ends the watches that need a leader. It is aborted when an outage begins, and when the server stops. */
  #serving = new AbortController();
  #error: RpcError | undefined;
  #outageSinceMs = 0;

  constructor(stopSignal: AbortSignal, clock: Clock) {
    this.#stopSignal = stopSignal;
    this.#clock = clock;
    stopSignal.addEventListener("abort", () => this.#serving.abort(stopSignal.reason));
  }

  /**
   * Whether a connection should take no further requests once this outage begins. That is so if it is tracked here, and
   * none of its requests has been served since the member became unable to serve.
   */
  isRetiredBy({ unableMs }: Outage, connection: MemoryBudget): boolean {
    const servedMs = this.#movable.get(connection)?.servedMs ?? Infinity;
    return servedMs <= this.#clock.monotonicMs() - unableMs;
  }

  setOutage(outage: Outage | undefined): void {
    if (this.#stopSignal.aborted) return;
    if (this.#error === undefined) this.#outageSinceMs = this.#clock.monotonicMs();
    else this.#serving = new AbortController();
    this.#error = outage && new RpcError(Code.UNAVAILABLE, outage.message, outage.details);
    if (this.#error !== undefined) this.#serving.abort(this.#error);
  }

  /** The middleware for every request of Connect, gRPC-Web and /kv. */
  readonly guard: MiddlewareHandler<HttpEnvironment> = async (context, next) => {
    const request = context.env;
    const isKeys = request.path === KEYS_PATH;
    const wantsLeader = request.headers.get("hasleader") === "true";
    const connection = this.#movable.get(request.budget) ?? this.#add(request.budget);
    // A /kv request with `hasleader` gets 503, even a watch. An `EventSource` cannot send that header, so a proxy has
    // added it, and that proxy will try another member.
    if (this.#error !== undefined && isKeys && wantsLeader) {
      context.res = wholeResponse(request, problemContent(this.#error, request.method));
    } else await next();
    const response = context.res;
    if (response instanceof StreamResponse && (response.path === OBSERVE_PATH || wantsLeader)) {
      response.endWatchAt(this.#serving.signal);
    }
    const nowMs = this.#clock.monotonicMs();
    const { outlet } = request;
    if (isServed(response, request)) connection.servedMs = nowMs;
    else if (outlet.isTurningAway?.() || (this.#error && nowMs >= connection.keptUntilMs)) outlet.retireConnection();
  };

  #add(budget: MemoryBudget): Movable {
    const nowMs = this.#clock.monotonicMs();
    const keptMs = this.#error === undefined ? 0 : Math.min(KEPT_MS_MIN + nowMs - this.#outageSinceMs, KEPT_MS_MAX);
    const connection = { keptUntilMs: nowMs + keptMs, servedMs: -Infinity };
    this.#movable.set(budget, connection);
    return connection;
  }
}

/**
 * Whether the member was able to serve a request, so that its connection may stay. Serializable reads succeed without a
 * quorum, and should not cost a handshake each. A stream does not count, since its outcome is not known yet.
 */
function isServed(response: Response, { failureCode }: HttpRequest): boolean {
  if (response instanceof StreamResponse || response.status >= 500) return false;
  return failureCode !== Code.UNAVAILABLE && failureCode !== Code.DEADLINE_EXCEEDED;
}
