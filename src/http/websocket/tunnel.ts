/** The server's side of `base/tunnel`: a response stream that does not use up one of a browser's six connections. */

import { utf8, utf8Text } from "../../base/bytes.ts";
import { TUNNEL_PROTOCOL, TUNNEL_WINDOW_SIZE } from "../../base/tunnel.ts";
import type { WebSocketConnection, WebSocketRequest } from "./connection.ts";
import { CloseCode, Opcode } from "./frames.ts";

const PATH = /^(?:\/console\/api)?\/keelson\.v1\./;
/** What a page may say for itself, as with `fetch`. */
const PAGE_HEADERS = ["content-type", "connect-protocol-version", "token", "hasleader"];
/** What only the browser may say. */
const BROWSER_HEADERS = ["host", "origin", "cookie"];
const HEADERS_SIZE_MAX = 16 * 1024;
/** Milliseconds in which the client has to send a part of its request, or an acknowledgement. */
const MESSAGE_MS_MAX = 60_000;

export function isTunnel(path: string, protocol: string | undefined): boolean {
  return protocol === TUNNEL_PROTOCOL && PATH.test(path);
}

/** Responds to the upgrade, and serves one request. `head` is what came after the handshake's header block. */
export async function serveTunnel(
  connection: WebSocketConnection,
  handshake: WebSocketRequest,
  head: Uint8Array,
  handle: (request: Request) => Promise<Response>,
): Promise<void> {
  if (!connection.accept(handshake, head, TUNNEL_PROTOCOL)) return;
  const { gone } = connection;
  const messages = connection.messages.getReader();
  const stopReading = () => void messages.cancel();
  gone.addEventListener("abort", stopReading, { once: true });
  /** Undefined: the client has left, or is too slow. */
  const receive = async () => {
    const timer = setTimeout(stopReading, MESSAGE_MS_MAX);
    return (await messages.read().finally(() => clearTimeout(timer))).value;
  };
  const headers = headersOf(handshake, await receive());
  const body = headers && await receive();
  if (body === undefined) return connection.close(CloseCode.PROTOCOL_ERROR);

  const init = { method: "POST", headers, body: body as Uint8Array<ArrayBuffer>, signal: gone };
  const response = await handle(new Request(handshake.url, init));
  await connection.send(Opcode.TEXT, utf8(String(response.status)));
  let unacknowledged = 0;
  for await (const piece of connection.piecesOf(response)) {
    await connection.send(Opcode.BINARY, piece);
    unacknowledged += piece.length;
    if (unacknowledged < TUNNEL_WINDOW_SIZE) continue;
    if (await receive() === undefined) break;
    unacknowledged = 0;
  }
  connection.close(CloseCode.NORMAL);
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
