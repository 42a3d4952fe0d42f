/** The response to a unary call, as Connect's router would encode it. */

import { concatBytes } from "../../../base/bytes.ts";
import { KV } from "../../../gen/etcdserverpb/kv_pb.ts";
import type { HttpField } from "../../../io/net.ts";
import type { LocalMessage } from "../../../transport/rpc/call/mod.ts";
import {
  AT_ONCE_SIZE_MAX,
  chain,
  collectPieces,
  type Conversion,
  gzipPieces,
  gzipShared,
  gzipWhole,
  gzipWithSize,
  mapPieces,
  messagePieces,
  sizeOf,
  splitRange,
  UNARY_PIECE_SIZE,
  type UnaryFormat,
  WHOLE_RESPONSE_SIZE_MAX,
} from "../../call/mod.ts";
import type { Content, Piece, PiecedContent } from "../../exchange/mod.ts";
import { jsonPieces, messageToJson } from "../json/mod.ts";
import { envelopeHead } from "./envelopes.ts";
import { connectErrorContent, connectErrorOf } from "./errors.ts";
import { COMPRESSED_SIZE_MIN, responseFields } from "./protocols.ts";
import type { RpcRequest } from "./request.ts";
import { lastEnvelope } from "./stream_format.ts";
import { toText } from "./web_text.ts";

const CLOSING_BRACE = 0x7d;

/** The end of every successful response of gRPC-Web. */
let okTrailers: Uint8Array | undefined;

export class ConnectFormat implements UnaryFormat {
  readonly atOnceSizeMax: number;
  readonly isSentWhole: boolean;
  readonly #request: RpcRequest;
  /**
   * Whether equal responses are compressed only once. This is true for Range, since thousands of browsers may read the
   * same keys.
   */
  readonly #sharesGzip: boolean;

  constructor(request: RpcRequest) {
    const { descriptor, protocol: { isJson, isWeb } } = request;
    this.#request = request;
    this.#sharesGzip = descriptor === KV.method.range;
    this.atOnceSizeMax = this.#sharesGzip && !isJson ? WHOLE_RESPONSE_SIZE_MAX : AT_ONCE_SIZE_MAX;
    // An envelope begins with the size of its contents, which for JSON is known only at their end.
    this.isSentWhole = isWeb && isJson;
  }

  encode(message: Uint8Array): Content {
    const { descriptor, protocol } = this.#request;
    const plain = protocol.isJson ? messageToJson(descriptor.output, message, "json") : message;
    const isGzip = this.#isGzip(plain.length);
    const data = isGzip ? this.#compressed(message, plain) : plain;
    const fields = this.#fields(isGzip);
    if (!protocol.isWeb) return { fields, body: data };
    const body = concatBytes([
      envelopeHead(data.length, isGzip),
      data,
      okTrailers ??= lastEnvelope(protocol, undefined),
    ]);
    return { fields, body: protocol.isText ? toText(body) : body };
  }

  async pieces(message: LocalMessage, { request, room, isWhole }: Conversion): Promise<PiecedContent> {
    const { descriptor, protocol } = this.#request;
    const { isJson } = protocol;
    const isGzip = this.#isGzip(sizeOf(message));
    let pieces: Iterable<Piece> = isJson
      ? jsonPieces(descriptor.output, message, "json")
      : messagePieces(message, UNARY_PIECE_SIZE);
    let size = isJson ? undefined : sizeOf(message);
    // A protobuf response always announces its size. Otherwise one that a proxy truncates between fields would look
    // valid.
    if (isGzip && !isWhole && !isJson) ({ pieces, size } = await gzipWithSize(message, room, request));
    else if (isGzip) pieces = gzipPieces(pieces, UNARY_PIECE_SIZE);
    if (isWhole) ({ pieces, size } = await collectPieces(pieces, request));
    const fields = this.#fields(isGzip);
    if (!protocol.isWeb) return { fields, pieces, size };
    pieces = chain([envelopeHead(size!, isGzip)], pieces, [lastEnvelope(protocol, undefined)]);
    return { fields, pieces: protocol.isText ? mapPieces(pieces, toText) : pieces };
  }

  #isGzip(size: number): boolean {
    return this.#request.negotiated.isResponseGzip && size >= COMPRESSED_SIZE_MIN;
  }

  /** Compresses `bytes`, which is either the protobuf `message` itself or its JSON form. */
  #compressed(message: Uint8Array, bytes: Uint8Array): Uint8Array {
    if (!this.#sharesGzip) return gzipWhole(bytes);
    // The leading ResponseHeader is not shared, since every write changes its revision. In JSON it ends at the first
    // closing brace.
    const { length } = splitRange(message).header;
    const size = bytes === message || length === 0 ? length : bytes.indexOf(CLOSING_BRACE);
    return gzipShared(bytes.subarray(0, size), bytes.subarray(size));
  }

  /** gRPC-Web announces the negotiated encoding in any case, since each envelope has its own compression flag. */
  #fields(isGzip: boolean): HttpField[] {
    const { protocol, negotiated } = this.#request;
    return responseFields(protocol, protocol.isWeb ? negotiated.isResponseGzip : isGzip);
  }
}

export function unaryErrorContent({ protocol, negotiated }: RpcRequest, reason: unknown): Content {
  if (!protocol.isWeb) return connectErrorContent(reason);
  const bytes = lastEnvelope(protocol, connectErrorOf(reason));
  return { fields: responseFields(protocol, negotiated.isResponseGzip), body: protocol.isText ? toText(bytes) : bytes };
}
