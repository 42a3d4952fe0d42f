/**
 * Reads the messages of a request within the client's memory budget. The library would allocate the size that a client
 * announces before any byte has arrived, and could not wait for memory.
 */

import { type DescMethod, type Message, toBinary } from "@bufbuild/protobuf";
import { Code, ConnectError } from "@connectrpc/connect";
import { compressedFlag, readAllBytes, transformSplitEnvelope } from "@connectrpc/connect/protocol";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { Clock } from "../../io/clock.ts";
import { type MemoryBudget, type Pacing, Reservation, Scheduler } from "../../transport/admission/mod.ts";
import { type Metadata, NO_BUFFER_SPACE } from "../../transport/rpc/call/mod.ts";
import { RequestRoom } from "../stream/mod.ts";
import type { Inflater } from "./inflater.ts";
import { checkJsonBounds, type JsonLimits } from "./json_bounds.ts";
import { negotiate, type Negotiated, type Protocol } from "./protocols.ts";
import { bodyChunks } from "./request_body.ts";
import { base64Decoded } from "./web_text.ts";

/** Smaller chunks of a request are joined to blocks of this size. Kept by itself, each takes far more than its bytes. */
const BLOCK_SIZE = 4 * 1024;
/** Bytes that are split into envelopes at once. The library makes an object of each, and an empty one takes five bytes. */
const SLICE_SIZE = 1024;
/** Flags and length before a message. */
const ENVELOPE_SIZE = 5;

export interface RouteOptions {
  readonly clock: Clock;
  /** Largest request message, decompressed; a larger one is rejected with RESOURCE_EXHAUSTED. */
  readonly maxRequestSize: number;
  /** Aborted (with an RpcError UNAVAILABLE) when the server stops: open streams end with that. */
  readonly stopSignal: AbortSignal;
  readonly jsonLimits: JsonLimits;
  readonly inflater: Inflater;
}

/** Facts about the connection of a request. */
export interface HandlerInfo {
  /** As `Call.peer`. */
  readonly peer: string;
  /** "1.1" or "2". Bidirectional streams are refused on the first. */
  readonly httpVersion: string;
  /** The connection's share of the server's memory for clients. */
  readonly budget: MemoryBudget;
}

/** The parts of a Request that count here. */
export type HandlerRequest = Pick<Request, "method" | "url" | "headers" | "body" | "signal">;

export class RpcRequest {
  readonly descriptor: DescMethod;
  readonly protocol: Protocol;
  readonly http: HandlerRequest;
  readonly info: HandlerInfo;
  readonly negotiated: Negotiated;
  readonly pacing: Pacing;
  /** The method takes a stream of requests. */
  readonly isStream: boolean;
  /** Counts the bytes that were read. The route ends it. */
  readonly reservation: Reservation;
  readonly #options: RouteOptions;
  /** The largest message in the request's encoding, decompressed. */
  readonly #sizeMax: number;

  constructor(
    descriptor: DescMethod,
    protocol: Protocol,
    http: HandlerRequest,
    info: HandlerInfo,
    options: RouteOptions,
  ) {
    this.descriptor = descriptor;
    this.protocol = protocol;
    this.http = http;
    this.info = info;
    this.negotiated = negotiate(protocol, http.headers);
    this.pacing = Scheduler.of(options.clock).pacingOf(info.budget.time);
    this.isStream = descriptor.methodKind === "client_streaming" || descriptor.methodKind === "bidi_streaming";
    this.reservation = this.isStream
      ? new Reservation(info.budget)
      : new RequestRoom(info.budget, http, options.jsonLimits.sizeMax);
    this.#options = options;
    this.#sizeMax = protocol.isJson ? options.jsonLimits.sizeMax : options.maxRequestSize;
  }

  get metadata(): Metadata {
    const { headers } = this.http;
    return { get: (name) => headers.get(name) ?? undefined, entries: () => headers.entries() };
  }

  /** Reads the request of a method that takes exactly one, decompressed. */
  async readMessage(): Promise<Uint8Array> {
    if (!this.protocol.hasEnvelopes) {
      const bytes = await readAllBytes(inBlocks(this.#chunks()), this.#sizeMax);
      return this.#checked(this.negotiated.isRequestGzip ? await this.#inflate(bytes) : bytes);
    }
    const messages = this.readMessages(), first = await messages.next();
    if (!first.done && (await messages.next()).done) return first.value;
    const fault = first.done ? "missing" : "received extra", kind = this.descriptor.methodKind.replace("_", "-");
    throw new ConnectError(`protocol error: ${fault} input message for ${kind} method`, Code.Unimplemented);
  }

  /** Reads the message of each envelope, decompressed. */
  async *readMessages(): AsyncGenerator<Uint8Array> {
    const chunks = this.descriptor.methodKind === "unary" ? inBlocks(this.#chunks()) : this.#chunks();
    for await (const { flags, data } of transformSplitEnvelope(this.#sizeMax)(inSlices(chunks))) {
      if (flags !== 0 && !(flags === compressedFlag && this.negotiated.isRequestGzip)) {
        throw new ConnectError(`protocol error: a message has the flags ${flags}`, Code.Internal);
      }
      const message = flags === 0 ? data : await this.#inflate(data);
      yield this.#checked(message);
      if (!this.isStream) continue;
      this.reservation.give(ENVELOPE_SIZE + data.length + (flags === 0 ? 0 : message.length));
      await this.pacing.pace();
    }
  }

  /** Encodes a message that was sent as JSON. Throws if it exceeds the limit for protobuf. */
  toProtobuf(message: Message): Uint8Array {
    const bytes = toBinary(this.descriptor.input, message), { maxRequestSize } = this.#options;
    if (bytes.length <= maxRequestSize) return bytes;
    const text = `message size ${bytes.length} is larger than configured readMaxBytes ${maxRequestSize}`;
    throw new ConnectError(text, Code.ResourceExhausted);
  }

  async *#chunks(): AsyncGenerator<Uint8Array> {
    for await (const chunk of this.protocol.isText ? base64Decoded(bodyChunks(this.http)) : bodyChunks(this.http)) {
      const wait = this.#hold(chunk.length);
      if (wait !== undefined) await wait;
      yield chunk;
    }
  }

  /** A single request may wait for memory. A stream is refused instead. */
  #hold(size: number): Promise<void> | undefined {
    if (this.reservation instanceof RequestRoom) return this.reservation.add(size);
    if (!this.reservation.tryHold(size)) throw NO_BUFFER_SPACE;
    return undefined;
  }

  #inflate(compressed: Uint8Array): Promise<Uint8Array> {
    return this.#options.inflater.inflate(compressed, this.#sizeMax, (size) => this.#hold(size));
  }

  #checked(message: Uint8Array): Uint8Array {
    if (this.protocol.isJson) checkJsonBounds(this.descriptor.input, message, this.#options.jsonLimits.valuesMax);
    // Handlers rely on `slice` making a copy, which that of node's Buffer does not.
    return new Uint8Array(message.buffer, message.byteOffset, message.length);
  }
}

/** Joins chunks that are smaller than a block. The first is left as it is, since most requests have only one. */
async function* inBlocks(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let block = EMPTY_BYTES, size = 0, count = 0;
  for await (const chunk of chunks) {
    if (size > 0 && size + chunk.length > block.length) {
      yield block.subarray(0, size);
      block = EMPTY_BYTES;
      size = 0;
    }
    if (count++ === 0 || chunk.length >= BLOCK_SIZE) {
      yield chunk;
      continue;
    }
    if (block.length === 0) block = new Uint8Array(BLOCK_SIZE);
    block.set(chunk, size);
    size += chunk.length;
  }
  if (size > 0) yield block.subarray(0, size);
}

async function* inSlices(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; at += SLICE_SIZE) yield chunk.subarray(at, at + SLICE_SIZE);
  }
}
