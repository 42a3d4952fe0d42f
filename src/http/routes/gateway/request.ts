/** Reads the messages of a request, each of which is a JSON value. */

import { type DescMessage, toBinary } from "@bufbuild/protobuf";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { type Reservation } from "../../../transport/admission/mod.ts";
import { type LocalStreamCall, type Metadata, noBufferSpace, statusOfFault } from "../../../transport/rpc/call/mod.ts";
import { readBody, type RequestRoom, UNCHECKED_SIZE_MAX } from "../../call/mod.ts";
import type { HttpRequest } from "../../exchange/mod.ts";
import { type JsonLimits, JsonValues, measureJson, STREAMED_JSON_SIZE_MAX } from "../json/mod.ts";
import { isMalformedJson, tooLarge } from "./errors.ts";
import { messageFromJson } from "./json_reader.ts";

/** A stream is scanned in slices of this size, so that no large value is parsed before its caller is checked. */
const SLICE_SIZE = 8 * 1024;

/** The request message of a method, and its limits. */
export interface MessageType extends JsonLimits {
  readonly descriptor: DescMessage;
  /** The size limit of the message once it is converted to protobuf. */
  readonly maxRequestSize: number;
  readonly checkCaller: (metadata: Metadata, request: HttpRequest) => Promise<void>;
}

/**
 * Returns a body's first JSON value as protobuf. The rest is read and ignored. Errors are thrown as early as possible,
 * except for a refusal of the caller, which a client that is still sending might miss.
 */
export async function readMessage(
  request: HttpRequest,
  metadata: Metadata,
  room: RequestRoom,
  type: MessageType,
): Promise<Uint8Array> {
  const values = new JsonValues();
  let message: Uint8Array | undefined;
  let size = 0;
  let checked: Promise<void> | undefined;
  const take = (chunk: Uint8Array): void => {
    values.feed(chunk);
    message = protobufOf(values.next(), type);
  };
  await readBody(request, room, (chunk) => {
    size += chunk.length;
    if (size > type.sizeMax) throw tooLarge(size, type.sizeMax);
    if (message !== undefined) return;
    if (size <= UNCHECKED_SIZE_MAX) return take(chunk);
    return (checked ??= type.checkCaller(metadata, request)).then(() => take(chunk), () => {});
  });
  if (checked !== undefined) await checked;
  return message ?? protobufOf(values.last(), type) ?? EMPTY_BYTES;
}

/**
 * Sends each JSON value of the body as a message. As in etcd, a malformed value only half-closes the stream, and
 * earlier requests stay in effect. Never rejects.
 */
export async function forwardMessages(
  request: HttpRequest,
  call: LocalStreamCall,
  reservation: Reservation,
  type: MessageType,
): Promise<void> {
  let values: JsonValues | undefined = new JsonValues();
  let heldSize = 0;
  let checked: Promise<void> | undefined;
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
        await request.pace();
      }
      reservation.give(heldSize);
      heldSize = source.shrink();
      if (chunk === undefined || call.isClosed || source.pendingSize > STREAMED_JSON_SIZE_MAX) return stop();
      if (!reservation.tryHold(heldSize)) throw noBufferSpace(reservation);
      if (source.pendingSize > UNCHECKED_SIZE_MAX) await (checked ??= type.checkCaller(call.metadata, request));
    } catch (reason) {
      if (!isMalformedJson(reason)) call.cancel(statusOfFault(reason));
      stop();
    }
  };
  // After `stop`, the rest of the body is read and dropped, or the client's pings and disconnect would go unnoticed. A
  // failed read is ignored: if the client has left, the response stream cancels the call.
  await request.body.read(async (chunk) => {
    for (let at = 0; values !== undefined && at < chunk.length; at += SLICE_SIZE) {
      if (at > 0) await request.pace();
      await take(values, chunk.subarray(at, at + SLICE_SIZE));
    }
  }).then(() => values && take(values), () => {});
}

function protobufOf(json: Uint8Array | undefined, type: MessageType): Uint8Array | undefined {
  if (json === undefined) return undefined;
  const { descriptor, maxRequestSize, valuesMax } = type;
  const size = json.length > UNCHECKED_SIZE_MAX ? measureJson(json, valuesMax) : 0;
  if (size > maxRequestSize) throw tooLarge(size, maxRequestSize);
  const bytes = toBinary(descriptor, messageFromJson(descriptor, json));
  if (bytes.length > maxRequestSize) throw tooLarge(bytes.length, maxRequestSize);
  return bytes;
}
