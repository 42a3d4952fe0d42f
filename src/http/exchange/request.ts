import type { Clock } from "../../io/clock.ts";
import type { HttpField } from "../../io/net.ts";
import { type MemoryBudget, type Pacing, Reservation, Scheduler } from "../../transport/admission/mod.ts";
import type { Http1Exchange } from "../../transport/http1/mod.ts";
import type { Outlet, OutletListener } from "./outlet.ts";
import { routeOf } from "./paths.ts";
import type { RequestBody } from "./request_body.ts";

/** The minimum memory counted for a request. It covers ordinary headers and a small response. */
export const HTTP_REQUEST_COST = 4 * 1024;
/** The overhead of each header field. It matters only if the headers together cost more than HTTP_REQUEST_COST. */
const FIELD_COST = 64;

/** A scope, such as a request, that closes the resources passed to `keep` when it ends. */
export type Lifetime = Pick<Reservation, "isOver" | "keep">;

/** What a transport knows of a request. */
export interface RequestSource {
  readonly method: string;
  /** Path and query as the client sent them. */
  readonly target: string;
  /** The Host header or :authority. It is empty if the request has neither, which never happens with a browser. */
  readonly host: string;
  readonly fields: readonly HttpField[];
  readonly version: "1.0" | "1.1" | "2";
  /** The client's address, such as "127.0.0.1:41234", or "@" on a Unix socket. */
  readonly peer: string;
  /** Whether the connection is encrypted, whatever the request says. */
  readonly isSecure: boolean;
  /** The connection's share of the memory budget, to which the request's memory is charged. */
  readonly budget: MemoryBudget;
  readonly clock: Clock;
  readonly body: RequestBody;
  readonly outlet: Outlet;
  /** The underlying HTTP/1.1 exchange, if the request may be upgraded to a WebSocket. */
  readonly upgradable?: Http1Exchange;
  /** Whether a browser may have sent the request. Default: inferred from its headers. */
  readonly isBrowser?: boolean;
}

/** One request, from its head until its response has been taken or its stream has begun. Routes get it as `c.env`. */
export class HttpRequest implements Lifetime, OutletListener, Pacing {
  readonly method: string;
  readonly target: string;
  /** `target` without its query. */
  readonly sentPath: string;
  /** The decoded path, by which routes are chosen. */
  readonly path: string;
  readonly host: string;
  /** The headers by lowercase name. The values of a repeated name are joined. */
  readonly headers: Map<string, string> = new Map();
  readonly version: RequestSource["version"];
  readonly peer: string;
  readonly isSecure: boolean;
  readonly isBrowser: boolean;
  readonly budget: MemoryBudget;
  readonly clock: Clock;
  readonly body: RequestBody;
  readonly outlet: Outlet;
  readonly upgradable: Http1Exchange | undefined;
  /** Headers that middleware adds to whichever response this request gets. */
  responseFields: readonly HttpField[] = [];
  /**
   * The gRPC code if the request's unary call has failed. The HTTP status cannot tell, since gRPC-Web uses 200 even
   * then.
   */
  failureCode: number | undefined = undefined;
  readonly #held: Reservation;
  readonly #cost: number;
  #onDrain: (() => void) | undefined = undefined;

  constructor(source: RequestSource) {
    const { target, host } = source;
    const queryStart = target.indexOf("?");
    const { headers } = this;
    let fieldsCost = target.length;
    for (const field of source.fields) {
      const name = field[0];
      const value = field[1];
      const earlier = headers.get(name);
      headers.set(name, earlier === undefined ? value : earlier + (name === "cookie" ? "; " : ", ") + value);
      fieldsCost += FIELD_COST + name.length + value.length;
    }
    if (host !== "") headers.set("host", host);
    this.method = source.method;
    this.target = target;
    this.sentPath = queryStart < 0 ? target : target.slice(0, queryStart);
    this.path = routeOf(this.sentPath);
    this.host = host;
    this.version = source.version;
    this.peer = source.peer;
    this.isSecure = source.isSecure;
    this.isBrowser = source.isBrowser ?? isFromBrowser(headers);
    this.budget = source.budget;
    this.clock = source.clock;
    this.body = source.body;
    this.outlet = source.outlet;
    this.upgradable = source.upgradable;
    this.#held = new Reservation(source.budget);
    this.#cost = Math.max(HTTP_REQUEST_COST, fieldsCost);
  }

  /** Reserves memory for the request in its connection's budget. Returns false if the memory is refused. */
  tryAdmit(): boolean {
    return this.#held.tryHold(this.#cost);
  }

  /** The response is complete or has become a stream, or the client has left. */
  get isOver(): boolean {
    return this.#held.isOver;
  }

  keep(resource: { close(): void }): void {
    this.#held.keep(resource);
  }

  end(): void {
    this.#held.end();
  }

  /** Yields to other work, and resolves when the scheduler next runs this client. */
  wait(): Promise<void> {
    return Scheduler.of(this.clock).wait(this.budget.time);
  }

  /** Like `wait`, but returns undefined if this client still has CPU time left. */
  pace(): Promise<void> | undefined {
    return Scheduler.of(this.clock).pace(this.budget.time);
  }

  /** Call this after a write has returned false. It resolves when the outlet accepts more, or the client has left. */
  drained(): Promise<void> {
    return this.isOver ? Promise.resolve() : new Promise((resolve) => this.#onDrain = resolve);
  }

  onDrain(): void {
    this.#onDrain?.();
    this.#onDrain = undefined;
  }

  onGone(): void {
    this.body.cancel?.();
    this.end();
    this.onDrain();
  }
}

/**
 * Whether a browser may have sent a request with these headers. A page cannot remove Origin from a request that writes.
 * On a GET it can suppress Referer and, in some browsers, replace User-Agent, but Accept-Language stays. Node's fetch
 * sends that too, together with a lone Sec-Fetch-Mode, which no page can produce.
 */
function isFromBrowser(headers: ReadonlyMap<string, string>): boolean {
  return headers.has("origin") || headers.has("referer") || headers.has("sec-fetch-site") ||
    headers.get("user-agent")?.startsWith("Mozilla/") === true ||
    headers.has("accept-language") && !headers.has("sec-fetch-mode");
}
