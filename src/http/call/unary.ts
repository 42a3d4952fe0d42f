/** The steps of a unary call that follow `readBody`. */

import {
  gatherMessage,
  type LocalMessage,
  type RpcError,
  startUnary,
  type UnaryMethod,
} from "../../transport/rpc/call/mod.ts";
import { HTTP_REQUEST_COST, type HttpRequest, piecedResponse, wholeResponse } from "../exchange/mod.ts";
import { awaitResponse, type CallContext, callOptions } from "./calls.ts";
import { collectPieces, sizeOf } from "./pieces.ts";
import { ConversionRoom, type RequestRoom } from "./room.ts";
import { AT_ONCE_SIZE_MAX, type UnaryFormat, WHOLE_RESPONSE_SIZE_MAX } from "./unary_format.ts";

/** A response up to this size needs no reservation, because HTTP_REQUEST_COST covers it. */
const UNCOUNTED_SIZE_MAX = HTTP_REQUEST_COST / 2;

/** Calls `method`, and then ends `room`, the reservation for the request message. Rejects with an RpcError. */
export function call(
  request: HttpRequest,
  method: UnaryMethod,
  message: Uint8Array,
  room: RequestRoom,
  context: CallContext,
): Promise<LocalMessage> {
  const started = startUnary(method, message, callOptions(request, context));
  if (method.mayBlock) room.end();
  return awaitResponse(started, request, request.clock).then((response) => {
    room.end();
    return response;
  }, (error: RpcError) => {
    room.end();
    request.failureCode = error.code;
    throw error;
  });
}

/** Builds the HTTP response for `message`, which the unary method at `path` has returned. Fails with an RpcError. */
export function respond(
  request: HttpRequest,
  path: string,
  message: LocalMessage,
  format: UnaryFormat,
): Response | Promise<Response> {
  const isSmall = message instanceof Uint8Array && message.length <= UNCOUNTED_SIZE_MAX;
  return isSmall ? wholeResponse(request, format.encode(message)) : respondCounted(request, path, message, format);
}

async function respondCounted(
  request: HttpRequest,
  path: string,
  message: LocalMessage,
  format: UnaryFormat,
): Promise<Response> {
  const size = sizeOf(message);
  const room = new ConversionRoom(request.budget, path, request);
  if (size <= WHOLE_RESPONSE_SIZE_MAX) {
    const bytes = await gatherResponse(request, message, room);
    if (size <= (format.atOnceSizeMax ?? AT_ONCE_SIZE_MAX)) return wholeResponse(request, format.encode(bytes));
    return piecedResponse(await format.pieces(bytes, { request, room, isWhole: true }));
  }
  const isWhole = format.isSentWhole === true;
  await (isWhole || message instanceof Uint8Array ? room.holdWhole(message) : room.holdPieces(message));
  if (!(message instanceof Uint8Array)) room.keep(message);
  const content = await format.pieces(message, { request, room, isWhole });
  if (content.size !== undefined || request.version !== "1.0") return piecedResponse(content);
  // HTTP/1.0 has no chunks, so only a length shows that a response was cut short.
  const collected = await collectPieces(content.pieces, request, (size) => room.tryHoldSpare(size));
  return piecedResponse({ ...content, ...collected });
}

/**
 * Reserves memory in `room` to convert `message` in one step, and returns its bytes once the scheduler lets this client
 * run.
 */
export async function gatherResponse(
  request: HttpRequest,
  message: LocalMessage,
  room: ConversionRoom,
): Promise<Uint8Array> {
  if (sizeOf(message) <= UNCOUNTED_SIZE_MAX) return await gatherMessage(message);
  await room.holdWhole(message);
  const bytes = await gatherMessage(message);
  await request.pace();
  return bytes;
}
