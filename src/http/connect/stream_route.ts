/**
 * A streaming method over Connect and gRPC-Web. The library's handlers keep 56 KiB of generators per stream, and pass each message
 * through all of them, so only its parsers are used here.
 */

import { type DescMethod, fromJsonString, toBinary } from "@bufbuild/protobuf";
import { Code as ConnectCode, ConnectError } from "@connectrpc/connect";
import { compressionGzip } from "@connectrpc/connect-node";
import { compressionNegotiate } from "@connectrpc/connect/protocol";
import { parseTimeout as parseConnectTimeout } from "@connectrpc/connect/protocol-connect";
import { parseTimeout as parseWebTimeout } from "@connectrpc/connect/protocol-grpc-web";
import { utf8Text } from "../../base/bytes.ts";
import type { Reservation } from "../../transport/admission/mod.ts";
import {
  type Code,
  type LocalStreamCall,
  RpcError,
  statusOf,
  type StreamMethod,
} from "../../transport/rpc/call/mod.ts";
import { type StreamFormat, type StreamOptions, StreamResponse } from "../stream/mod.ts";
import { metadataOf, withinLimit } from "./adapter.ts";
import { envelopeFormat } from "./envelope_format.ts";
import { contentTypeOf, type Protocol } from "./protocols.ts";
import { type CallInput, envelopedMessages } from "./raw_messages.ts";

interface RouteOptions extends Pick<StreamOptions, "clock" | "stopSignal"> {
  readonly maxRequestSize: number;
}

export interface StreamRequest {
  readonly protocol: Protocol;
  readonly headers: Headers;
  readonly chunks: AsyncIterable<Uint8Array>;
  readonly input: CallInput;
  /** It holds what `input` counts. The route ends it. */
  readonly reservation: Reservation;
}

/** What the generators take that read a stream of requests. */
const REQUEST_STREAM_COST = 16 * 1024;

export class StreamRoute {
  readonly #method: StreamMethod;
  readonly #descriptor: DescMethod;
  readonly #options: RouteOptions;
  /** By content type and compression. */
  readonly #formats = new Map<string, StreamFormat>();

  constructor(method: StreamMethod, descriptor: DescMethod, options: RouteOptions) {
    this.#method = method;
    this.#descriptor = descriptor;
    this.#options = options;
  }

  async respond(request: StreamRequest, client: StreamOptions["client"]): Promise<Response> {
    const { protocol, headers, input, reservation } = request, { isWeb } = protocol;
    const encoding = isWeb ? "grpc-encoding" : "connect-content-encoding";
    const accept = isWeb ? "grpc-accept-encoding" : "connect-accept-encoding";
    const compression = compressionNegotiate([compressionGzip], headers.get(encoding), headers.get(accept), accept);
    const timeout = isWeb
      ? parseWebTimeout(headers.get("grpc-timeout"), Infinity)
      : parseConnectTimeout(headers.get("connect-timeout-ms"), Infinity);
    const type = contentTypeOf(protocol), isGzip = compression.response !== null;
    const format = this.#formatOf(`${type} ${isGzip}`, protocol, isGzip);
    const { clock, stopSignal } = this.#options;
    const options = {
      path: this.#method.path,
      client,
      clock,
      stopSignal,
      headers: { "content-type": type, ...isGzip && { [encoding]: "gzip" } },
    };
    const messages = envelopedMessages(request.chunks, compression.request !== null, input);
    const call = { metadata: metadataOf(headers), timeoutMs: timeout.timeoutMs };
    try {
      if (compression.error ?? timeout.error) throw compression.error ?? timeout.error;
      if (input.isStream) {
        return new StreamResponse(format, options, (stream) => {
          stream.keep(reservation);
          stream.hold(REQUEST_STREAM_COST);
          return this.#forward(messages, input, stream.call(this.#method, undefined, call));
        });
      }
      const message = this.#decode(await onlyMessage(messages), input);
      return new StreamResponse(format, options, (stream) => void stream.call(this.#method, message, call));
    } catch (reason) {
      return new StreamResponse(format, options, (stream) => stream.cancel(rpcErrorOf(reason)));
    } finally {
      if (!input.isStream) reservation.end();
    }
  }

  #formatOf(name: string, protocol: Protocol, isGzip: boolean): StreamFormat {
    if (!this.#formats.has(name)) this.#formats.set(name, envelopeFormat(this.#descriptor.output, protocol, isGzip));
    return this.#formats.get(name)!;
  }

  #decode(message: Uint8Array, { isJson, descriptor }: CallInput): Uint8Array {
    try {
      if (!isJson) return message;
      const parsed = fromJsonString(descriptor, utf8Text(message), { ignoreUnknownFields: true });
      return withinLimit(toBinary(descriptor, parsed), this.#options.maxRequestSize);
    } catch (reason) {
      throw ConnectError.from(reason, ConnectCode.InvalidArgument);
    }
  }

  async #forward(messages: AsyncIterable<Uint8Array>, input: CallInput, call: LocalStreamCall): Promise<void> {
    try {
      for await (const message of messages) {
        if (!call.write(this.#decode(message, input))) await call.writable();
        if (call.isClosed) return;
      }
      call.halfClose();
    } catch (reason) {
      call.cancel(rpcErrorOf(reason));
    }
  }
}

async function onlyMessage(messages: AsyncIterator<Uint8Array>): Promise<Uint8Array> {
  const first = await messages.next();
  if (!first.done && (await messages.next()).done) return first.value;
  const text = `protocol error: ${first.done ? "missing" : "received extra"} input message for server-streaming method`;
  throw new ConnectError(text, ConnectCode.Unimplemented);
}

function rpcErrorOf(reason: unknown): RpcError {
  if (!(reason instanceof ConnectError)) return statusOf(reason);
  return reason.cause instanceof RpcError
    ? reason.cause
    : new RpcError(reason.code as number as Code, reason.rawMessage);
}
