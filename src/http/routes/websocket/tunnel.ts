/**
 * Tunnels a response stream through a WebSocket, so that it does not use up one of a browser's six HTTP/1.1 connections
 * per host. `base/tunnel` defines the protocol.
 */

import type { MiddlewareHandler } from "hono";
import { utf8, utf8Text } from "../../../base/bytes.ts";
import { listOf } from "../../../base/text/header_values.ts";
import { TUNNEL_PROTOCOL, TUNNEL_WINDOW_SIZE } from "../../../base/tunnel.ts";
import type { Clock } from "../../../io/clock.ts";
import type { HttpField } from "../../../io/net.ts";
import {
  type ChunkReader,
  type HttpApp,
  type HttpEnvironment,
  type HttpRequest,
  type OutletListener,
  serveRequest,
} from "../../exchange/mod.ts";
import { type WebSocketConnection, WebSocketOutlet } from "./connection.ts";
import { CloseCode, Opcode } from "./frames.ts";
import { isWebSocket, postOf, upgradeResponse } from "./upgrade.ts";

const PATH = /^(?:\/console\/api)?\/keelson\.v1\./;
/** The headers that a page may set in its tunneled request, as it could with `fetch`. */
const PAGE_HEADERS = ["content-type", "connect-protocol-version", "token", "hasleader"];
/** The headers that are taken only from the handshake, so that a page cannot forge them. */
const BROWSER_HEADERS = ["origin", "cookie"];
const HEADERS_SIZE_MAX = 16 * 1024;
/** The timeout for each of the two messages of a tunneled request: its headers and its body. */
const MESSAGE_MS_MAX = 60_000;

/**
 * Accepts a tunnel from any origin and passes its request to `app`, which checks it. A page can thus read a refusal.
 */
export function tunnel(app: HttpApp): MiddlewareHandler<HttpEnvironment> {
  return ({ env: request }, next) => {
    const isTunnel = isWebSocket(request) &&
      listOf(request.headers.get("sec-websocket-protocol")).includes(TUNNEL_PROTOCOL) &&
      PATH.test(request.sentPath);
    if (!isTunnel) return next();
    return Promise.resolve(upgradeResponse(request, TUNNEL_PROTOCOL, (connection) => serve(app, request, connection)));
  };
}

async function serve(app: HttpApp, handshake: HttpRequest, connection: WebSocketConnection): Promise<void> {
  const fields = fieldsOf(handshake, await receive(connection, handshake.clock));
  const message = fields && await receive(connection, handshake.clock);
  if (fields === undefined || message === undefined) return connection.close(CloseCode.PROTOCOL_ERROR);
  const outlet = new TunnelOutlet(connection);
  // Reading the next message releases the memory reserved for the body, so acknowledgments are read only after the body
  // has been passed on.
  const body = {
    read: (take: ChunkReader) =>
      connection.pass(message, take, handshake).finally(() => void outlet.takeAcknowledgements()),
  };
  await serveRequest(app, postOf(handshake, fields, body, outlet));
}

/** Returns the next message, or undefined if the client has left or timed out. A timeout closes the connection. */
function receive(connection: WebSocketConnection, clock: Clock): Promise<Uint8Array | undefined> {
  const timer = clock.after(MESSAGE_MS_MAX, () => connection.close(CloseCode.PROTOCOL_ERROR));
  return connection.next().finally(() => timer.cancel());
}

class TunnelOutlet extends WebSocketOutlet implements OutletListener {
  #listener: OutletListener | undefined = undefined;
  #unacknowledgedSize = 0;

  override listen(listener: OutletListener): void {
    this.#listener = listener;
    super.listen(this);
  }

  respond(status: number): void {
    const text = utf8(String(status));
    this.connection.beginFrame(Opcode.TEXT, text.length);
    this.connection.write(text);
  }

  write(bytes: Uint8Array): boolean {
    this.connection.beginFrame(Opcode.BINARY, bytes.length);
    const isFlowing = this.connection.write(bytes);
    this.#unacknowledgedSize += bytes.length;
    this.connection.awaitsClient = !this.#isWindowOpen;
    return isFlowing && this.#isWindowOpen;
  }

  onDrain(): void {
    if (this.#isWindowOpen) this.#listener?.onDrain();
  }

  onGone(): void {
    this.#listener?.onGone();
  }

  get #isWindowOpen(): boolean {
    return this.#unacknowledgedSize < TUNNEL_WINDOW_SIZE;
  }

  /**
   * Reads acknowledgments even while the tunnel's flow-control window is open, since pings and the close frame would
   * otherwise go unseen.
   */
  async takeAcknowledgements(): Promise<void> {
    while (await this.connection.next() !== undefined) {
      if (this.#isWindowOpen) continue;
      this.#unacknowledgedSize = 0;
      this.connection.awaitsClient = false;
      this.onDrain();
    }
  }
}

/** Returns the headers of the tunneled request, or undefined if their message is missing or malformed. */
function fieldsOf(handshake: HttpRequest, message: Uint8Array | undefined): HttpField[] | undefined {
  if (message === undefined || message.length > HEADERS_SIZE_MAX) return undefined;
  try {
    // Only headers with known names are passed to `Headers` below, because filling it takes quadratic time.
    const json = JSON.parse(utf8Text(message));
    const given: [string, string][] = Array.isArray(json) ? json : Object.entries(json);
    return [
      ...new Headers(given.filter(([name]) => PAGE_HEADERS.includes(name.toLowerCase()))),
      ...[...handshake.headers].filter(([name]) => BROWSER_HEADERS.includes(name)),
    ];
  } catch {
    return undefined;
  }
}
