/** Reads the messages of a request, each of which is a JSON value. */

import { type DescMessage, toBinary } from "@bufbuild/protobuf";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import type { Clock } from "../../../io/clock.ts";
import { type Reservation, Scheduler } from "../../../transport/admission/mod.ts";
import { type LocalStreamCall, NO_BUFFER_SPACE, statusOfFault } from "../../../transport/rpc/call/mod.ts";
import { readBody, type RequestRoom } from "../../call/mod.ts";
import type { HttpRequest, RequestBody } from "../../exchange/mod.ts";
import { type JsonLimits, JsonValues, STREAMED_JSON_SIZE_MAX } from "../json/mod.ts";
import { isMalformedJson, tooLarge } from "./errors.ts";
import { messageFromJson } from "./json_reader.ts";

/** The request message of a method, and its limits. */
export interface MessageType extends JsonLimits {
  readonly descriptor: DescMessage;
  /** The size limit of the message once it is converted to protobuf. */
  readonly maxRequestSize: number;
}

/**
 * Returns a body's first JSON value as protobuf. Errors are thrown as early as possible. The rest is read and ignored.
 */
export async function readMessage(request: HttpRequest, room: RequestRoom, type: MessageType): Promise<Uint8Array> {
  const values = new JsonValues(type.valuesMax);
  let message: Uint8Array | undefined, size = 0;
  await readBody(request, room, (chunk) => {
    size += chunk.length;
    if (size > type.sizeMax) throw tooLarge(size, type.sizeMax);
    if (message !== undefined) return;
    values.feed(chunk);
    message = protobufOf(values.next(), type);
  });
  return message ?? protobufOf(values.last(), type) ?? EMPTY_BYTES;
}

/**
 * Sends each JSON value of the body as a message. As in etcd, a malformed value only half-closes the stream, and
 * earlier requests stay in effect. Never rejects.
 */
export async function forwardMessages(
  body: RequestBody,
  call: LocalStreamCall,
  reservation: Reservation,
  type: MessageType,
  clock: Clock,
): Promise<void> {
  let values: JsonValues | undefined = new JsonValues(type.valuesMax), heldSize = 0;
  const stop = (): void => {
    values = undefined;
    reservation.end();
    call.halfClose();
  };
  /** Parses a chunk of the body and writes its messages to the call. It is called without a chunk at the end. */
  const take = async (source: JsonValues, chunk?: Uint8Array): Promise<void> => {
    try {
      if (chunk !== undefined) source.feed(chunk);
      for (let message; (message = protobufOf(chunk ? source.next() : source.last(), type)) !== undefined;) {
        if (!call.write(message)) await call.writable();
        await Scheduler.of(clock).pace(call.budget.time);
      }
      reservation.give(heldSize);
      heldSize = source.shrink();
      if (chunk === undefined || call.isClosed || source.pendingSize > STREAMED_JSON_SIZE_MAX) return stop();
      if (!reservation.tryHold(heldSize)) throw NO_BUFFER_SPACE;
    } catch (reason) {
      if (!isMalformedJson(reason)) call.cancel(statusOfFault(reason));
      stop();
    }
  };
  // After `stop`, the rest of the body is read and dropped, or the client's pings and disconnect would go unnoticed. A
  // failed read is ignored: if the client has left, the response stream cancels the call.
  await body.read((chunk) => values && take(values, chunk)).then(() => values && take(values), () => {});
}

function protobufOf(json: Uint8Array | undefined, { descriptor, maxRequestSize }: MessageType): Uint8Array | undefined {
  if (json === undefined) return undefined;
  const bytes = toBinary(descriptor, messageFromJson(descriptor, json));
  if (bytes.length > maxRequestSize) throw tooLarge(bytes.length, maxRequestSize);
  return bytes;
}
