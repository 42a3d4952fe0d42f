/** Wraps an HTTP/1.1 or HTTP/2 exchange in an `HttpRequest` and an `Outlet`. */

import type { Clock } from "../../io/clock.ts";
import type { HttpExchange, HttpField } from "../../io/net.ts";
import { type MemoryBudget, STALL_PROGRESS_MIN } from "../../transport/admission/mod.ts";
import type { Http1Exchange } from "../../transport/http1/mod.ts";
import type { Http2Exchange } from "../../transport/rpc/http2/mod.ts";
import type { Outlet, OutletListener } from "./outlet.ts";
import { HttpRequest, type RequestSource } from "./request.ts";
import { ExchangeBody, NO_BODY } from "./request_body.ts";

/** The memory that each transport holds for one streamed response. */
const HTTP1_STREAM_COST = 2 * 1024;
const HTTP2_STREAM_COST = 512;
/**
 * The additional memory counted for a stream that has its HTTP/2 connection to itself, as a browser's has. A proxy's
 * streams share one connection.
 */
const HTTP2_CONNECTION_COST = 2560;

export function requestOfHttp1(exchange: Http1Exchange, budget: MemoryBudget, clock: Clock): HttpRequest {
  const upgradable = exchange.mayUpgrade ? exchange : undefined;
  const version = exchange.isVersion10 ? "1.0" : "1.1";
  return requestOf(exchange, version, new Http1Outlet(exchange, clock), budget, clock, upgradable);
}

export function requestOfHttp2(exchange: Http2Exchange, budget: MemoryBudget, clock: Clock): HttpRequest {
  return requestOf(exchange, "2", new Http2Outlet(exchange, clock, budget), budget, clock, undefined);
}

function requestOf(
  exchange: HttpExchange,
  version: RequestSource["version"],
  outlet: Outlet,
  budget: MemoryBudget,
  clock: Clock,
  upgradable: Http1Exchange | undefined,
): HttpRequest {
  const { method, path: target, authority: host, headers: fields, remoteAddress: peer, security } = exchange;
  // The body of a GET or HEAD gets no listener, so the exchange discards it.
  const body = method === "GET" || method === "HEAD" ? NO_BODY : new ExchangeBody(exchange);
  const isSecure = security !== undefined;
  return new HttpRequest({
    method,
    target,
    host,
    fields,
    version,
    peer,
    isSecure,
    budget,
    clock,
    body,
    outlet,
    upgradable,
  });
}

let lastDate = { second: NaN, field: ["date", ""] as HttpField };

abstract class ExchangeOutlet<Exchange extends Http1Exchange | Http2Exchange> {
  isTurningAway: (() => boolean) | undefined = undefined;
  protected readonly exchange: Exchange;
  readonly #clock: Clock;

  constructor(exchange: Exchange, clock: Clock) {
    this.exchange = exchange;
    this.#clock = clock;
  }

  listen(listener: OutletListener): void {
    this.exchange.onDrain(() => listener.onDrain());
    this.exchange.onAbort(() => listener.onGone());
    if (this.exchange.isClosed) listener.onGone();
  }

  retireConnection(): void {
    this.exchange.retireConnection();
  }

  respond(status: number, fields: readonly HttpField[]): void {
    if (status >= 500 && this.isTurningAway?.()) this.retireConnection();
    const second = Math.floor(this.#clock.wallMs() / 1000);
    if (second !== lastDate.second) lastDate = { second, field: ["date", new Date(1000 * second).toUTCString()] };
    this.exchange.respond(status, [lastDate.field, ...fields]);
  }

  end(): void {
    this.exchange.end();
  }

  abort(): void {
    this.exchange.abort();
  }
}

class Http1Outlet extends ExchangeOutlet<Http1Exchange> implements Outlet {
  beginStream(): number {
    this.exchange.beginStream();
    return HTTP1_STREAM_COST;
  }

  beginFrame(size: number): void {
    this.exchange.beginChunk(size);
  }

  write(bytes: Uint8Array): boolean {
    return this.exchange.share(bytes);
  }
}

class Http2Outlet extends ExchangeOutlet<Http2Exchange> implements Outlet {
  readonly #budget: MemoryBudget;
  #isStream = false;

  constructor(exchange: Http2Exchange, clock: Clock, budget: MemoryBudget) {
    super(exchange, clock);
    this.#budget = budget;
  }

  beginStream(isWatch: boolean): number {
    const { exchange } = this;
    this.#isStream = true;
    return exchange.beginStream(isWatch) + HTTP2_STREAM_COST + (exchange.isAlone ? HTTP2_CONNECTION_COST : 0);
  }

  write(bytes: Uint8Array): boolean {
    // Check `isClosed` too, since the abort listener may run several event-loop iterations after the connection is
    // lost.
    if (!this.#isStream) return this.exchange.write(bytes) && !this.exchange.isClosed;
    if (this.exchange.tryWriteNow(bytes)) return true;
    this.#queue(bytes);
    return false;
  }

  /** Queues bytes that cannot be sent yet. They are not copied, so all paused watchers of an event share one buffer. */
  #queue(bytes: Uint8Array): void {
    const unsent = this.#budget.holdUnsent?.(() => {
      this.exchange.abort();
      this.exchange.abortListener?.();
    });
    unsent?.keep(bytes.buffer, bytes.buffer.byteLength);
    let position = 0;
    const read = (target: Uint8Array): number => {
      const part = bytes.subarray(position, position + target.length);
      target.set(part);
      if (position % STALL_PROGRESS_MIN + part.length >= STALL_PROGRESS_MIN) unsent?.noteProgress();
      position += part.length;
      return part.length;
    };
    this.exchange.writeBody({ size: bytes.length, read, close: () => unsent?.end() });
  }
}
