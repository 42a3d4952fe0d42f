/** The streams of Connect and gRPC-Web: each message in an envelope, and a last envelope with the status. */

import { gzipSync } from "node:zlib";
import type { DescMessage } from "@bufbuild/protobuf";
import { compressedFlag, encodeEnvelope } from "@connectrpc/connect/protocol";
import { endStreamFlag, endStreamToJson } from "@connectrpc/connect/protocol-connect";
import { setTrailerStatus, trailerFlag, trailerSerialize } from "@connectrpc/connect/protocol-grpc-web";
import { utf8 } from "../../base/bytes.ts";
import type { LocalMessage, RpcError } from "../../transport/rpc/call/mod.ts";
import { type Piece, STREAMED_PIECE_SIZE, type StreamFormat, withSize } from "../stream/mod.ts";
import { connectErrorOf } from "./errors.ts";
import { jsonPieces, messageToJson } from "./json_writer.ts";
import { contentTypeOf, type Protocol, protocolOf } from "./protocols.ts";
import { envelopeOf } from "./raw_messages.ts";
import { messagePieces } from "./response_stream.ts";
import { toText } from "./web_text.ts";

/** Smaller messages are not compressed, as in unary calls. */
const COMPRESSED_SIZE_MIN = 1024;

export function envelopeFormat(
  output: DescMessage,
  { isWeb, isJson, isText }: Protocol,
  isGzip: boolean,
): StreamFormat {
  const onWire = (bytes: Uint8Array): Uint8Array => isText ? toText(bytes) : bytes;
  function* binaryPieces(message: LocalMessage): Generator<Piece> {
    yield onWire(envelopeOf(message instanceof Uint8Array ? message.length : message.size));
    for (const piece of messagePieces(message, STREAMED_PIECE_SIZE)) {
      yield piece instanceof Promise ? piece : onWire(piece);
    }
  }
  return {
    encode(message) {
      const data = isJson ? messageToJson(output, message, "json") : message;
      const isPacked = isGzip && data.length >= COMPRESSED_SIZE_MIN;
      return onWire(isPacked ? encodeEnvelope(compressedFlag, gzipSync(data)) : encodeEnvelope(0, data));
    },
    pieces(message) {
      if (!isJson) return binaryPieces(message);
      return withSize(
        message,
        () => jsonPieces(output, message, "json", STREAMED_PIECE_SIZE),
        (size) => [envelopeOf(size)],
      );
    },
    end: (error) => onWire(lastEnvelope(isWeb, error)),
  };
}

/** A whole response that is only `error`. Undefined: a request of this content type gets no envelopes. */
export function envelopedError(type: string | null, error: RpcError): [type: string, body: Uint8Array] | undefined {
  const protocol = protocolOf(type, true);
  if (protocol === undefined) return undefined;
  const bytes = lastEnvelope(protocol.isWeb, error);
  return [contentTypeOf(protocol), protocol.isText ? toText(bytes) : bytes];
}

function lastEnvelope(isWeb: boolean, reason: RpcError | undefined): Uint8Array {
  const error = reason && connectErrorOf(reason);
  if (isWeb) return encodeEnvelope(trailerFlag, trailerSerialize(setTrailerStatus(new Headers(), error)));
  return encodeEnvelope(endStreamFlag, utf8(JSON.stringify(endStreamToJson(new Headers(), error, undefined))));
}
