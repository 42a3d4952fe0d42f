/** What a client is told when the transport has no room for its connection or request, which the application then never sees. */

import { bytesFromLatin1, concatBytes, EMPTY_BYTES, latin1, utf8 } from "../base/bytes.ts";
import type { ByteStream } from "../io/net.ts";
import { CLIENT_WAIT_MS } from "../transport/admission/mod.ts";
import { retryAfterHeader, type RpcError, tryLater } from "../transport/rpc/call/mod.ts";
import type { AccessControl, RouteKind } from "./access.ts";
import { connectErrorJson, envelopedError } from "./connect/mod.ts";
import { isGatewayTarget, statusJson, webSocketRefusal } from "./gateway/mod.ts";
import { endText, isKeysTarget, problemOf } from "./keys/mod.ts";
import { statusText } from "./status_text.ts";

const TOO_MANY_CONNECTIONS = tryLater("TOO_MANY_CONNECTIONS");
export const TOO_MANY_REQUESTS: RpcError = tryLater("TOO_MANY_HTTP_REQUESTS");

/** In the place of the status that the error has elsewhere: a proxy may then try another member. */
const UNAVAILABLE = { title: "Service Unavailable", status: 503 };

interface RefusedRequest {
  readonly method: string;
  readonly rawPath: string;
  readonly isSecure: boolean;
  /** Gets names in lower case. */
  readonly headers: Pick<Headers, "get">;
}

interface Refusal {
  readonly status: number;
  readonly headers: Headers;
  readonly body: Uint8Array;
}

/** The error in the form that the request's client reads, with the headers that let its page do so. */
export function refusalOf(error: RpcError, request: RefusedRequest, access: AccessControl | undefined): Refusal {
  const kind = kindOf(request);
  const [status, type, body] = contentOf(error, request, kind);
  const headers = new Headers({
    "content-type": type,
    "content-length": String(body.length),
    "cache-control": "no-store",
    "retry-after": retryAfterHeader(CLIENT_WAIT_MS),
  });
  if (isAllowed(request, access)) access!.addHeaders(headers, request.headers, kind);
  return { status, headers, body: request.method === "HEAD" ? EMPTY_BYTES : body };
}

function kindOf({ rawPath }: RefusedRequest): RouteKind {
  return isKeysTarget(rawPath) ? "keys" : isGatewayTarget(rawPath) ? "etcd" : "rpc";
}

function isAllowed({ headers, isSecure }: RefusedRequest, access: AccessControl | undefined): boolean {
  return access?.allowsOrigin(headers.get("origin"), { host: headers.get("host") ?? "", isSecure }) === true;
}

/** Any status but 200 would fail a preflight, end an EventSource for good, and hide the text from the readers of envelopes. */
function contentOf(
  error: RpcError,
  { method, headers }: RefusedRequest,
  kind: RouteKind,
): [status: number, type: string, body: Uint8Array] {
  if (method === "OPTIONS") return [200, "text/plain", EMPTY_BYTES];
  if (kind === "etcd") return [503, "application/json", utf8(statusJson(error))];
  if (kind === "rpc") {
    const enveloped = envelopedError(headers.get("content-type"), error);
    return enveloped ? [200, ...enveloped] : [503, "application/json", utf8(connectErrorJson(error))];
  }
  if (headers.get("accept")?.includes("text/event-stream")) return [200, "text/event-stream", utf8(endText(error))];
  return [503, "application/problem+json", utf8(JSON.stringify({ ...problemOf(error), ...UNAVAILABLE }))];
}

/** The last bytes of an HTTP/1.1 connection. */
export function lastResponse(error: RpcError, request: RefusedRequest, access: AccessControl | undefined): Uint8Array {
  if (kindOf(request) === "etcd" && isAllowed(request, access)) {
    const bytes = webSocketRefusal({ header: (name) => request.headers.get(name) ?? undefined }, error);
    if (bytes !== undefined) return bytes;
  }
  const { status, headers, body } = refusalOf(error, request, access);
  let head = `HTTP/1.1 ${status} ${statusText(status)}\r\nConnection: close\r\n`;
  for (const [name, value] of headers) head += `${name}: ${value}\r\n`;
  return concatBytes([bytesFromLatin1(`${head}\r\n`), body]);
}

/** Responds to a connection beyond the limit, whose first bytes are `head`. The rest is read, or a reset could hide the response. */
export function refuseConnection(stream: ByteStream, head: Uint8Array, access: AccessControl | undefined): void {
  const [text] = latin1(head).split("\r\n\r\n", 1), [method, rawPath = ""] = text.split(" ", 2);
  const headers = { get: (name: string) => new RegExp(`^${name}:([ -~]*)$`, "im").exec(text)?.[1].trim() ?? null };
  const request = { method, rawPath, headers, isSecure: stream.security !== undefined };
  stream.listen({ onData() {}, onEnd: () => stream.destroy(), onDrain() {}, onClose() {} });
  stream.write(lastResponse(TOO_MANY_CONNECTIONS, request, access));
  stream.end();
}
