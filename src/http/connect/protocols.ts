/** Which protocol a request speaks, by its content type, and the responses to requests that speak none. */

import type { DescMethod } from "@bufbuild/protobuf";
import type { ConnectError } from "@connectrpc/connect";
import { compressionGzip } from "@connectrpc/connect-node";
import { compressionNegotiate } from "@connectrpc/connect/protocol";
import * as connect from "@connectrpc/connect/protocol-connect";
import * as web from "@connectrpc/connect/protocol-grpc-web";
import { Lease } from "../../gen/keelson/v1/lease_pb.ts";
import { Watch } from "../../gen/keelson/v1/watch_pb.ts";
import { pathOf } from "../../transport/rpc/call/mod.ts";
import { GRPC_WEB_TEXT_TYPE } from "./web_text.ts";

export interface Protocol {
  /** gRPC-Web; otherwise Connect. */
  readonly isWeb: boolean;
  /** Messages are JSON; otherwise protobuf. */
  readonly isJson: boolean;
  /** gRPC-Web's text form: both bodies are base64. */
  readonly isText: boolean;
  /** False only for a unary call of Connect, whose body is the message itself. */
  readonly hasEnvelopes: boolean;
}

/** What the headers of a request ask for. */
export interface Negotiated {
  readonly isRequestGzip: boolean;
  readonly isResponseGzip: boolean;
  readonly timeoutMs: number | undefined;
  /** They ask for something invalid or unsupported. */
  readonly error: ConnectError | undefined;
}

const WEB_TYPES = ["application/grpc-web+proto", "application/grpc-web+json", "application/grpc-web-text"];

/** Undefined: no method of this kind is served with this content type. */
export function protocolOf(type: string | null, isStream: boolean): Protocol | undefined {
  const webType = web.parseContentType(type);
  if (webType !== undefined) {
    const { text, binary } = webType;
    return text && !binary ? undefined : { isWeb: true, isJson: !binary, isText: text, hasEnvelopes: true };
  }
  const connectType = connect.parseContentType(type);
  if (connectType?.stream !== isStream) return undefined;
  return { isWeb: false, isJson: !connectType.binary, isText: false, hasEnvelopes: isStream };
}

export function contentTypeOf({ isWeb, isJson, isText, hasEnvelopes }: Protocol): string {
  if (isText) return GRPC_WEB_TEXT_TYPE;
  return `application/${isWeb ? "grpc-web+" : hasEnvelopes ? "connect+" : ""}${isJson ? "json" : "proto"}`;
}

export function negotiate(protocol: Protocol, headers: Headers): Negotiated {
  const [encoding, accept] = encodingHeaders(protocol);
  // Plain HTTP clients such as curl may send gzip, but decompress only what they have asked for.
  const accepted = headers.get(accept) || (protocol.hasEnvelopes ? null : "identity");
  const { request, response, error } = compressionNegotiate([compressionGzip], headers.get(encoding), accepted, accept);
  const timeout = protocol.isWeb
    ? web.parseTimeout(headers.get(web.headerTimeout), Infinity)
    : connect.parseTimeout(headers.get(connect.headerTimeout), Infinity);
  return {
    isRequestGzip: request !== null,
    isResponseGzip: response !== null,
    timeoutMs: timeout.timeoutMs,
    error: error ?? timeout.error,
  };
}

export function responseHeaders(protocol: Protocol, isGzip: boolean): Record<string, string> {
  const [encoding] = encodingHeaders(protocol);
  return { "content-type": contentTypeOf(protocol), ...isGzip && { [encoding]: compressionGzip.name } };
}

function encodingHeaders({ isWeb, hasEnvelopes }: Protocol): [encoding: string, accept: string] {
  if (isWeb) return [web.headerEncoding, web.headerAcceptEncoding];
  if (hasEnvelopes) return [connect.headerStreamEncoding, connect.headerStreamAcceptEncoding];
  return [connect.headerUnaryEncoding, connect.headerUnaryAcceptEncoding];
}

/** The response to a request that is refused whatever its content type; undefined for all others. */
export function refusalOf(
  method: DescMethod,
  request: Pick<Request, "method">,
  httpVersion: string,
): Response | undefined {
  if (method.methodKind === "bidi_streaming" && httpVersion.startsWith("1.")) {
    const others = [Watch.method.watch, Lease.method.keepAlive].map((other) => pathOf(other).slice(1));
    const text = `this method streams requests, which needs HTTP/2; ${others.join(" and ")} do not\n`;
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
