/** The streams of Connect and gRPC-Web: each message in an envelope, and a last envelope with the status. */

import type { DescMessage } from "@bufbuild/protobuf";
import { compressedFlag, encodeEnvelope } from "@connectrpc/connect/protocol";
import { endStreamFlag, endStreamToJson } from "@connectrpc/connect/protocol-connect";
import { setTrailerStatus, trailerFlag, trailerSerialize } from "@connectrpc/connect/protocol-grpc-web";
import { utf8 } from "../../../base/bytes.ts";
import type { LocalMessage, RpcError } from "../../../transport/rpc/call/mod.ts";
import {
  gzipPieces,
  gzipWhole,
  mapPieces,
  messagePieces,
  sizeOf,
  STREAMED_PIECE_SIZE,
  type StreamFormat,
  withSize,
} from "../../call/mod.ts";
import type { Content, Piece } from "../../exchange/mod.ts";
import { jsonPieces, messageToJson } from "../json/mod.ts";
import { envelopeHead } from "./envelopes.ts";
import { connectErrorOf } from "./errors.ts";
import { COMPRESSED_SIZE_MIN, type Protocol, protocolOf, responseFields } from "./protocols.ts";
import { toText } from "./web_text.ts";

export function envelopeFormat(output: DescMessage, protocol: Protocol, isGzip: boolean): StreamFormat {
  const { isJson, isText } = protocol;
  const onWire = (bytes: Uint8Array): Uint8Array => isText ? toText(bytes) : bytes;
  // With gzip the pieces are smaller, because a paused stream also holds the block that is being compressed.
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
    fields: responseFields(protocol, isGzip),
    encode(message) {
      const data = isJson ? messageToJson(output, message, "json") : message;
      if (!isGzip || data.length < COMPRESSED_SIZE_MIN) return onWire(encodeEnvelope(0, data));
      return onWire(encodeEnvelope(compressedFlag, gzipWhole(data)));
    },
    pieces: (message) => mapPieces(enveloped(message), onWire),
    end: (error) => onWire(lastEnvelope(protocol, error)),
  };
}

/** Returns a response whose only envelope carries `error`, or undefined if this content type has no envelopes. */
export function envelopedError(type: string | undefined, error: RpcError): Content | undefined {
  const protocol = protocolOf(type, true);
  if (protocol === undefined) return undefined;
  const bytes = lastEnvelope(protocol, error);
  return { fields: responseFields(protocol, false), body: protocol.isText ? toText(bytes) : bytes };
}

export function lastEnvelope({ isWeb }: Protocol, reason: Error | undefined): Uint8Array {
  const error = reason && connectErrorOf(reason);
  if (isWeb) return encodeEnvelope(trailerFlag, trailerSerialize(setTrailerStatus(new Headers(), error)));
  return encodeEnvelope(endStreamFlag, utf8(JSON.stringify(endStreamToJson(new Headers(), error, undefined))));
}
