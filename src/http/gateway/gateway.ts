/** The calls of the JSON gateway: a fetch request to a method and back. */

import { create, type DescMethod, type Message, toBinary } from "@bufbuild/protobuf";
import { concatBytes } from "../../base/bytes.ts";
import {
  AT_ONCE_SIZE_MAX,
  bodyChunks,
  type HandlerOptions,
  jsonLimits,
  jsonPieces,
  messageToJson,
  WHOLE_RESPONSE_SIZE_MAX,
} from "../connect/mod.ts";
import { STREAMED_JSON_SIZE_MAX } from "../limits.ts";
import {
  awaitResponse,
  callOptions,
  collectPieces,
  ConversionRoom,
  RequestRoom,
  responseStream,
  type StreamFormat,
  StreamResponse,
} from "../stream/mod.ts";
import { type Pacing, Reservation, Scheduler } from "../../transport/admission/mod.ts";
import {
  type Call,
  Code,
  gatherMessage,
  type LocalStreamCall,
  type MessageBody,
  type Method,
  NO_BUFFER_SPACE,
  OUT_OF_TIME,
  pathOf,
  RpcError,
  startUnary,
  statusOf,
  type StreamMethod,
  type UnaryMethod,
} from "../../transport/rpc/call/mod.ts";
import { errorResponse, JSON_TYPE, METHOD_NOT_ALLOWED, NOT_FOUND, tooLarge } from "./responses.ts";
import { JsonMessageError, messageFromJson } from "./json_reader.ts";
import { JsonSyntaxError, JsonValues } from "./json_values.ts";
import { lineFormat } from "./line_format.ts";
import { type GatewayContext, gatewayContext } from "./metadata.ts";
import { GATEWAY_ROUTES } from "./routes.ts";

export interface Gateway {
  /** Responds to a request under /v3/, errors included. */
  handle(path: string, request: Request, client: GatewayClient): Promise<Response>;
}

/** The client's address and memory share, as calls see them. */
export type GatewayClient = Pick<Call, "peer" | "budget">;

interface Route {
  readonly method: Method;
  readonly descriptor: DescMethod;
  readonly format: StreamFormat;
}

/** Throws where a method has no descriptor. A path whose method is not among `methods` is rejected with UNIMPLEMENTED. */
export function createGateway(options: HandlerOptions): Gateway {
  const descriptors = new Map<string, DescMethod>();
  for (const service of options.services) {
    for (const method of service.methods) descriptors.set(pathOf(method), method);
  }
  const methods = new Map(options.methods.map((method) => [method.path, method]));
  const routes = new Map<string, Route | undefined>();
  for (const [path, target] of Object.entries(GATEWAY_ROUTES)) {
    const method = methods.get(target);
    const descriptor = descriptors.get(target);
    if (method !== undefined && descriptor === undefined) throw new Error(`no descriptor for ${target}`);
    routes.set(
      path,
      method === undefined ? undefined : { method, descriptor: descriptor!, format: lineFormat(descriptor!.output) },
    );
  }

  return {
    async handle(path, request, client) {
      if (!routes.has(path)) return errorResponse(NOT_FOUND);
      if (request.method !== "POST") return errorResponse(METHOD_NOT_ALLOWED);
      const route = routes.get(path);
      if (route === undefined) {
        return errorResponse(new RpcError(Code.UNIMPLEMENTED, `unknown method for ${path}`));
      }
      try {
        const context = gatewayContext(request.headers, client.peer);
        // A timer cannot measure less than 1 ms, so the time is over already.
        if (context.timeoutMs < 1) throw OUT_OF_TIME;
        const { method, descriptor } = route;
        return method.kind === "unary"
          ? await unary(method, descriptor, request, context, client, options)
          : await stream(method, route, request, context, client, options);
      } catch (reason) {
        return errorResponse(rpcErrorOf(reason));
      }
    },
  };
}

async function unary(
  method: UnaryMethod,
  descriptor: DescMethod,
  request: Request,
  context: GatewayContext,
  client: GatewayClient,
  options: HandlerOptions,
): Promise<Response> {
  const requestRoom = new RequestRoom(client.budget, request, jsonLimits(options).sizeMax);
  const room = new ConversionRoom(client.budget, method.path, request.signal);
  const pacing = Scheduler.of(options.clock).pacingOf(client.budget.time);
  try {
    const call = startUnary(
      method,
      await wholeRequest(descriptor, request, options, requestRoom),
      callOptions(client, context),
    );
    if (method.mayBlock) requestRoom.end();
    const response = await awaitResponse(call, request.signal, options.clock);
    requestRoom.end();
    if (!(response instanceof Uint8Array) && response.size > WHOLE_RESPONSE_SIZE_MAX) {
      await room.holdPieces(response);
      return largeResponse(descriptor, response, room, pacing);
    }
    await room.holdWhole(response);
    const whole = await gatherMessage(response);
    const json = whole.length <= AT_ONCE_SIZE_MAX
      ? messageToJson(descriptor.output, whole, "proto")
      : concatBytes(await collectPieces(jsonPieces(descriptor.output, whole, "proto"), pacing, request.signal));
    return bodyResponse(json, room, pacing);
  } catch (reason) {
    requestRoom.end();
    room.end();
    throw reason;
  }
}

async function stream(
  method: StreamMethod,
  { descriptor, format }: Route,
  request: Request,
  context: GatewayContext,
  client: GatewayClient,
  options: HandlerOptions,
): Promise<Response> {
  const { clock, stopSignal } = options;
  const streamOptions = { path: method.path, headers: RESPONSE_HEADERS, client, clock, stopSignal };
  if (method.kind === "server_streaming") {
    const room = new RequestRoom(client.budget, request, jsonLimits(options).sizeMax);
    const message = await wholeRequest(descriptor, request, options, room).finally(() => room.end());
    return new StreamResponse(format, streamOptions, (stream) => void stream.call(method, message, context));
  }
  return new StreamResponse(format, streamOptions, (stream) => {
    const call = stream.call(method, undefined, context), reservation = new Reservation(client.budget);
    stream.keep(reservation);
    void forward(descriptor, stream.chunks ?? bodyChunks(request), call, options, reservation);
  });
}

/**
 * Sends each JSON object of the body as a message. As in etcd, an object that cannot be read ends the client's half of the
 * stream and nothing else: what was asked before continues.
 */
async function forward(
  descriptor: DescMethod,
  chunks: AsyncIterator<Uint8Array>,
  call: LocalStreamCall,
  options: HandlerOptions,
  reservation: Reservation,
): Promise<void> {
  const { maxRequestSize } = options;
  const values = new JsonValues(jsonLimits(options).valuesMax);
  let held = 0;
  try {
    while (!call.isClosed) {
      const chunk = await chunks.next();
      if (!chunk.done) values.feed(chunk.value);
      for (;;) {
        const value = chunk.done ? values.last() : values.next();
        if (value === undefined) break;
        const message = toBinary(descriptor.input, messageFromJson(descriptor.input, value));
        if (message.length > maxRequestSize) {
          call.cancel(tooLarge(message.length, maxRequestSize));
          return;
        }
        if (!call.write(message)) await call.writable();
        await Scheduler.of(options.clock).pace(call.budget.time);
      }
      reservation.give(held);
      held = 0;
      if (chunk.done || values.pendingSize > STREAMED_JSON_SIZE_MAX) break;
      if (!reservation.tryHold(values.pendingSize)) {
        call.cancel(NO_BUFFER_SPACE);
        return;
      }
      held = values.pendingSize;
    }
  } catch (error) {
    if (error instanceof RpcError) return call.cancel(error);
    // The input is not JSON or not this message, or the client left. In the last case the stream cancels the call.
  } finally {
    reservation.end();
  }
  call.halfClose();
  // The rest is dropped. Left unread, it would hide the client's pings and its departure.
  try {
    while (!call.isClosed && !(await chunks.next()).done);
  } catch {
    // The client has left.
  }
}

/** The one message of a body: its first JSON value, refused as soon as it can be; the rest is read and not looked at. */
async function wholeRequest(
  descriptor: DescMethod,
  request: Request,
  options: HandlerOptions,
  room: RequestRoom,
): Promise<Uint8Array> {
  const { maxRequestSize } = options;
  const { valuesMax, sizeMax } = jsonLimits(options);
  const values = new JsonValues(valuesMax);
  let message: Message | undefined;
  let size = 0;
  const chunks = bodyChunks(request);
  for (;;) {
    const { done, value: chunk } = await chunks.next();
    if (!done) {
      size += chunk.length;
      if (size > sizeMax) throw tooLarge(size, sizeMax);
      const wait = room.add(chunk.length);
      if (wait !== undefined) await wait;
    }
    if (message === undefined) {
      if (!done) values.feed(chunk);
      const json = done ? values.last() : values.next();
      if (json !== undefined) message = messageFromJson(descriptor.input, json);
    }
    if (done) break;
  }
  const bytes = toBinary(descriptor.input, message ?? create(descriptor.input));
  if (bytes.length > maxRequestSize) throw tooLarge(bytes.length, maxRequestSize);
  return bytes;
}

const RESPONSE_HEADERS = { "content-type": JSON_TYPE, "grpc-metadata-content-type": "application/grpc" };

/** A body that holds its reservation until the client has taken it. */
function bodyResponse(bytes: Uint8Array, reservation: Reservation, pacing: Pacing): Response {
  const stream = responseStream([bytes].values(), pacing, () => reservation.end());
  return new Response(stream, { headers: { ...RESPONSE_HEADERS, "content-length": String(bytes.length) } });
}

/** A large response. It is read and converted only as fast as the client takes it. */
function largeResponse(descriptor: DescMethod, body: MessageBody, reservation: Reservation, pacing: Pacing): Response {
  const stream = responseStream(jsonPieces(descriptor.output, body, "proto"), pacing, () => {
    body.close();
    reservation.end();
  });
  return new Response(stream, { headers: RESPONSE_HEADERS });
}

function rpcErrorOf(reason: unknown): RpcError {
  if (reason instanceof JsonSyntaxError || reason instanceof JsonMessageError) {
    return new RpcError(Code.INVALID_ARGUMENT, reason.message);
  }
  return statusOf(reason);
}
