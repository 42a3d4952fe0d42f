/** Detects a request's protocol from its content type, and responds to requests in no supported protocol. */

import type { DescMethod } from "@bufbuild/protobuf";
import type { ConnectError } from "@connectrpc/connect";
import { compressionGzip } from "@connectrpc/connect-node";
import { compressionNegotiate } from "@connectrpc/connect/protocol";
import * as connect from "@connectrpc/connect/protocol-connect";
import * as web from "@connectrpc/connect/protocol-grpc-web";
import { rememberLast } from "../../../base/memo.ts";
import { accepts } from "../../../base/text/header_values.ts";
import { Lease } from "../../../gen/keelson/v1/lease_pb.ts";
import { Watch } from "../../../gen/keelson/v1/watch_pb.ts";
import type { HttpField } from "../../../io/net.ts";
import { pathOf } from "../../../transport/rpc/call/mod.ts";
import { type HttpRequest, TEXT_TYPE, textResponse } from "../../exchange/mod.ts";

/** Smaller messages are not compressed. */
export const COMPRESSED_SIZE_MIN = 1024;

export interface Protocol {
  /** The content type of the protocol's responses. */
  readonly contentType: string;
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
  /** Set if the headers ask for something invalid or unsupported. */
  readonly error: ConnectError | undefined;
}

const UNARY_PROTO = {
  contentType: "application/proto",
  isWeb: false,
  isJson: false,
  isText: false,
  hasEnvelopes: false,
};
const UNARY_JSON = { ...UNARY_PROTO, contentType: "application/json", isJson: true };
const STREAM_PROTO = { ...UNARY_PROTO, contentType: "application/connect+proto", hasEnvelopes: true };
const STREAM_JSON = { ...STREAM_PROTO, contentType: "application/connect+json", isJson: true };
const WEB_PROTO = { ...STREAM_PROTO, contentType: "application/grpc-web+proto", isWeb: true };
const WEB_JSON = { ...WEB_PROTO, contentType: "application/grpc-web+json", isJson: true };
const WEB_TEXT = { ...WEB_PROTO, contentType: "application/grpc-web-text+proto", isText: true };

const WEB_TYPES = ["application/grpc-web+proto", "application/grpc-web+json", "application/grpc-web-text"];

/** Returns undefined if the content type is not supported for this kind of method. */
export function protocolOf(type: string | undefined, isStream: boolean): Protocol | undefined {
  const protocol = parseType(type);
  return protocol?.isWeb || protocol?.hasEnvelopes === isStream ? protocol : undefined;
}

const parseType = rememberLast((type: string | undefined): Protocol | undefined => {
  // Strip the charset parameter, since the library accepts only some of its spellings.
  type = type?.replace(/(?<=json)\s*;\s*charset=(?:utf-8|"utf-8")$/i, "");
  const webType = web.parseContentType(type ?? null);
  if (webType?.text) return webType.binary ? WEB_TEXT : undefined;
  if (webType !== undefined) return webType.binary ? WEB_PROTO : WEB_JSON;
  const connectType = connect.parseContentType(type ?? null);
  if (connectType?.stream) return connectType.binary ? STREAM_PROTO : STREAM_JSON;
  return connectType && (connectType.binary ? UNARY_PROTO : UNARY_JSON);
});

const acceptsGzip = rememberLast((value: string) => accepts(value, "gzip"));

export function negotiate(protocol: Protocol, headers: ReadonlyMap<string, string>): Negotiated {
  const get = (name: string): string | null => headers.get(name) ?? null;
  const [encoding, accept] = encodingHeaders(protocol);
  const accepted = get(accept);
  const { request, error } = compressionNegotiate([compressionGzip], get(encoding), null, accept);
  const timeout = protocol.isWeb
    ? web.parseTimeout(get("grpc-timeout"), Infinity)
    : connect.parseTimeout(get("connect-timeout-ms"), Infinity);
  return {
    isRequestGzip: request !== null,
    // Plain HTTP clients such as curl may send gzip, but decompress only what they have asked for.
    isResponseGzip: accepted ? acceptsGzip(accepted) : protocol.hasEnvelopes && request !== null,
    timeoutMs: timeout.timeoutMs,
    error: error ?? timeout.error,
  };
}

export function responseFields(protocol: Protocol, isGzip: boolean): HttpField[] {
  const type: HttpField = ["content-type", protocol.contentType];
  return isGzip ? [type, [encodingHeaders(protocol)[0], compressionGzip.name]] : [type];
}

/** Returns the names of a protocol's compression headers, in lower case, unlike the library's constants. */
export function encodingHeaders({ isWeb, hasEnvelopes }: Protocol): [encoding: string, accept: string] {
  if (isWeb) return ["grpc-encoding", "grpc-accept-encoding"];
  return hasEnvelopes
    ? ["connect-content-encoding", "connect-accept-encoding"]
    : ["content-encoding", "accept-encoding"];
}

/**
 * Returns 505 for a bidirectional stream without HTTP/2, 405 for an HTTP method other than POST, and otherwise
 * undefined.
 */
export function unsupportedMethodOrVersion(method: DescMethod, request: HttpRequest): Response | undefined {
  if (method.methodKind === "bidi_streaming" && request.version !== "2") {
    const others = [Watch.method.watch, Lease.method.keepAlive].map((other) => pathOf(other).slice(1));
    const text = `this method streams requests, which needs HTTP/2; ${others.join(" and ")} do not\n`;
    request.outlet.retireConnection();
    return textResponse(text, { "content-type": TEXT_TYPE }, 505);
  }
  return request.method === "POST" ? undefined : new Response(null, { status: 405, headers: { allow: "POST" } });
}

export function unsupportedType({ methodKind }: DescMethod): Response {
  const prefix = methodKind === "unary" ? "application/" : "application/connect+";
  const accepted = [`${prefix}proto`, `${prefix}json`, ...WEB_TYPES].join(", ");
  const text = `unsupported Content-Type; this method accepts ${accepted}, and application/grpc over HTTP/2\n`;
  return textResponse(text, { "content-type": TEXT_TYPE, "accept-post": accepted }, 415);
}
