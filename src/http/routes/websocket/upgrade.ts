/** The handshake, and the request that a WebSocket carries. */

import { createHash } from "node:crypto";
import { hasToken } from "../../../base/text/header_values.ts";
import type { HttpField } from "../../../io/net.ts";
import { DirectResponse, HttpRequest, type Outlet, type RequestBody, textError } from "../../exchange/mod.ts";
import { WebSocketConnection } from "./connection.ts";

const HANDSHAKE_GUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
const VERSION = "13";

/** Whether a request asks for a WebSocket. Other upgrade offers, such as h2c, are ignored. */
export function isWebSocket({ method, headers, upgradable }: HttpRequest): boolean {
  return method === "GET" && upgradable !== undefined && hasToken(headers.get("upgrade"), "websocket") &&
    hasToken(headers.get("connection"), "upgrade");
}

/**
 * Completes the handshake of a request for which `isWebSocket` is true. The request counts in its client's memory
 * budget until `serve` is done.
 */
export function upgradeResponse(
  { headers, upgradable, budget, outlet }: HttpRequest,
  protocol: string | undefined,
  serve: (connection: WebSocketConnection) => void | Promise<void>,
): Response {
  const key = headers.get("sec-websocket-key");
  if (key === undefined || headers.get("sec-websocket-version") !== VERSION) {
    outlet.retireConnection();
    return textError(400, "Bad Request", { "sec-websocket-version": VERSION });
  }
  const accept = createHash("sha1").update(key + HANDSHAKE_GUID).digest("base64");
  const fields: HttpField[] = [["Upgrade", "websocket"], ["Connection", "Upgrade"], ["Sec-WebSocket-Accept", accept]];
  if (protocol !== undefined) fields.push(["Sec-WebSocket-Protocol", protocol]);
  return new DirectResponse(200, () => {
    upgradable!.beginStream();
    upgradable!.respond(101, fields);
    return serve(new WebSocketConnection(upgradable!, budget));
  });
}

/** Builds the POST request that a WebSocket carries, with the URL and the client of the `handshake` request. */
export function postOf(
  handshake: HttpRequest,
  fields: readonly HttpField[],
  body: RequestBody,
  outlet: Outlet,
): HttpRequest {
  const { target, host, version, peer, isSecure, isBrowser, budget, clock } = handshake;
  return new HttpRequest({
    method: "POST",
    target,
    host,
    fields,
    version,
    peer,
    isSecure,
    isBrowser,
    budget,
    clock,
    body,
    outlet,
  });
}
