/** The HTTP response to a unary call. Each ends the `room` of its message once the client has taken it, or has left. */

import type { UniversalServerResponse } from "@connectrpc/connect/protocol";
import { concatBytes } from "../../base/bytes.ts";
import type { LocalMessage } from "../../transport/rpc/call/mod.ts";
import {
  collectPieces,
  type ConversionRoom,
  gzipPieces,
  gzipShared,
  gzipWithSize,
  mapPieces,
  messagePieces,
  type Piece,
  ReadyResponse,
  responseStream,
  sizeOf,
  splitRange,
} from "../stream/mod.ts";
import { envelopeHead, lastEnvelope } from "./envelope_format.ts";
import { connectErrorResponse } from "./errors.ts";
import { jsonPieces } from "./json_writer.ts";
import { COMPRESSED_SIZE_MIN, UNARY_PIECE_SIZE, WHOLE_RESPONSE_SIZE_MAX } from "./limits.ts";
import { responseHeaders } from "./protocols.ts";
import type { RpcRequest } from "./request.ts";
import { GRPC_WEB_TEXT_TYPE, toText } from "./web_text.ts";

/** A body up to this size is covered by what its transport counts for each request. */
const UNCOUNTED_BODY_SIZE_MAX = 2048;

export async function routerResponse(
  { protocol, pacing }: RpcRequest,
  { status, header: headers = new Headers(), body }: UniversalServerResponse,
  room: ConversionRoom,
): Promise<Response> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of body ?? []) chunks.push(protocol.isText ? toText(chunk) : chunk);
  const bytes = concatBytes(chunks);
  headers.set("content-length", String(bytes.length));
  if (protocol.isText) headers.set("content-type", GRPC_WEB_TEXT_TYPE);
  if (bytes.length > UNCOUNTED_BODY_SIZE_MAX) {
    return new Response(responseStream([bytes].values(), pacing, () => room.end()), { status, headers });
  }
  room.end();
  return new Response(bytes, { status, headers });
}

/** A range in protobuf, over Connect. Pages that read the same keys share its compression. */
export async function rangeResponse(
  { protocol, negotiated, pacing }: RpcRequest,
  message: Uint8Array,
  room: ConversionRoom,
): Promise<Response> {
  const isGzip = negotiated.isResponseGzip && message.length >= COMPRESSED_SIZE_MIN;
  await pacing.pace();
  const { header, rest } = splitRange(message), bytes = isGzip ? gzipShared(header, rest) : message;
  return new ReadyResponse(bytes, responseHeaders(protocol, isGzip), () => room.end());
}

/** For an error that the router has not seen. */
export function errorResponse({ protocol, negotiated }: RpcRequest, error: Error): Response {
  if (!protocol.isWeb) return connectErrorResponse(error);
  const bytes = lastEnvelope(protocol, error), headers = responseHeaders(protocol, negotiated.isResponseGzip);
  return new Response((protocol.isText ? toText(bytes) : bytes) as Uint8Array<ArrayBuffer>, { headers });
}

/**
 * Whether a message is encoded to its end before any of it is sent. An envelope begins with the size of its contents, which
 * for JSON is known only then.
 */
export function isSentWhole({ protocol }: RpcRequest, size: number): boolean {
  return size <= WHOLE_RESPONSE_SIZE_MAX || protocol.isWeb && protocol.isJson;
}

/** Encodes `message` as the router would, but one piece in each time slice. */
export async function piecewiseResponse(
  request: RpcRequest,
  message: LocalMessage,
  room: ConversionRoom,
): Promise<Response> {
  const { descriptor, protocol, negotiated, pacing } = request, { isWeb, isJson, isText } = protocol;
  const isWhole = isSentWhole(request, sizeOf(message));
  const isGzip = negotiated.isResponseGzip && sizeOf(message) >= COMPRESSED_SIZE_MIN;
  const headers = responseHeaders(protocol, isWeb ? negotiated.isResponseGzip : isGzip);

  let pieces: IterableIterator<Piece> = isJson
    ? jsonPieces(descriptor.output, message, "json")
    : messagePieces(message, UNARY_PIECE_SIZE);
  let size = sizeOf(message);
  // Protobuf always has a length. Otherwise, a response that a proxy cuts between two fields would pass as a shorter one.
  if (isGzip && !isWhole && !isJson) {
    ({ pieces, size } = await gzipWithSize(message, room, pacing, request.http.signal));
  } else if (isGzip) pieces = gzipPieces(pieces, UNARY_PIECE_SIZE);
  if (isWhole) {
    const all = await collectPieces(pieces, pacing, request.http.signal);
    size = all.reduce((sum, { length }) => sum + length, 0);
    pieces = all.values();
  }
  if (isWeb) pieces = between(envelopeHead(size, isGzip), pieces, lastEnvelope(protocol, undefined));
  else if (isWhole || !isJson) headers["content-length"] = String(size);
  if (isText) pieces = mapPieces(pieces, toText);
  return new Response(responseStream(pieces, pacing, () => room.end()), { headers });
}

function* between(first: Uint8Array, pieces: Iterable<Piece>, last: Uint8Array): Generator<Piece> {
  yield first;
  yield* pieces;
  yield last;
}
