/** An exchange of the HTTP/2 engine as a fetch request and response. */

import { type MemoryBudget, STALL_PROGRESS_MIN } from "../transport/admission/mod.ts";
import { utf8 } from "../base/bytes.ts";
import {
  HTTP2_CONNECTION_COST,
  HTTP2_EXCHANGE_COST,
  HTTP2_STREAM_COST,
  HTTP_FIELDS_MAX,
  TOO_MANY_FIELDS,
} from "./limits.ts";
import type { HttpField } from "../io/net.ts";
import type { Http2Exchange } from "../transport/rpc/http2/mod.ts";
import { isFromBrowser } from "./access.ts";
import type { HttpApp } from "./app.ts";
import { ExchangeRequest } from "./exchange_request.ts";
import { refusalOf, TOO_MANY_REQUESTS } from "./refusals.ts";
import { applicationUrl } from "./request_head.ts";
import { type Outlet, type OutletListener, sendResponse, StreamResponse } from "./stream/mod.ts";

const TEXT_HEADERS: readonly HttpField[] = [["content-type", "text/plain; charset=utf-8"]];

/** Responds to one exchange. `budget` is the share of its connection. Never rejects. */
export async function serveExchange(app: HttpApp, exchange: Http2Exchange, budget: MemoryBudget): Promise<void> {
  if (exchange.headers.length > HTTP_FIELDS_MAX) return refuse(exchange, 431, utf8(TOO_MANY_FIELDS));
  const gone = new AbortController();
  exchange.onAbort(() => gone.abort());
  const request = requestOf(exchange, gone.signal);
  if (request === undefined) return refuse(exchange, 400, utf8("400 Bad Request"));
  // The connection tells; the client's own `:scheme` proves nothing.
  const { method, path: rawPath } = exchange, isSecure = exchange.security !== undefined;
  if (!budget.tryReserve(HTTP2_EXCHANGE_COST)) {
    const refusal = refusalOf(TOO_MANY_REQUESTS, { method, rawPath, isSecure, headers: request.headers }, app.access);
    return refuse(exchange, refusal.status, refusal.body, [...refusal.headers]);
  }
  try {
    const response = await app.fetch(request, {
      peer: exchange.remoteAddress,
      httpVersion: "2",
      rawPath,
      host: request.headers.get("host") ?? "",
      isSecure,
      isBrowser: isFromBrowser((name) => request.headers.get(name)),
      budget,
    });
    if (response.headers.get("connection") === "close") exchange.drainConnection();
    const outlet = response instanceof StreamResponse
      ? new StreamOutlet(exchange, budget)
      : new ExchangeOutlet(exchange);
    await sendResponse(response, outlet);
  } catch {
    // The application handles its own failures.
    exchange.abort();
  } finally {
    budget.release(HTTP2_EXCHANGE_COST);
  }
}

function refuse(
  exchange: Http2Exchange,
  status: number,
  body: Uint8Array,
  headers: readonly HttpField[] = TEXT_HEADERS,
): void {
  exchange.respond(status, headers);
  exchange.write(body);
  exchange.end();
}

function requestOf(exchange: Http2Exchange, signal: AbortSignal): Request | undefined {
  const headers = new Headers();
  try {
    for (const [name, value] of exchange.headers) {
      if (!name.startsWith(":")) headers.append(name, value);
    }
    if (exchange.authority !== "") headers.set("host", exchange.authority);
    const url = applicationUrl(exchange.path.startsWith("/") ? exchange.path : "/");
    const { method } = exchange;
    if (method !== "GET" && method !== "HEAD") return new ExchangeRequest(exchange, url, headers, signal);
    ignoreBody(exchange);
    return new Request(url, { method, headers, signal });
  } catch {
    // fetch refuses such a name, value or URL.
    return undefined;
  }
}

function ignoreBody(exchange: Http2Exchange): void {
  exchange.onData(() => {});
  exchange.onEnd(() => {});
}

class ExchangeOutlet implements Outlet {
  readonly cost: number;
  readonly #exchange: Http2Exchange;

  constructor(exchange: Http2Exchange, cost = 0) {
    this.#exchange = exchange;
    this.cost = cost;
  }

  listen(listener: OutletListener): void {
    this.#exchange.onDrain(() => listener.onDrain());
    this.#exchange.onAbort(() => listener.onGone());
    if (this.#exchange.isClosed) listener.onGone();
  }

  respond(status: number, headers: Headers): void {
    const fields: HttpField[] = [["date", new Date().toUTCString()]];
    for (const [name, value] of headers) {
      // RFC 9113, section 8.2.2: fields of a connection have no place in HTTP/2.
      if (name !== "connection" && name !== "transfer-encoding" && name !== "keep-alive") fields.push([name, value]);
    }
    this.#exchange.respond(status, fields);
  }

  write(bytes: Uint8Array): boolean {
    // The abort may come some turns after the connection is lost.
    return this.#exchange.write(bytes) && !this.#exchange.isClosed;
  }

  end(): void {
    this.#exchange.end();
  }

  abort(): void {
    this.#exchange.abort();
  }
}

/** What cannot be sent at once is queued without a copy, so the paused watchers of an event share it. */
class StreamOutlet extends ExchangeOutlet {
  readonly #exchange: Http2Exchange;
  readonly #budget: MemoryBudget;

  constructor(exchange: Http2Exchange, budget: MemoryBudget) {
    super(exchange, exchange.releaseRequest() + HTTP2_STREAM_COST + (exchange.isAlone ? HTTP2_CONNECTION_COST : 0));
    this.#exchange = exchange;
    this.#budget = budget;
  }

  override write(bytes: Uint8Array): boolean {
    if (this.#exchange.tryWriteNow(bytes)) return true;
    this.#queue(bytes);
    return false;
  }

  #queue(bytes: Uint8Array): void {
    const unsent = this.#budget.holdUnsent?.(() => {
      this.#exchange.abort();
      this.#exchange.abortListener?.();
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
    this.#exchange.writeBody({ size: bytes.length, read, close: () => unsent?.end() });
  }
}
