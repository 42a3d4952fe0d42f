/** The server's side of `base/tunnel`: a response stream that does not use up one of a browser's six connections. */

import { utf8, utf8Text } from "../../base/bytes.ts";
import { TUNNEL_PROTOCOL, TUNNEL_WINDOW_SIZE } from "../../base/tunnel.ts";
import { WEBSOCKET_STREAM_COST } from "../limits.ts";
import { type Outlet, type OutletListener, sendResponse } from "../stream/mod.ts";
import type { WebSocketConnection, WebSocketRequest } from "./connection.ts";
import { CloseCode, Opcode } from "./frames.ts";

const PATH = /^(?:\/console\/api)?\/keelson\.v1\./;
/** What a page may say for itself, as with `fetch`. */
const PAGE_HEADERS = ["content-type", "connect-protocol-version", "token", "hasleader"];
/** What only the browser may say. */
const BROWSER_HEADERS = ["host", "origin", "cookie"];
const HEADERS_SIZE_MAX = 16 * 1024;
/** Milliseconds in which the client has to send a part of its request. */
const MESSAGE_MS_MAX = 60_000;

export function isTunnel(path: string, protocol: string | undefined): boolean {
  return protocol === TUNNEL_PROTOCOL && PATH.test(path);
}

/** Responds to the upgrade, and serves one request. */
export async function serveTunnel(
  connection: WebSocketConnection,
  handshake: WebSocketRequest,
  handle: (request: Request) => Promise<Response>,
): Promise<void> {
  if (!connection.accept(handshake, TUNNEL_PROTOCOL)) return;
  const headers = headersOf(handshake, await receive(connection));
  const body = headers && await receive(connection);
  if (body === undefined) return connection.close(CloseCode.PROTOCOL_ERROR);
  const init = { method: "POST", headers, body: body as Uint8Array<ArrayBuffer>, signal: connection.signal() };
  const outlet = new TunnelOutlet(connection);
  await sendResponse(await handle(new Request(handshake.url, init)), outlet);
}

/** Undefined: the client has left, or was too slow, which closes the connection. */
function receive(connection: WebSocketConnection): Promise<Uint8Array | undefined> {
  const timer = setTimeout(() => connection.close(CloseCode.PROTOCOL_ERROR), MESSAGE_MS_MAX);
  return connection.next().then(({ value }) => value, () => undefined).finally(() => clearTimeout(timer));
}

class TunnelOutlet implements Outlet, OutletListener {
  readonly cost = WEBSOCKET_STREAM_COST;
  readonly #connection: WebSocketConnection;
  #listener!: OutletListener;
  #unacknowledgedSize = 0;

  constructor(connection: WebSocketConnection) {
    this.#connection = connection;
    this.#awaitAcknowledgement();
  }

  listen(listener: OutletListener): void {
    this.#listener = listener;
    this.#connection.listen(this);
  }

  respond(status: number): void {
    const text = utf8(String(status));
    this.#connection.beginFrame(Opcode.TEXT, text.length);
    this.#connection.write(text);
  }

  write(bytes: Uint8Array): boolean {
    this.#connection.beginFrame(Opcode.BINARY, bytes.length);
    const isFlowing = this.#connection.write(bytes);
    this.#unacknowledgedSize += bytes.length;
    this.#connection.awaitsClient = !this.#isWindowOpen;
    return isFlowing && this.#isWindowOpen;
  }

  end(): void {
    this.#connection.close();
  }

  abort(): void {
    this.end();
  }

  onDrain(): void {
    if (this.#isWindowOpen) this.#listener.onDrain();
  }

  onGone(): void {
    this.#listener.onGone();
  }

  get #isWindowOpen(): boolean {
    return this.#unacknowledgedSize < TUNNEL_WINDOW_SIZE;
  }

  /** Also while the window is open: a socket that is not read shows no ping and no close. */
  #awaitAcknowledgement(): void {
    this.#connection.next().then(() => {
      this.#awaitAcknowledgement();
      if (this.#isWindowOpen) return;
      this.#unacknowledgedSize = 0;
      this.#connection.awaitsClient = false;
      this.onDrain();
    }, () => {});
  }
}

/** Undefined: the message is missing or malformed. */
function headersOf(handshake: WebSocketRequest, message: Uint8Array | undefined): Headers | undefined {
  if (message === undefined || message.length > HEADERS_SIZE_MAX) return undefined;
  try {
    const given = new Headers(JSON.parse(utf8Text(message)));
    const pairs = [
      ...PAGE_HEADERS.map((name) => [name, given.get(name)]),
      ...BROWSER_HEADERS.map((name) => [name, handshake.header(name)]),
    ];
    return new Headers(pairs.filter(([, value]) => typeof value === "string") as [string, string][]);
  } catch {
    return undefined;
  }
}
