/** The streams of Connect and gRPC-Web: each message in an envelope, and a last envelope with the status. */

import { gzipSync } from "node:zlib";
import type { DescMessage } from "@bufbuild/protobuf";
import { compressedFlag, encodeEnvelope } from "@connectrpc/connect/protocol";
import { endStreamFlag, endStreamToJson } from "@connectrpc/connect/protocol-connect";
import { setTrailerStatus, trailerFlag, trailerSerialize } from "@connectrpc/connect/protocol-grpc-web";
import { utf8 } from "../../base/bytes.ts";
import type { LocalMessage, RpcError } from "../../transport/rpc/call/mod.ts";
import {
  GZIP_LEVEL,
  gzipPieces,
  mapPieces,
  messagePieces,
  type Piece,
  sizeOf,
  STREAMED_PIECE_SIZE,
  type StreamFormat,
  withSize,
} from "../stream/mod.ts";
import { connectErrorOf } from "./errors.ts";
import { jsonPieces, messageToJson } from "./json_writer.ts";
import { contentTypeOf, type Protocol, protocolOf } from "./protocols.ts";
import { COMPRESSED_SIZE_MIN } from "./limits.ts";
import { toText } from "./web_text.ts";

export function envelopeFormat(output: DescMessage, protocol: Protocol, isGzip: boolean): StreamFormat {
  const { isJson, isText } = protocol;
  const onWire = (bytes: Uint8Array): Uint8Array => isText ? toText(bytes) : bytes;
  // A paused stream also keeps the block that is being compressed.
  const pieceSize = isGzip ? STREAMED_PIECE_SIZE / 4 : STREAMED_PIECE_SIZE;
  function contents(message: LocalMessage): Iterable<Piece> {
    const pieces = isJson ? jsonPieces(output, message, "json", pieceSize) : messagePieces(message, pieceSize);
    return isGzip ? gzipPieces(pieces, STREAMED_PIECE_SIZE) : pieces;
  }
  function* enveloped(message: LocalMessage): Generator<Piece | number> {
    if (isJson || isGzip) {
      return yield* withSize(message, () => contents(message), (size) => [envelopeHead(size, isGzip)]);
    }
    yield envelopeHead(sizeOf(message), false);
    yield* contents(message);
  }
  return {
    encode(message) {
      const data = isJson ? messageToJson(output, message, "json") : message;
      if (!isGzip || data.length < COMPRESSED_SIZE_MIN) return onWire(encodeEnvelope(0, data));
      return onWire(encodeEnvelope(compressedFlag, gzipSync(data, { level: GZIP_LEVEL })));
    },
    pieces: (message) => mapPieces(enveloped(message), onWire),
    end: (error) => onWire(lastEnvelope(protocol, error)),
  };
}

/** The flags and the length before a message. */
export function envelopeHead(size: number, isCompressed: boolean): Uint8Array {
  return Uint8Array.of(isCompressed ? compressedFlag : 0, size >>> 24, size >> 16, size >> 8, size);
}

/** A whole response that is only `error`. Undefined: a request of this content type gets no envelopes. */
export function envelopedError(type: string | null, error: RpcError): [type: string, body: Uint8Array] | undefined {
  const protocol = protocolOf(type, true);
  if (protocol === undefined) return undefined;
  const bytes = lastEnvelope(protocol, error);
  return [contentTypeOf(protocol), protocol.isText ? toText(bytes) : bytes];
}

export function lastEnvelope({ isWeb }: Protocol, reason: Error | undefined): Uint8Array {
  const error = reason && connectErrorOf(reason);
  if (isWeb) return encodeEnvelope(trailerFlag, trailerSerialize(setTrailerStatus(new Headers(), error)));
  return encodeEnvelope(endStreamFlag, utf8(JSON.stringify(endStreamToJson(new Headers(), error, undefined))));
}
