/**
 * HTTP/1.1 on streams that the listener has accepted. node:http parses, @hono/node-server adapts, and this file adds
 * the limits that node lacks: on the time for a header block, on clients that stall, and on responses to input that
 * is not HTTP. Idle connections stay open, as in etcd.
 */

import type { Buffer } from "node:buffer";
import type { IncomingMessage, OutgoingHttpHeaders, Server, ServerResponse } from "node:http";
import process from "node:process";
import type { Duplex } from "node:stream";
import { RESPONSE_ALREADY_SENT } from "@hono/node-server/utils/response";
import { type Budget, type BudgetShare, Scheduler, STALL_MS, STALL_PROGRESS_MIN } from "../transport/admission/mod.ts";
import { HTTP_HEADER_SIZE_MAX } from "../transport/rpc/http2/mod.ts";
import { HTTP_HEADER_TIMEOUT_MS } from "../base/limits.ts";
import { HTTP_FIELDS_MAX, HTTP_REQUEST_COST, TOO_MANY_FIELDS } from "./limits.ts";
import { type Clock, within } from "../io/clock.ts";
import type { ByteStream } from "../io/net.ts";
import type { HttpApp, RequestInfo } from "./app.ts";
import { isFromBrowser } from "./access.ts";
import { pauseWhileBodyIsUnread } from "./body_back_pressure.ts";
import { ChunkedOutlet } from "./chunked_outlet.ts";
import { isBetweenRequests, noteUpgradeOffer, parseBeyondDeclinedUpgrades } from "./declined_upgrades.ts";
import { SocketDuplex } from "./duplex.ts";
import { isGatewayTarget, serveWebSocket } from "./gateway/mod.ts";
import { lastResponse, TOO_MANY_REQUESTS } from "./refusals.ts";
import { Http1Socket } from "./socket.ts";
import { ReadyResponse, StreamResponse } from "./stream/mod.ts";
import { isTunnel, serveTunnel, WebSocketConnection } from "./websocket/mod.ts";
import { applicationUrl, hasKnownFraming, readTarget, type RequestTarget } from "./request_head.ts";

/** A connection is dropped if its client stalls for so long in a response of known length. */
const HTTP_WRITE_STALL_MS = 60_000;

const SWEEP_MS = 1000;
/** Only one in so many sweeps visits the streams, unless calls wait for memory. */
const STREAM_SWEEP_COUNT = 15;

/** The largest body that is copied so that it leaves in one write with its head. */
const JOINED_BODY_SIZE_MAX = 16 * 1024;

type Adapter = (incoming: AdaptedMessage, outgoing: ServerResponse) => Promise<void>;
type AdaptedMessage = IncomingMessage & { readonly info: RequestInfo };

/** Time limits; base/limits has the defaults. */
export interface Http1Patience {
  readonly headerTimeoutMs?: number;
  readonly writeStallMs?: number;
}

interface Connection {
  /** Undefined while node:http has no part in the connection: during a stream, and after an upgrade. */
  duplex: SocketDuplex | undefined;
  /** Monotonic time since which the connection waits for a request; undefined while one is served. */
  waitsSinceMs: number | undefined;
  /** The bytes that had been read when the last request was over. While no more have come, the connection is idle. */
  idleSize: number;
  /** The request that is being served. */
  incoming: IncomingMessage | undefined;
  /** The response that node:http waits for while a stream is sent in its place. */
  outgoing: ServerResponse | undefined;
  webSocket: WebSocketConnection | undefined;
  /** When the connection last made progress or did not wait for its client, and the bytes that it had moved by then. */
  movedMs: number;
  movedSize: number;
  /** Requests that arrived before the previous one got its response, and the number of all requests in progress. */
  readonly waiting: (() => void)[];
  requestCount: number;
  /** What the request that is being served counts in the budget. A stream counts its own memory. */
  requestCost: number;
  /** It closes once its requests have been served. */
  isRetired?: true;
}

export class Http1Server {
  /** Both are made when first needed: loading their modules would be a tenth of the CPU time of a start. */
  #server: Server | undefined;
  #adapter: Adapter | undefined;
  readonly #app: HttpApp;
  readonly #budget: Budget;
  readonly #connections = new Map<Http1Socket, Connection>();
  /** Those that carried no stream at their last sweep, or have ended it since. */
  readonly #timed = new Map<Http1Socket, Connection>();
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #sweep: ReturnType<typeof setInterval>;
  readonly #headerTimeoutMs: number;
  readonly #writeStallMs: number;
  #sweepCount = 0;
  #isStopping = false;
  #whenEmpty: (() => void) | undefined;

  constructor(app: HttpApp, budget: Budget, clock: Clock, patience: Http1Patience = {}) {
    this.#app = app;
    this.#budget = budget;
    this.#clock = clock;
    this.#scheduler = Scheduler.of(clock);
    this.#headerTimeoutMs = patience.headerTimeoutMs ?? HTTP_HEADER_TIMEOUT_MS;
    this.#writeStallMs = patience.writeStallMs ?? HTTP_WRITE_STALL_MS;
    this.#sweep = setInterval(
      () => this.#sweepConnections(),
      Math.min(SWEEP_MS, this.#headerTimeoutMs, this.#writeStallMs),
    );
    this.#sweep.unref();
  }

  async #loadAdapter(): Promise<Adapter> {
    const { getRequestListener } = await import("@hono/node-server");
    return this.#adapter ??= getRequestListener(async (request, env) => {
      const incoming = env.incoming as IncomingMessage as AdaptedMessage;
      const fetched = await this.#app.fetch(request, incoming.info);
      const response = fetched instanceof ReadyResponse ? fetched.withBody() : fetched;
      const outgoing = env.outgoing as ServerResponse;
      if (response instanceof StreamResponse) this.#stream(response, incoming, outgoing);
      else {
        joinHeadAndBody(outgoing, duplexOf(incoming));
        if (!isShort(response.headers.get("content-length"))) return response;
        // The adapter would read it through a web stream, which costs more.
        const body = await response.bytes();
        outgoing.writeHead(response.status, Object.fromEntries(response.headers)).end(body);
      }
      return RESPONSE_ALREADY_SENT;
    }, { overrideGlobalObjects: false, autoCleanupIncoming: false });
  }

  #createServer(): Server {
    const listener = (incoming: IncomingMessage, outgoing: ServerResponse): unknown => {
      if (incoming.rawHeaders.length > 2 * HTTP_FIELDS_MAX) return refuseHead(outgoing, TOO_MANY_FIELDS);
      const target = readTarget(incoming);
      if (typeof target === "string") return refuseHead(outgoing, `400 Bad Request: ${target}`);
      if (!hasKnownFraming(incoming)) return refuseHead(outgoing, "501 Not Implemented: unsupported transfer encoding");
      if (target.rawPath === "*") return incoming.method === "OPTIONS" ? outgoing.end() : refuseHead(outgoing);
      const adapted = Object.assign(incoming, { info: infoOf(incoming, target), url: applicationUrl(target.rawPath) });
      if (this.#adapter !== undefined) return this.#adapter(adapted, outgoing);
      const duplex = duplexOf(incoming);
      return this.#loadAdapter().then((adapter) => duplex.destroyed ? undefined : adapter(adapted, outgoing));
    };
    const server = process.getBuiltinModule("node:http").createServer({
      maxHeaderSize: HTTP_HEADER_SIZE_MAX,
      keepAliveTimeout: 0,
      requestTimeout: 0,
      // `readTarget` checks it, with Go's text.
      requireHostHeader: false,
      // Node does not read the body of a request that it hands over as an upgrade.
      shouldUpgradeCallback: (incoming) => noteUpgradeOffer(incoming, this.#webSocketServiceOf(incoming) !== undefined),
    });
    // By default node drops the header fields beyond a count, even one that announces a body.
    server.maxHeadersCount = 0;
    // A server that does not listen by itself would close each connection after its first response.
    Object.defineProperty(server, "listening", { get: () => !this.#isStopping });
    server.on("request", (incoming: IncomingMessage, outgoing: ServerResponse) => {
      const duplex = duplexOf(incoming), { socket } = duplex;
      pauseWhileBodyIsUnread(incoming);
      this.#serveInTurn(socket, incoming, (connection) => {
        duplex.isResponseDue = true;
        connection.incoming = incoming;
        if (this.#isStopping) outgoing.setHeader("connection", "close");
        outgoing.on("close", () => {
          if (connection.duplex !== duplex) return;
          duplex.isMuted = false;
          // The handler may not have wanted all of the request: the client, too large a value on a slow line, still sends
          // it, and its next request after it. #sweepConnections limits how long.
          if (!incoming.complete) incoming.once("end", () => connection.idleSize = socket.bytesRead);
          // Its reader would pause it again.
          incoming.removeAllListeners("data").resume();
          this.#served(socket);
        });
        void listener(incoming, outgoing);
      });
    });
    server.on("upgrade", (incoming: IncomingMessage, duplex: SocketDuplex, head: Buffer) => {
      this.#serveInTurn(duplex.socket, incoming, (connection) => this.#upgrade(connection, incoming, head));
    });
    server.on("clientError", (error: Error & { code?: string }, socket: Duplex) => refuse(socket, error.code));
    return server;
  }

  /** Takes over a connection from which `head` was already read, and its share of the budget. */
  serve(stream: ByteStream, head: Uint8Array, share: BudgetShare = this.#budget.share(stream.remoteAddress)): void {
    if (this.#isStopping) {
      share.close();
      stream.destroy();
      return;
    }
    const socket = new Http1Socket(stream, share, this.#scheduler, this.#onClosed);
    const nowMs = performance.now();
    const connection: Connection = {
      duplex: this.#attach(socket),
      waitsSinceMs: nowMs,
      idleSize: -1,
      incoming: undefined,
      outgoing: undefined,
      webSocket: undefined,
      movedMs: nowMs,
      movedSize: 0,
      waiting: [],
      requestCount: 0,
      requestCost: HTTP_REQUEST_COST,
    };
    this.#connections.set(socket, connection);
    this.#timed.set(socket, connection);
    socket.onData(head);
  }

  /** Lets node:http read requests from `socket`. */
  #attach(socket: Http1Socket): SocketDuplex {
    const duplex = new SocketDuplex(socket);
    duplex.on("error", ignore); // "close" follows
    (this.#server ??= this.#createServer()).emit("connection", duplex);
    parseBeyondDeclinedUpgrades(duplex);
    return duplex;
  }

  /** Frees what node:http and fetch keep for a connection and its request, which is several times what a watch needs. */
  #detach(connection: Connection): void {
    const duplex = connection.duplex!;
    connection.duplex = connection.incoming = undefined;
    duplex.release();
  }

  readonly #onClosed = (socket: Http1Socket): void => {
    const { duplex, requestCount, requestCost } = this.#connections.get(socket)!;
    this.#connections.delete(socket);
    this.#timed.delete(socket);
    duplex?.destroy();
    for (let i = 0; i < requestCount; i++) socket.budget.endCall(i === 0 ? requestCost : HTTP_REQUEST_COST);
    socket.budget.close();
    if (this.#connections.size === 0) this.#whenEmpty?.();
  };

  /** Closes the chosen connections, each after the requests that are in progress on it. */
  retire(isChosen: (share: BudgetShare) => boolean): void {
    for (const [socket, connection] of this.#connections) {
      if (!isChosen(socket.budget)) continue;
      connection.isRetired = true;
      if (connection.waitsSinceMs !== undefined) socket.destroySoon();
    }
  }

  /** Serves what is in progress for at most `deadlineMs`, then drops it. */
  async stop(deadlineMs: number): Promise<void> {
    this.#isStopping = true;
    clearInterval(this.#sweep);
    for (const [socket, { waitsSinceMs }] of this.#connections) {
      if (waitsSinceMs !== undefined) socket.destroySoon();
    }
    if (this.#connections.size === 0) return;
    await within(this.#clock, deadlineMs, new Promise<void>((resolve) => this.#whenEmpty = resolve));
    for (const socket of this.#connections.keys()) socket.destroy();
  }

  /**
   * Runs `serve` when all earlier requests were served and their responses taken. Node would handle everything that a
   * client sends at once: each request takes a few bytes, and each response may be large and wait for the client.
   */
  #serveInTurn(socket: Http1Socket, incoming: IncomingMessage, serve: (connection: Connection) => void): void {
    const connection = this.#connections.get(socket);
    if (connection === undefined) return;
    if (!socket.budget.tryBeginCall(HTTP_REQUEST_COST)) {
      // Behind another response, a refusal would be taken for a part of that.
      return connection.requestCount === 0 ? this.#refuse(socket, incoming) : socket.destroy();
    }
    connection.requestCount++;
    if (connection.waitsSinceMs !== undefined) {
      connection.waitsSinceMs = undefined;
      serve(connection);
    } else {
      connection.waiting.push(() => serve(connection));
      socket.holdInput();
    }
  }

  /** The rest of the request is read and dropped, or a reset could hide the response. */
  #refuse(socket: Http1Socket, { method = "", url = "", headers }: IncomingMessage): void {
    const get = (name: string) => headers[name]?.toString() ?? null;
    const request = { method, rawPath: url, isSecure: socket.isSecure, headers: { get } };
    socket.write(lastResponse(TOO_MANY_REQUESTS, request, this.#app.access));
    socket.end();
    socket.reader = { onInput: () => true, onInputEnd: () => socket.destroySoon() };
  }

  /** The current request has got its response. */
  #served(socket: Http1Socket): void {
    const connection = this.#connections.get(socket);
    if (connection === undefined) return;
    socket.budget.endCall(connection.requestCost);
    if (connection.requestCost === 0) this.#timed.set(socket, connection);
    connection.requestCost = HTTP_REQUEST_COST;
    connection.requestCount--;
    connection.incoming = undefined;
    connection.idleSize = socket.bytesRead;
    socket.mayStall = false;
    if (connection.waiting.length > 0) {
      // In a later turn of the event loop. Otherwise a client that sends thousands of requests at once would keep all
      // others waiting.
      this.#scheduler.later(socket.budget.time, () => this.#serveWaiting(socket));
      return;
    }
    connection.waitsSinceMs = performance.now();
    // All of its requests have been served.
    if (this.#isStopping || connection.isRetired || socket.budget.isSurplus) socket.destroySoon();
  }

  #serveWaiting(socket: Http1Socket): void {
    const waiting = this.#connections.get(socket)?.waiting;
    if (waiting === undefined) return;
    waiting.shift()!();
    if (waiting.length === 0) socket.releaseInput();
  }

  /** Sends a stream past node:http, and takes the connection from it unless the client has sent more than this request. */
  #stream(response: StreamResponse, incoming: IncomingMessage, outgoing: ServerResponse): void {
    const duplex = duplexOf(incoming), { socket } = duplex;
    const connection = this.#connections.get(socket);
    if (connection === undefined) return;
    const isChunked = incoming.httpVersion !== "1.0";
    const isLast = !isChunked || !outgoing.shouldKeepAlive || this.#isStopping ||
      response.headers.get("connection") === "close";
    outgoing.shouldKeepAlive = !isLast;
    connection.outgoing = outgoing;
    duplex.isMuted = true;
    const detach = (): void => {
      if (connection.outgoing !== outgoing || socket.isClosed || connection.waiting.length > 0) return;
      if (duplex.readableLength > 0 || duplex.readableEnded || !isBetweenRequests(duplex)) return;
      connection.outgoing = undefined;
      this.#detach(connection);
      releaseRequest(socket, connection);
    };
    if (incoming.method === "GET") incoming.resume();
    // A short stream, such as one renewal of a lease, has ended by then.
    if (incoming.readableEnded) this.#clock.defer(detach);
    else incoming.once("end", () => this.#clock.defer(detach));
    response.sendTo(new ChunkedOutlet(socket, isChunked, isLast, this.#endStream.bind(this, socket, isLast)));
  }

  #endStream(socket: Http1Socket, isLast: boolean): void {
    const connection = this.#connections.get(socket);
    if (connection === undefined) return;
    const { duplex, outgoing } = connection;
    connection.outgoing = undefined;
    socket.writer = duplex;
    if (outgoing !== undefined) return void outgoing.end();
    this.#served(socket);
    if (isLast || this.#isStopping || connection.isRetired || socket.budget.isSurplus) return socket.destroySoon();
    connection.duplex = this.#attach(socket);
    socket.resumeInput();
  }

  /** Drops connections that keep us waiting: for the rest of a request, or for the client to read. */
  #sweepConnections(): void {
    const nowMs = performance.now();
    const isStuck = this.#budget.pollStuck(this.#clock.monotonicMs());
    this.#budget.unsent.trim(nowMs);
    const areCallsWaiting = this.#budget.waitingCount > 0;
    const isFull = ++this.#sweepCount % STREAM_SWEEP_COUNT === 0 || areCallsWaiting;
    for (const [socket, connection] of isFull ? this.#connections : this.#timed) {
      // A stream has no time limit, unless it is in the way.
      if (connection.requestCost === 0 && socket.mayStall) this.#timed.delete(socket);
      const isUnread = socket.isBlocked;
      const waitsForClient = isUnread || awaitsInput(socket, connection);
      const movedSize = socket.bytesWritten + (isUnread ? 0 : socket.bytesRead);
      if (!waitsForClient || Math.abs(movedSize - connection.movedSize) >= STALL_PROGRESS_MIN) {
        connection.movedMs = nowMs;
        connection.movedSize = movedSize;
      }
      if (connection.waitsSinceMs !== undefined && socket.bytesRead === connection.idleSize) {
        connection.waitsSinceMs = nowMs;
      }
      const stalledMs = nowMs - connection.movedMs;
      if (!isUnread) socket.budget.refuseBlockingRequests(stalledMs);
      const isInTheWay = isStuck && stalledMs >= STALL_MS && socket.budget.isInTransit;
      if (isInTheWay) socket.budget.noteRefusal();
      const isLate = nowMs - (connection.waitsSinceMs ?? nowMs) > this.#headerTimeoutMs;
      if (isInTheWay || isLate || isUnread && !socket.mayStall && stalledMs > this.#writeStallMs) socket.destroy();
    }
  }

  /**
   * Undefined: the request is served as if it had offered no upgrade. That is so for other protocols, such as h2c, and for a
   * client that may not call and gets its refusal that way. A tunnel carries the response to its request, a refusal too.
   */
  #webSocketServiceOf(incoming: IncomingMessage): typeof serveWebSocket | undefined {
    const { method, headers } = incoming;
    if (method !== "GET" || headers.upgrade?.toLowerCase() !== "websocket") return undefined;
    const target = readTarget(incoming);
    if (typeof target === "string") return undefined;
    if (isTunnel(target.rawPath, headers["sec-websocket-protocol"])) return serveTunnel;
    const isGateway = isGatewayTarget(target.rawPath);
    return isGateway && this.#app.admits(infoOf(incoming, target), headers.origin ?? null) ? serveWebSocket : undefined;
  }

  #upgrade(connection: Connection, incoming: IncomingMessage, head: Buffer): void {
    const serve = this.#webSocketServiceOf(incoming)!, { socket } = duplexOf(incoming);
    const info = infoOf(incoming, readTarget(incoming) as RequestTarget);
    const request = {
      url: applicationUrl(info.rawPath),
      header: (name: string) => {
        const value = incoming.headers[name];
        return Array.isArray(value) ? value.join(", ") : value;
      },
    };
    socket.mayStall = true;
    this.#detach(connection);
    socket.unread(head);
    const webSocket = connection.webSocket = new WebSocketConnection(socket, {
      onStream: releaseRequest.bind(undefined, socket, connection),
      onEnd: this.#served.bind(this, socket),
    });
    // The application handles its own failures.
    serve(webSocket, request, (post) => this.#app.fetch(post, info)).catch(() => socket.destroy());
  }
}

function ignore(): void {}

/** The further requests of a stream are not awaited: its client may be silent, also while the stream waits for memory. */
function awaitsInput(socket: Http1Socket, { webSocket, incoming, outgoing }: Connection): boolean {
  if (!socket.wantsInput) return false;
  // A WebSocket may be idle while it holds nothing that others wait for.
  if (webSocket !== undefined) return webSocket.awaitsClient && socket.budget.isInTransit;
  return incoming?.complete === false && outgoing === undefined;
}

/** The request still counts as an open call, but its memory is gone. */
function releaseRequest({ budget, isClosed }: Http1Socket, connection: Connection): void {
  if (isClosed || connection.requestCount === 0) return;
  budget.release(connection.requestCost);
  connection.requestCost = 0;
}

/** Every socket of node's server is a SocketDuplex. */
function duplexOf(incoming: IncomingMessage): SocketDuplex {
  return incoming.socket as Duplex as SocketDuplex;
}

function infoOf(incoming: IncomingMessage, { host, rawPath }: RequestTarget): RequestInfo {
  const { peer, budget, isSecure } = duplexOf(incoming).socket;
  const isBrowser = isFromBrowser((name) => incoming.headers[name]);
  return { peer, budget, httpVersion: "1.1", rawPath, host, isSecure, isBrowser };
}

function isShort(contentLength: unknown): boolean {
  return Number(contentLength ?? Infinity) <= JOINED_BODY_SIZE_MAX;
}

/**
 * Sends a short response in one write, as Go does. Health checks and scripts read once, or cancel the request as soon as
 * they have the head, and would lose the body.
 */
function joinHeadAndBody(outgoing: ServerResponse, duplex: SocketDuplex): void {
  const { writeHead, write, end } = outgoing;
  const thenUncork = (method: (...args: never[]) => unknown) => (...args: never[]): unknown => {
    queueMicrotask(() => duplex.uncork());
    return method.apply(outgoing, args);
  };
  outgoing.writeHead = ((status: number, headers?: OutgoingHttpHeaders) => {
    duplex.socket.mayStall ||= !duplex.isMuted && headers?.["content-length"] === undefined;
    if (isShort(headers?.["content-length"])) {
      duplex.cork();
      Object.assign(outgoing, { write: thenUncork(write), end: thenUncork(end) });
    }
    return writeHead.call(outgoing, status, headers);
  }) as ServerResponse["writeHead"];
}

/** `text` begins with the status. */
function refuseHead(outgoing: ServerResponse, text: string = "400 Bad Request"): void {
  outgoing.writeHead(parseInt(text), { "content-type": "text/plain; charset=utf-8", "connection": "close" }).end(text);
}

/** Refuses input that is not HTTP, in the form of Go's server, and closes. */
function refuse(socket: Duplex, code: string | undefined): void {
  if (code === "ECONNRESET" || !socket.writable) {
    socket.destroy();
    return;
  }
  const status = code === "HPE_HEADER_OVERFLOW" ? TOO_MANY_FIELDS : "400 Bad Request";
  const head = `HTTP/1.1 ${status}\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n${status}`;
  socket.end(head, () => socket.destroy());
}
