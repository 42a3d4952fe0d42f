/**
 * The gateway's streams as a WebSocket, as etcd offers them: each message from the client is a JSON request, each message to
 * it one line of the response. No subprotocol but "Bearer", which carries a token.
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

/** Behind it, among the subprotocols, stands a token. */
const TOKEN_PROTOCOL = "bearer,";
const LINE_FEED = 0x0a;

/** Accepts a WebSocket, and gives `app` the equivalent POST request. */
export function gatewayWebSocket(app: HttpApp): MiddlewareHandler<HttpEnvironment> {
  return ({ env: request }, next) => {
    if (!isWebSocket(request)) return next();
    return Promise.resolve(upgradeResponse(request, chosenProtocol(request), (connection) => {
      // No unary request is ever complete here, so only a stream ends this wait.
      connection.awaitsClient = true;
      const body: RequestBody = { read: (take) => connection.read(take, request) };
      return serveRequest(app, postOf(request, fieldsOf(request.headers), body, new LineOutlet(connection)));
    }));
  };
}

/** A WebSocket that only reports `error`: a page cannot read why an upgrade was refused. Undefined: it asks for none. */
export function webSocketRefusal(request: HttpRequest, error: RpcError): Response | undefined {
  if (!isWebSocket(request)) return undefined;
  return upgradeResponse(request, chosenProtocol(request), (connection) => {
    new LineOutlet(connection).write(utf8(`{"error":${statusJson(error)}}`));
    connection.close(CloseCode.TRY_AGAIN_LATER);
  });
}

function chosenProtocol({ headers }: HttpRequest): string | undefined {
  // A browser accepts only the spelling that it has offered.
  return /^bearer/i.exec(headers.get("sec-websocket-protocol") ?? "")?.[0];
}

/** The headers that reach the call: the token, and where the page came from. */
function fieldsOf(headers: ReadonlyMap<string, string>): HttpField[] {
  const fields: HttpField[] = [...headers].filter(([name]) => name === "origin" || name === "referer");
  // Not by a pattern: one that is anchored at the end takes seconds for 64 KB of blanks.
  const protocol = headers.get("sec-websocket-protocol") ?? "", at = protocol.toLowerCase().indexOf(TOKEN_PROTOCOL);
  const token = cookieOf(headers.get("cookie"), "token") ??
    (at < 0 ? undefined : protocol.slice(at + TOKEN_PROTOCOL.length));
  return token === undefined ? fields : [...fields, ["authorization", copyOfText(`Bearer ${token.trim()}`)]];
}

/** Sends each line as one message, without its line feed. Status and headers have no place on a WebSocket. */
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
