/**
 * The gateway's streams as a WebSocket, as etcd offers them: each message from the client is a JSON request, each message to
 * it one line of the response. No subprotocol but "Bearer", which carries a token.
 */

import { concatBytes, utf8 } from "../../base/bytes.ts";
import type { RpcError } from "../../transport/rpc/call/mod.ts";
import { WEBSOCKET_STREAM_COST } from "../limits.ts";
import { type Outlet, type OutletListener, sendResponse, StreamResponse } from "../stream/mod.ts";
import {
  CloseCode,
  closeFrame,
  frame,
  handshakeResponse,
  Opcode,
  type WebSocketConnection,
  type WebSocketRequest,
} from "../websocket/mod.ts";
import { statusJson } from "./responses.ts";

/** Behind it, among the subprotocols, stands a token. */
const TOKEN_PROTOCOL = "Bearer,";

/** Responds to an upgrade, and serves it. `handle` is given the equivalent POST request. */
export async function serveWebSocket(
  connection: WebSocketConnection,
  request: WebSocketRequest,
  handle: (request: Request) => Promise<Response>,
): Promise<void> {
  const protocol = request.header("sec-websocket-protocol");
  const post = postOf(request, protocol, connection);
  if (post === undefined) return connection.refuse();
  if (!connection.accept(request, chosenProtocol(request))) return;
  connection.awaitsClient = true;
  let response = await handle(post);
  connection.awaitsClient = false;
  // No unary request is ever complete here, so any other response is a short error, with or without a line feed.
  if (!(response instanceof StreamResponse)) response = new Response((await response.text()).replace(/\n?$/, "\n"));
  await sendResponse(response, new LineOutlet(connection));
}

/** All bytes of a WebSocket that only reports `error`: a page cannot read why an upgrade was refused. Undefined: it asks for none. */
export function webSocketRefusal(request: Pick<WebSocketRequest, "header">, error: RpcError): Uint8Array | undefined {
  const head = handshakeResponse(request, chosenProtocol(request));
  const line = utf8(`{"error":${statusJson(error)}}`);
  return head && concatBytes([head, frame(Opcode.TEXT, line), closeFrame(CloseCode.TRY_AGAIN_LATER)]);
}

function chosenProtocol(request: Pick<WebSocketRequest, "header">): string | undefined {
  return request.header("sec-websocket-protocol")?.startsWith("Bearer") ? "Bearer" : undefined;
}

/** Undefined where the client sent a host, path or token that no request can have. */
function postOf(
  request: WebSocketRequest,
  protocol: string | undefined,
  connection: WebSocketConnection,
): Request | undefined {
  try {
    const headers = headersOf(request, protocol), signal = connection.signal();
    const body = new ReadableStream<Uint8Array>({
      pull: async (controller) => controller.enqueue((await connection.next()).value),
    }, { highWaterMark: 0 });
    return new Request(request.url, { method: "POST", headers, body, signal, duplex: "half" } as RequestInit);
  } catch {
    return undefined;
  }
}

/** The headers that reach the call: the token, and where the page came from. */
function headersOf(request: WebSocketRequest, protocol: string | undefined): Headers {
  const headers = new Headers();
  for (const name of ["host", "origin", "referer"]) {
    const value = request.header(name);
    if (value !== undefined) headers.set(name, value);
  }
  // Not by a pattern: one that is anchored at the end takes seconds for 64 KB of blanks.
  const at = protocol?.indexOf(TOKEN_PROTOCOL) ?? -1;
  if (at >= 0) headers.set("authorization", `Bearer ${protocol!.slice(at + TOKEN_PROTOCOL.length).trim()}`);
  const cookie = /(?:^|; *)token=([^;]*)/.exec(request.header("cookie") ?? "")?.[1];
  if (cookie !== undefined) headers.set("authorization", `Bearer ${cookie}`);
  return headers;
}

/** Sends each line as one message, without its line feed. Status and headers have no place on a WebSocket. */
class LineOutlet implements Outlet {
  readonly cost = WEBSOCKET_STREAM_COST;
  readonly #connection: WebSocketConnection;

  constructor(connection: WebSocketConnection) {
    this.#connection = connection;
  }

  get chunks(): AsyncIterator<Uint8Array> {
    return this.#connection;
  }

  listen(listener: OutletListener): void {
    this.#connection.listen(listener);
  }

  respond(): void {}

  beginFrame(size: number): void {
    this.#connection.beginFrame(Opcode.TEXT, size - 1);
  }

  write(bytes: Uint8Array): boolean {
    if (this.#connection.frameLeftSize === 0) this.beginFrame(bytes.length);
    return this.#connection.write(bytes.subarray(0, this.#connection.frameLeftSize));
  }

  end(): void {
    this.#connection.close();
  }

  abort(): void {
    this.end();
  }
}
