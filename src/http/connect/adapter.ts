/** One unary `Method` as an implementation for the Connect router. */

import { connectErrorOf } from "./errors.ts";
import { type DescMethod, type Message, toBinary } from "@bufbuild/protobuf";
import { Code as ConnectCode, ConnectError, type HandlerContext } from "@connectrpc/connect";
import type { MemoryBudget, Reservation } from "../../transport/admission/mod.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { Clock } from "../../io/clock.ts";
import {
  gatherMessage,
  type LocalMessage,
  type MessageBody,
  type Metadata,
  startUnary,
  type UnaryMethod,
} from "../../transport/rpc/call/mod.ts";
import { binaryResponse, type CallInput, jsonResponse } from "./raw_messages.ts";
import { awaitResponse, callOptions, type ConversionRoom, type RequestRoom } from "../stream/mod.ts";

/** Responses of Connect and the gateway above this are converted and sent piece by piece, below it whole. */
export const WHOLE_RESPONSE_SIZE_MAX = 256 * 1024;

/** Facts about a call that Connect does not pass on to the handler. */
export interface CallInfo {
  readonly peer: string;
  /** The request's own signal. That of the library is also aborted at the deadline. */
  readonly gone: AbortSignal;
  /** The share of the client's connection; the call's own part of it is `reservation`. */
  readonly budget: MemoryBudget;
  readonly reservation: Reservation;
  /** They end with `reservation` at the latest. */
  readonly requestRoom: RequestRoom;
  readonly conversionRoom: ConversionRoom;
  readonly maxRequestSize: number;
  readonly input: CallInput;
  /** A large response that bypasses the library. The library then sends an empty message in its place. */
  largeBody: MessageBody | undefined;
}

/** Wraps a method in the function that Connect expects. */
export function implementationOf(
  method: UnaryMethod,
  descriptor: DescMethod,
  clock: Clock,
  infoOf: (context: HandlerContext) => CallInfo,
): unknown {
  const { input, output } = descriptor;

  return async (request: Message, context: HandlerContext): Promise<Message> => {
    const info = infoOf(context);
    const bytes = withinLimit(info.input.messages.shift() ?? toBinary(input, request), info.maxRequestSize);
    const options = callOptions(info, { metadata: metadataOf(context.requestHeader), timeoutMs: context.timeoutMs() });
    const call = startUnary(method, bytes, options);
    try {
      if (method.mayBlock) info.requestRoom.end();
      const message = await awaitResponse(call, info.gone, clock);
      info.requestRoom.end();
      if (!(message instanceof Uint8Array) && goesInPieces(message, context)) {
        await info.conversionRoom.holdPieces(message);
        info.largeBody = message;
        return await responseOf(output, EMPTY_BYTES, info);
      }
      await info.conversionRoom.holdWhole(message);
      return await responseOf(output, message, info);
    } catch (reason) {
      throw connectErrorOf(reason);
    }
  };
}

/** Throws for a request that is too large in protobuf, which its JSON did not show. */
export function withinLimit(request: Uint8Array, sizeMax: number): Uint8Array {
  if (request.length <= sizeMax) return request;
  const text = `message size ${request.length} is larger than configured readMaxBytes ${sizeMax}`;
  throw new ConnectError(text, ConnectCode.ResourceExhausted);
}

async function responseOf(output: DescMethod["output"], message: LocalMessage, info: CallInfo): Promise<Message> {
  const bytes = await gatherMessage(message);
  return info.input.isJson ? await jsonResponse(output, bytes, info.input.pacing) : binaryResponse(bytes);
}

/** gRPC-Web sends the size of a message before its JSON, so that JSON has to be complete first. */
function goesInPieces(message: MessageBody, context: HandlerContext): boolean {
  const type = context.requestHeader.get("content-type") ?? "";
  return message.size > WHOLE_RESPONSE_SIZE_MAX && !type.startsWith("application/grpc-web+json");
}

export function metadataOf(headers: Headers): Metadata {
  return { get: (name) => headers.get(name) ?? undefined, entries: () => headers.entries() };
}
