/**
 * Serves a unary method through the Connect library's router, which decodes a JSON request, calls the method, and
 * encodes its response or error. The router roughly triples the CPU time of a get.
 */

import { type DescMethod, type DescMethodUnary, fromBinary, type Message } from "@bufbuild/protobuf";
import { createConnectRouter, createContextKey, createContextValues } from "@connectrpc/connect";
import { compressionGzip } from "@connectrpc/connect-node";
import { createAsyncIterable, encodeEnvelope, type UniversalServerRequest } from "@connectrpc/connect/protocol";
import { concatBytes, EMPTY_BYTES } from "../../../base/bytes.ts";
import type { UnaryMethod } from "../../../transport/rpc/call/mod.ts";
import { call, ConversionRoom, gatherResponse, type RequestRoom } from "../../call/mod.ts";
import { wholeResponse } from "../../exchange/mod.ts";
import { connectErrorOf } from "./errors.ts";
import { COMPRESSED_SIZE_MIN, encodingHeaders } from "./protocols.ts";
import type { RpcRequest } from "./request.ts";
import { toText } from "./web_text.ts";

/** Calls the method for one HTTP request, with that request's peer, budget and deadline. */
const INVOKE = createContextKey<((request: Message) => Promise<Message>) | undefined>(undefined);

/** Returns the handler of a method. The handler rejects if the request cannot be read. */
export function throughRouter(method: UnaryMethod, descriptor: DescMethod): (request: RpcRequest) => Promise<Response> {
  const options = { grpc: false, acceptCompression: [compressionGzip], compressMinBytes: COMPRESSED_SIZE_MIN };
  const [handler] = createConnectRouter(options)
    .rpc(descriptor as DescMethodUnary, (message, { values }) => values.get(INVOKE)!(message)).handlers;
  return async (request) => {
    const { http, protocol } = request;
    const room = request.openRoom();
    const bytes = await request.readMessage(room);
    // Methods take protobuf bytes, so only a JSON request is encoded. A protobuf request is passed on as it arrived.
    const contextValues = createContextValues()
      .set(INVOKE, (message) => invoke(request, method, protocol.isJson ? request.encode(message) : bytes, room));
    // The router gets no protobuf, since the method decodes or rejects it as for native gRPC. The library's decoder
    // cannot yield, and takes 0.6 s for 2 MB of tiny fields.
    const response = await handler({ ...routerRequest(request, protocol.isJson ? bytes : EMPTY_BYTES), contextValues });
    const { status, header = new Headers() } = response;
    const body = concatBytes(await Array.fromAsync(response.body ?? []));
    header.delete("content-length");
    if (protocol.isText) header.set("content-type", protocol.contentType);
    return wholeResponse(http, { status, fields: [...header], body: protocol.isText ? toText(body) : body });
  };
}

async function invoke(
  request: RpcRequest,
  method: UnaryMethod,
  bytes: Uint8Array,
  room: RequestRoom,
): Promise<Message> {
  const { http, descriptor, context } = request;
  try {
    const response = await call(http, method, bytes, room, context);
    const conversion = new ConversionRoom(http.budget, method.path, http);
    return fromBinary(descriptor.output, await gatherResponse(http, response, conversion));
  } catch (reason) {
    throw connectErrorOf(reason);
  }
}

/**
 * Builds the request for Connect's router, with a body that is neither compressed nor base64. It has no timeout and an
 * unused signal, because `call` enforces the deadline and cancels when the client leaves.
 */
function routerRequest({ protocol, negotiated, http }: RpcRequest, message: Uint8Array): UniversalServerRequest {
  const header = new Headers({ "content-type": protocol.isText ? "application/grpc-web" : protocol.contentType });
  if (negotiated.isResponseGzip) header.set(encodingHeaders(protocol)[1], compressionGzip.name);
  const body = createAsyncIterable([protocol.hasEnvelopes ? encodeEnvelope(0, message) : message]);
  const url = `http://localhost${http.path}`;
  const { signal } = new AbortController();
  return { httpVersion: http.version, method: http.method, url, header, body, signal };
}
