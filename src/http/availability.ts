/**
 * Moves the clients of Connect, gRPC-Web and /kv away from a member that cannot serve. A browser cannot leave a connection by
 * itself, so a load balancer could never move it. Native gRPC and the gateway behave as in etcd.
 *
 * When the outage begins, their connections are retired and their watches end. A client may come back before the balancer has
 * noticed, so each response that fails during the outage closes its connection too.
 */

import type { Context, Next } from "hono";
import type { MemoryBudget } from "../transport/admission/mod.ts";
import { Code, RpcError } from "../transport/rpc/call/mod.ts";
import type { HandlerInfo } from "./connect/mod.ts";
import { KEYS_PATH, problemResponse } from "./keys/mod.ts";
import { StreamResponse } from "./stream/mod.ts";

/** The error that tells clients why the member cannot serve, in a form that can cross threads. */
export type Outage = Pick<RpcError, "message" | "details">;

export class Availability {
  readonly #stopSignal: AbortSignal;
  /** A connection is known by its share of the budget. */
  readonly #movable = new WeakSet<MemoryBudget>();
  /** Aborted during an outage, and when the server stops. */
  #serving = new AbortController();
  #error: RpcError | undefined;

  constructor(stopSignal: AbortSignal) {
    this.#stopSignal = stopSignal;
    stopSignal.addEventListener("abort", () => this.#serving.abort(stopSignal.reason));
  }

  /** Whether the connection has carried a request of Connect, gRPC-Web or /kv. */
  readonly isMovable = (connection: MemoryBudget): boolean => this.#movable.has(connection);

  setOutage(outage: Outage | undefined): void {
    if (this.#stopSignal.aborted) return;
    if (this.#error !== undefined) this.#serving = new AbortController();
    this.#error = outage && new RpcError(Code.UNAVAILABLE, outage.message, outage.details);
    if (this.#error !== undefined) this.#serving.abort(this.#error);
  }

  /** Runs around each request of those protocols. */
  async guard(context: Pick<Context<{ Bindings: HandlerInfo }>, "req" | "res" | "env">, next: Next): Promise<void> {
    const { req: request, env: info } = context;
    const isKeys = request.path === KEYS_PATH, wantsLeader = request.header("hasleader") === "true";
    this.#movable.add(info.budget);
    // Even a watch gets 503. An `EventSource` cannot send the header, and the proxy that has added it tries another member.
    if (this.#error !== undefined && isKeys && wantsLeader) context.res = problemResponse(this.#error, request.method);
    else await next();
    const response = context.res;
    if (response instanceof StreamResponse && (isKeys || wantsLeader)) response.endWatchAt(this.#serving.signal);
    if (this.#error !== undefined && !isServed(response, info)) response.headers.set("connection", "close");
  }
}

/** Serializable reads need no quorum, and must not cost a handshake each. The outcome of a stream is not known yet. */
function isServed(response: Response, { failureCode }: HandlerInfo): boolean {
  if (response instanceof StreamResponse || response.status >= 500) return false;
  return failureCode !== Code.UNAVAILABLE && failureCode !== Code.DEADLINE_EXCEEDED;
}
