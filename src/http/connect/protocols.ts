/** Which protocol a request speaks, by its content type, and the responses to requests that speak none. */

import type { DescMethod } from "@bufbuild/protobuf";
import { parseContentType as parseConnectType } from "@connectrpc/connect/protocol-connect";
import { parseContentType as parseWebType } from "@connectrpc/connect/protocol-grpc-web";
import { GRPC_WEB_TEXT_TYPE } from "./web_text.ts";

export interface Protocol {
  /** gRPC-Web; otherwise Connect. */
  readonly isWeb: boolean;
  /** Messages are JSON; otherwise protobuf. */
  readonly isJson: boolean;
  /** gRPC-Web's text form: both bodies are base64. */
  readonly isText: boolean;
}

const WEB_TYPES = ["application/grpc-web+proto", "application/grpc-web+json", "application/grpc-web-text"];

/** Undefined: no method of this kind is served with this content type. */
export function protocolOf(type: string | null, isStream: boolean): Protocol | undefined {
  const web = parseWebType(type);
  if (web !== undefined) {
    return web.text && !web.binary ? undefined : { isWeb: true, isJson: !web.binary, isText: web.text };
  }
  const connect = parseConnectType(type);
  return connect?.stream === isStream ? { isWeb: false, isJson: !connect.binary, isText: false } : undefined;
}

/** Of a response in envelopes. */
export function contentTypeOf({ isWeb, isJson, isText }: Protocol): string {
  return isText ? GRPC_WEB_TEXT_TYPE : `application/${isWeb ? "grpc-web" : "connect"}+${isJson ? "json" : "proto"}`;
}

/** The response to a request that is refused whatever its content type; undefined for all others. */
export function refusalOf(
  method: DescMethod,
  request: Pick<Request, "method">,
  httpVersion: string,
): Response | undefined {
  if (method.methodKind === "bidi_streaming" && httpVersion.startsWith("1.")) {
    const text =
      "this method streams requests, which needs HTTP/2; keelson.v1.Watch/Watch and keelson.v1.Lease/KeepAlive do not\n";
    return new Response(text, {
      status: 505,
      headers: { "content-type": "text/plain; charset=utf-8", "connection": "close" },
    });
  }
  return request.method === "POST" ? undefined : new Response(null, { status: 405, headers: { allow: "POST" } });
}

export function unsupportedType({ methodKind }: DescMethod): Response {
  const prefix = methodKind === "unary" ? "application/" : "application/connect+";
  const accepted = [`${prefix}proto`, `${prefix}json`, ...WEB_TYPES].join(", ");
  const text = `unsupported Content-Type; this method accepts ${accepted}, and application/grpc over HTTP/2\n`;
  return new Response(text, {
    status: 415,
    headers: { "content-type": "text/plain; charset=utf-8", "accept-post": accepted },
  });
}
