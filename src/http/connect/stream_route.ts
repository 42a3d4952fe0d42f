/**
 * A streaming method over Connect and gRPC-Web. The library's handlers keep 56 KiB of generators per stream, and pass each message
 * through all of them, so only its parsers are used here.
 */

import { type DescMethod, fromJsonString } from "@bufbuild/protobuf";
import { Code as ConnectCode, ConnectError } from "@connectrpc/connect";
import { utf8Text } from "../../base/bytes.ts";
import {
  type Code,
  type LocalStreamCall,
  RpcError,
  statusOf,
  type StreamMethod,
} from "../../transport/rpc/call/mod.ts";
import { type StreamFormat, StreamResponse } from "../stream/mod.ts";
import { envelopeFormat } from "./envelope_format.ts";
import { contentTypeOf, type Protocol, responseHeaders } from "./protocols.ts";
import type { RouteOptions, RpcRequest } from "./request.ts";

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

  async respond(request: RpcRequest): Promise<Response> {
    const { protocol, reservation, metadata, negotiated: { isResponseGzip, timeoutMs, error } } = request;
    const { clock, stopSignal } = this.#options;
    const format = this.#formatOf(protocol, isResponseGzip), headers = responseHeaders(protocol, isResponseGzip);
    const options = { path: this.#method.path, client: request.info, clock, stopSignal, headers };
    const call = { metadata, timeoutMs };
    try {
      if (error !== undefined) throw error;
      if (request.isStream) {
        return new StreamResponse(format, options, (stream) => {
          stream.keep(reservation);
          stream.hold(REQUEST_STREAM_COST);
          return forward(request, stream.call(this.#method, undefined, call));
        });
      }
      const message = asProtobuf(await request.readMessage(), request);
      return new StreamResponse(format, options, (stream) => void stream.call(this.#method, message, call));
    } catch (reason) {
      return new StreamResponse(format, options, (stream) => stream.cancel(rpcErrorOf(reason)));
    } finally {
      if (!request.isStream) reservation.end();
    }
  }

  #formatOf(protocol: Protocol, isGzip: boolean): StreamFormat {
    const name = `${contentTypeOf(protocol)} ${isGzip}`;
    const format = this.#formats.get(name) ?? envelopeFormat(this.#descriptor.output, protocol, isGzip);
    this.#formats.set(name, format);
    return format;
  }
}

function asProtobuf(message: Uint8Array, request: RpcRequest): Uint8Array {
  if (!request.protocol.isJson) return message;
  try {
    return request.toProtobuf(
      fromJsonString(request.descriptor.input, utf8Text(message), { ignoreUnknownFields: true }),
    );
  } catch (reason) {
    throw ConnectError.from(reason, ConnectCode.InvalidArgument);
  }
}

async function forward(request: RpcRequest, call: LocalStreamCall): Promise<void> {
  try {
    for await (const message of request.readMessages()) {
      if (!call.write(asProtobuf(message, request))) await call.writable();
      if (call.isClosed) return;
    }
    call.halfClose();
  } catch (reason) {
    call.cancel(rpcErrorOf(reason));
  }
}

function rpcErrorOf(reason: unknown): RpcError {
  if (!(reason instanceof ConnectError)) return statusOf(reason);
  return reason.cause instanceof RpcError
    ? reason.cause
    : new RpcError(reason.code as number as Code, reason.rawMessage);
}
