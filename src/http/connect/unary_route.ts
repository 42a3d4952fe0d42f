/**
 * A unary method over Connect and gRPC-Web. Connect's router decodes the request, calls `unaryImplementation`, and encodes its
 * response or error. It converts a message in one step, so it is spared three kinds:
 *
 * - A protobuf request that is not `isDecodable` goes straight to its method, which decodes or rejects it as for native gRPC.
 * - So does a range of keys in protobuf over Connect. Thousands of pages read the same, and `rangeResponse` compresses it once.
 * - A large response is written by `piecewiseResponse`, and the router's part of the call is canceled.
 */

import { fromBinary, type Message } from "@bufbuild/protobuf";
import { Code, ConnectError, createContextKey, createContextValues, type HandlerContext } from "@connectrpc/connect";
import { encodeEnvelope, type UniversalHandler, type UniversalServerRequest } from "@connectrpc/connect/protocol";
import { assert } from "../../base/assert.ts";
import { KV } from "../../gen/etcdserverpb/kv_pb.ts";
import type { Clock } from "../../io/clock.ts";
import {
  gatherMessage,
  type LocalMessage,
  RpcError,
  startUnary,
  statusOf,
  type UnaryMethod,
} from "../../transport/rpc/call/mod.ts";
import { decodeRangeRequest } from "../../transport/wire/mod.ts";
import { awaitResponse, callOptions, ConversionRoom } from "../stream/mod.ts";
import { isDecodable } from "./binary_bounds.ts";
import { connectErrorOf } from "./errors.ts";
import { AT_ONCE_SIZE_MAX, WHOLE_RESPONSE_SIZE_MAX } from "./limits.ts";
import { contentTypeOf } from "./protocols.ts";
import type { RpcRequest } from "./request.ts";
import { errorResponse, isSentWhole, piecewiseResponse, rangeResponse, routerResponse } from "./unary_response.ts";

/** Calls the method for one HTTP request, with that request's peer, budget and deadline. */
const INVOKE = createContextKey<((request: Message) => Promise<Message>) | undefined>(undefined);

export async function unaryImplementation(request: Message, { values }: HandlerContext): Promise<Message> {
  const invoke = values.get(INVOKE);
  assert(invoke !== undefined, "only serveUnary calls the router");
  try {
    return await invoke(request);
  } catch (reason) {
    throw connectErrorOf(reason);
  }
}

/** `handler` is the router's for `method`. Never rejects. */
export async function serveUnary(
  method: UnaryMethod,
  handler: UniversalHandler,
  request: RpcRequest,
  clock: Clock,
): Promise<Response> {
  const { descriptor, protocol, negotiated, http, info } = request;
  const options = callOptions(info, { metadata: request.metadata, timeoutMs: negotiated.timeoutMs });
  const room = new ConversionRoom(info.budget, method.path, http.signal);

  async function call(bytes: Uint8Array): Promise<LocalMessage> {
    const started = startUnary(method, bytes, options);
    if (method.mayBlock) request.reservation.end();
    const response = await awaitResponse(started, http.signal, clock).catch((reason) => {
      info.failureCode = statusOf(reason).code;
      throw reason;
    });
    request.reservation.end();
    if (response instanceof Uint8Array || isSentWhole(request, response.size)) await room.holdWhole(response);
    else await room.holdPieces(response);
    if (response instanceof Uint8Array || response.size <= WHOLE_RESPONSE_SIZE_MAX) {
      return await gatherMessage(response);
    }
    room.keep(response);
    return response;
  }

  try {
    if (negotiated.error !== undefined) throw negotiated.error;
    const bytes = await request.readMessage();
    if (!protocol.isJson && !isDecodable(descriptor.input, bytes)) {
      return await piecewiseResponse(request, await call(bytes), room);
    }
    if (isStateRead(request, bytes)) {
      const response = await call(bytes);
      const isWhole = response instanceof Uint8Array && response.length <= WHOLE_RESPONSE_SIZE_MAX;
      return await (isWhole ? rangeResponse(request, response, room) : piecewiseResponse(request, response, room));
    }
    let large: LocalMessage | undefined;
    const contextValues = createContextValues().set(INVOKE, async (message) => {
      // A method takes protobuf, so a request that was sent as such is not encoded again.
      const response = await call(protocol.isJson ? request.toProtobuf(message) : bytes);
      const isSmall = response instanceof Uint8Array && response.length <= AT_ONCE_SIZE_MAX;
      if (isSmall && (protocol.isJson || isDecodable(descriptor.output, response))) {
        return fromBinary(descriptor.output, response);
      }
      large = response;
      throw new ConnectError("the response is written in pieces", Code.Canceled);
    });
    const result = await handler({ ...routerRequest(request, bytes), contextValues });
    return await (large === undefined
      ? routerResponse(request, result, room)
      : piecewiseResponse(request, large, room));
  } catch (reason) {
    room.end();
    const isStatus = reason instanceof ConnectError || reason instanceof RpcError;
    return errorResponse(request, isStatus ? reason : new ConnectError("internal error", Code.Internal));
  } finally {
    request.reservation.end();
  }
}

/** Whether it reads a range of keys as the client's `observe` does. */
function isStateRead({ descriptor, protocol }: RpcRequest, bytes: Uint8Array): boolean {
  if (descriptor !== KV.method.range || protocol.isJson || protocol.isWeb) return false;
  return decodeRangeRequest(bytes).rangeEnd.length > 0;
}

/** The request with its body as it was read: neither compressed nor in base64. */
function routerRequest({ protocol, negotiated, http, info }: RpcRequest, message: Uint8Array): UniversalServerRequest {
  let header = http.headers;
  if (protocol.isText || negotiated.isRequestGzip) {
    header = new Headers(header);
    header.delete("content-length");
    header.delete("content-encoding");
    header.set("content-type", contentTypeOf({ ...protocol, isText: false }));
  }
  const body = only(protocol.hasEnvelopes ? encodeEnvelope(0, message) : message);
  return { httpVersion: info.httpVersion, method: http.method, url: http.url, header, body, signal: http.signal };
}

async function* only(chunk: Uint8Array): AsyncGenerator<Uint8Array> {
  yield chunk;
}
