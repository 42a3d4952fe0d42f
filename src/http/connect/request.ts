/**
 * Reads the messages of a request within the client's memory budget. The library would allocate the size that a client
 * announces before any byte has arrived, and could not wait for memory.
 */

import { type DescMethod, type Message, toBinary } from "@bufbuild/protobuf";
import { Code, ConnectError } from "@connectrpc/connect";
import { compressedFlag } from "@connectrpc/connect/protocol";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { Clock } from "../../io/clock.ts";
import { type MemoryBudget, type Pacing, Reservation, Scheduler } from "../../transport/admission/mod.ts";
import { type Metadata, NO_BUFFER_SPACE } from "../../transport/rpc/call/mod.ts";
import { RequestRoom } from "../stream/mod.ts";
import type { Inflater } from "./inflater.ts";
import { checkJsonBounds, type JsonLimits } from "./json_bounds.ts";
import { negotiate, type Negotiated, type Protocol } from "./protocols.ts";
import { bodyChunks, type RequestBody } from "./request_body.ts";
import { base64Decoded } from "./web_text.ts";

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
  /** The route sets it if a unary method fails, since a response of gRPC-Web has status 200 even then. */
  failureCode?: number;
}

/** The parts of a Request that count here. */
export type HandlerRequest = Pick<Request, "method" | "url" | "signal"> & RequestBody;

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
  readonly #chunks: AsyncIterator<Uint8Array>;
  /** The rest of the last chunk. */
  #unread = EMPTY_BYTES;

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
    this.#chunks = protocol.isText ? base64Decoded(bodyChunks(http)) : bodyChunks(http);
  }

  get metadata(): Metadata {
    const { headers } = this.http;
    return { get: (name) => headers.get(name) ?? undefined, entries: () => headers.entries() };
  }

  /** Reads the request of a method that takes exactly one, decompressed. */
  async readMessage(): Promise<Uint8Array> {
    if (!this.protocol.hasEnvelopes) {
      const bytes = await this.#read(this.#sizeMax + 1);
      if (bytes.length > this.#sizeMax) throw tooLarge(this.#sizeMax);
      return this.#checked(this.negotiated.isRequestGzip ? await this.#inflate(bytes) : bytes);
    }
    const first = await this.#readEnvelope();
    if (first !== undefined && await this.#readEnvelope() === undefined) return first.message;
    const fault = first === undefined ? "missing" : "received extra",
      kind = this.descriptor.methodKind.replace("_", "-");
    throw new ConnectError(`protocol error: ${fault} input message for ${kind} method`, Code.Unimplemented);
  }

  /** Reads a stream of requests. Each counts in the budget until the next is asked for. */
  async *readMessages(): AsyncGenerator<Uint8Array> {
    for (let next; (next = await this.#readEnvelope()) !== undefined;) {
      yield next.message;
      this.reservation.give(next.heldSize);
      await this.pacing.pace();
    }
  }

  /** Encodes a message that was sent as JSON. Throws if it exceeds the limit for protobuf. */
  toProtobuf(message: Message): Uint8Array {
    const bytes = toBinary(this.descriptor.input, message), { maxRequestSize } = this.#options;
    if (bytes.length > maxRequestSize) throw tooLarge(maxRequestSize, bytes.length);
    return bytes;
  }

  /** Undefined at the end of the body. */
  async #readEnvelope(): Promise<{ message: Uint8Array; heldSize: number } | undefined> {
    const head = await this.#read(ENVELOPE_SIZE);
    if (head.length === 0) return undefined;
    if (head.length < ENVELOPE_SIZE) throw incompleteEnvelope();
    const flags = head[0], size = (head[1] << 24 | head[2] << 16 | head[3] << 8 | head[4]) >>> 0;
    if (size > this.#sizeMax) throw tooLarge(this.#sizeMax, size);
    const data = await this.#read(size);
    if (data.length < size) throw incompleteEnvelope();
    if (flags === 0) return { message: this.#checked(data), heldSize: ENVELOPE_SIZE + size };
    if (flags !== compressedFlag || !this.negotiated.isRequestGzip) {
      throw new ConnectError(`protocol error: a message has the flags ${flags}`, Code.Internal);
    }
    const message = this.#checked(await this.#inflate(data));
    return { message, heldSize: ENVELOPE_SIZE + size + message.length };
  }

  /** The next `size` bytes, or fewer if the body ends. The buffer grows only as they arrive. */
  async #read(size: number): Promise<Uint8Array> {
    let bytes = EMPTY_BYTES, filled = 0;
    while (filled < size) {
      if (this.#unread.length === 0) {
        const { done, value } = await this.#chunks.next();
        if (done) break;
        await this.#hold(value.length);
        this.#unread = value;
      }
      const part = this.#unread.subarray(0, size - filled);
      this.#unread = part.length < this.#unread.length ? this.#unread.subarray(part.length) : EMPTY_BYTES;
      if (filled + part.length > bytes.length) {
        const larger = new Uint8Array(Math.min(size, 2 * filled + part.length));
        larger.set(bytes);
        bytes = larger;
      }
      bytes.set(part, filled);
      filled += part.length;
    }
    return filled < bytes.length ? bytes.subarray(0, filled) : bytes;
  }

  /** A single request may wait for memory. A stream is refused instead. */
  #hold(size: number): Promise<void> | undefined {
    if (this.reservation instanceof RequestRoom) return this.reservation.add(size);
    if (!this.reservation.tryHold(size)) throw NO_BUFFER_SPACE;
    return undefined;
  }

  async #inflate(compressed: Uint8Array): Promise<Uint8Array> {
    const buffer = await this.#options.inflater.inflate(compressed, this.#sizeMax, (size) => this.#hold(size));
    // Handlers rely on `slice` making a copy, which that of node's Buffer does not.
    return new Uint8Array(buffer.buffer, buffer.byteOffset, buffer.length);
  }

  #checked(message: Uint8Array): Uint8Array {
    if (this.protocol.isJson) checkJsonBounds(this.descriptor.input, message, this.#options.jsonLimits.valuesMax);
    return message;
  }
}

function incompleteEnvelope(): ConnectError {
  return new ConnectError("protocol error: incomplete envelope", Code.InvalidArgument);
}

/** With the library's text. */
function tooLarge(sizeMax: number, size?: number): ConnectError {
  const text = `message size ${size === undefined ? "" : `${size} `}is larger than configured readMaxBytes ${sizeMax}`;
  return new ConnectError(text, Code.ResourceExhausted);
}
