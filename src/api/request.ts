/** Decodes requests, and rejects malformed ones with the errors of grpc-go. */
import type { DescMessage, MessageShape } from "@bufbuild/protobuf";
import { WireError } from "../base/varint.ts";
import { decodeMessage, TextError } from "../state/apply/mod.ts";
import { Code, RpcError } from "../transport/rpc/call/mod.ts";
import { DepthError } from "../transport/wire/mod.ts";

const UNARY_TEXT = "grpc: error unmarshalling request: ";
const STREAM_TEXT = "grpc: failed to unmarshal the received message: ";

/** The library's decoder for a generated message. Like the decoders of `transport/wire`, it throws a WireError. */
export function decoderOf<Desc extends DescMessage>(schema: Desc): (bytes: Uint8Array) => MessageShape<Desc> {
  return (bytes) => decodeMessage(schema, bytes);
}

/** Decodes the request of a unary call. Throws an RpcError. */
export function decode<T>(decoder: (bytes: Uint8Array) => T, bytes: Uint8Array): T {
  try {
    return decoder(bytes);
  } catch (error) {
    throw decodingError(error);
  }
}

/** Decodes a request of a streaming call. Throws an RpcError. */
export function decodeStreamed<T>(decoder: (bytes: Uint8Array) => T, bytes: Uint8Array): T {
  try {
    return decoder(bytes);
  } catch (error) {
    throw decodingError(error, STREAM_TEXT);
  }
}

/** The client's error for a WireError. Any other exception is returned as it is. */
export function decodingError(error: unknown, prefix: string = UNARY_TEXT): unknown {
  if (!(error instanceof WireError)) return error;
  if (error instanceof TextError) return new RpcError(Code.INTERNAL, prefix + error.message);
  const reason = error instanceof DepthError
    ? "exceeded maximum recursion depth"
    : "cannot parse invalid wire-format data";
  return new RpcError(Code.INTERNAL, `${prefix}proto: ${reason}`);
}
