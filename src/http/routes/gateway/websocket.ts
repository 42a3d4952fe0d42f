/**
 * The gateway's streams over a WebSocket, as in etcd. Each client message is a JSON request, and each server message is
 * one line of the response. The only subprotocol is "Bearer", which carries a token.
 */

import type { MiddlewareHandler } from "hono";
import { copyOfText, utf8 } from "../../../base/bytes.ts";
import { cookieOf } from "../../../base/text/header_values.ts";
import type { HttpField } from "../../../io/net.ts";
import type { RpcError } from "../../../transport/rpc/call/mod.ts";
import {
  type HttpApp,
  type HttpEnvironment,
  type HttpRequest,
  type RequestBody,
  serveRequest,
} from "../../exchange/mod.ts";
import { CloseCode, isWebSocket, Opcode, postOf, upgradeResponse, WebSocketOutlet } from "../websocket/mod.ts";
import { statusJson } from "./errors.ts";

/** In the Sec-WebSocket-Protocol header, the token follows this prefix. */
const TOKEN_PROTOCOL = "bearer,";
const LINE_FEED = 0x0a;

/** Accepts a WebSocket, and gives `app` the equivalent POST request. */
export function gatewayWebSocket(app: HttpApp): MiddlewareHandler<HttpEnvironment> {
  return ({ env: request }, next) => {
    if (!isWebSocket(request)) return next();
    return Promise.resolve(upgradeResponse(request, chosenProtocol(request), (connection) => {
      // Keep stall detection on until a response stream begins, because a unary request never completes on a WebSocket.
      connection.awaitsClient = true;
      const body: RequestBody = { read: (take) => connection.read(take, request) };
      return serveRequest(app, postOf(request, fieldsOf(request.headers), body, new LineOutlet(connection)));
    }));
  };
}

/**
 * Accepts a WebSocket only to send `error`, because a page cannot read why an upgrade was refused. Returns undefined if
 * the request is not a WebSocket handshake.
 */
export function webSocketRefusal(request: HttpRequest, error: RpcError): Response | undefined {
  if (!isWebSocket(request)) return undefined;
  return upgradeResponse(request, chosenProtocol(request), (connection) => {
    new LineOutlet(connection).write(utf8(`{"error":${statusJson(error)}}`));
    connection.close(CloseCode.TRY_AGAIN_LATER);
  });
}

function chosenProtocol({ headers }: HttpRequest): string | undefined {
  // Echo the subprotocol in the client's own letter case, since a browser accepts no other spelling.
  return /^bearer/i.exec(headers.get("sec-websocket-protocol") ?? "")?.[0];
}

/** The headers that reach the call: the token, and where the page came from. */
function fieldsOf(headers: ReadonlyMap<string, string>): HttpField[] {
  const fields: HttpField[] = [...headers].filter(([name]) => name === "origin" || name === "referer");
  // This avoids a regular expression, since one that is anchored at the end takes seconds for 64 KB of spaces.
  const protocol = headers.get("sec-websocket-protocol") ?? "";
  const at = protocol.toLowerCase().indexOf(TOKEN_PROTOCOL);
  const token = cookieOf(headers.get("cookie"), "token") ??
    (at < 0 ? undefined : protocol.slice(at + TOKEN_PROTOCOL.length));
  return token === undefined ? fields : [...fields, ["authorization", copyOfText(`Bearer ${token.trim()}`)]];
}

/** Sends each line of a response as one WebSocket message, without its line feed. Drops the status and headers. */
class LineOutlet extends WebSocketOutlet {
  override beginStream(): number {
    this.connection.awaitsClient = false;
    return super.beginStream();
  }

  respond(): void {}

  beginFrame(size: number): void {
    this.connection.beginFrame(Opcode.TEXT, size - 1);
  }

  write(bytes: Uint8Array): boolean {
    const { connection } = this;
    // An error that precedes the stream may lack a line feed.
    if (connection.frameLeftSize === 0) this.beginFrame(bytes.at(-1) === LINE_FEED ? bytes.length : bytes.length + 1);
    return connection.write(bytes.subarray(0, connection.frameLeftSize));
  }
}
