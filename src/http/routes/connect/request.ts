/** Reads the messages of a request within the client's memory budget. Connect's own reader cannot wait for memory. */

import { type DescMethod, fromJsonString, type Message, toBinary } from "@bufbuild/protobuf";
import { Code, ConnectError } from "@connectrpc/connect";
import { compressedFlag, type EnvelopedMessage } from "@connectrpc/connect/protocol";
import type { Reservation } from "../../../transport/admission/mod.ts";
import { noBufferSpace, pathOf } from "../../../transport/rpc/call/mod.ts";
import { type CallContext, readBody, readBytes, RequestRoom, UNCHECKED_SIZE_MAX } from "../../call/mod.ts";
import type { HttpRequest } from "../../exchange/mod.ts";
import { checkForLibrary, type JsonLimits, measureJson } from "../json/mod.ts";
import type { ServiceOptions } from "../service_options.ts";
import { ENVELOPE_HEAD_SIZE, EnvelopeReader, tooLarge } from "./envelopes.ts";
import type { Hold, Inflater } from "./inflater.ts";
import { negotiate, type Negotiated, type Protocol } from "./protocols.ts";
import { Base64Reader } from "./web_text.ts";

/** Like the Connect library's decoder, this one drops a byte order mark. */
const decoder = new TextDecoder();

export interface ReadOptions extends Pick<ServiceOptions, "maxRequestSize" | "central"> {
  readonly jsonLimits: JsonLimits;
  readonly inflater: Inflater;
}

/** A Connect or gRPC-Web request. Its methods fail with a ConnectError or an RpcError. */
export class RpcRequest {
  readonly descriptor: DescMethod;
  readonly protocol: Protocol;
  readonly http: HttpRequest;
  readonly negotiated: Negotiated;
  readonly context: CallContext;
  readonly #options: ReadOptions;
  /** The largest message in the request's encoding, decompressed. */
  readonly #sizeMax: number;

  constructor(descriptor: DescMethod, protocol: Protocol, http: HttpRequest, options: ReadOptions) {
    this.descriptor = descriptor;
    this.protocol = protocol;
    this.http = http;
    this.negotiated = negotiate(protocol, http.headers);
    this.context = { metadata: http.headers, timeoutMs: this.negotiated.timeoutMs };
    this.#options = options;
    this.#sizeMax = protocol.isJson ? options.jsonLimits.sizeMax : options.maxRequestSize;
  }

  /**
   * Creates the reservation for `readMessage`. A body with envelopes gets a higher limit, since base64 can make it
   * larger than its message. The size of the envelope is checked separately.
   */
  openRoom(): RequestRoom {
    return new RequestRoom(this.http, this.protocol.hasEnvelopes ? this.#options.jsonLimits.sizeMax : this.#sizeMax);
  }

  /** Reads and decompresses the single request message of a unary or server-streaming method. */
  async readMessage(room: RequestRoom): Promise<Uint8Array> {
    const { error, isRequestGzip } = this.negotiated;
    const hold = (size: number) => room.add(size);
    if (error !== undefined) throw error;
    if (this.protocol.hasEnvelopes) return await this.#open(await this.#readOnlyEnvelope(room), hold);
    const bytes = await readBytes(this.http, room, () => tooLarge(this.#sizeMax));
    return isRequestGzip ? this.#inflate(bytes, hold) : this.#checked(bytes);
  }

  /**
   * Reads a stream of requests. The memory of each is charged to `reservation` until `take` has consumed it. Rejects if
   * memory runs out.
   */
  async readMessages(reservation: Reservation, take: (message: Uint8Array) => Promise<void>): Promise<void> {
    const envelopes = new EnvelopeReader(this.#sizeMax);
    const text = this.protocol.isText ? new Base64Reader() : undefined;
    const hold = (size: number): undefined => {
      if (!reservation.tryHold(size)) throw noBufferSpace(reservation);
    };
    await this.http.body.read(async (chunk) => {
      const bytes = text?.read(chunk) ?? chunk;
      hold(bytes.length);
      for (const envelope of envelopes.read(bytes)) {
        const message = await this.#open(envelope, hold);
        await take(message);
        reservation.give(ENVELOPE_HEAD_SIZE + envelope.data.length + (envelope.flags === 0 ? 0 : message.length));
        await this.http.pace();
      }
    });
    text?.end();
    envelopes.end();
  }

  /** Converts a received message to protobuf, if it is JSON. */
  asProtobuf(message: Uint8Array): Uint8Array {
    if (!this.protocol.isJson) return message;
    try {
      return this.encode(fromJsonString(this.descriptor.input, decoder.decode(message), { ignoreUnknownFields: true }));
    } catch (reason) {
      throw ConnectError.from(reason, Code.InvalidArgument);
    }
  }

  /** Encodes a request that arrived as JSON into protobuf. Throws if the result exceeds `maxRequestSize`. */
  encode(message: Message): Uint8Array {
    const bytes = toBinary(this.descriptor.input, message);
    const { maxRequestSize } = this.#options;
    if (bytes.length > maxRequestSize) throw tooLarge(maxRequestSize, bytes.length);
    return bytes;
  }

  async #readOnlyEnvelope(room: RequestRoom): Promise<EnvelopedMessage> {
    const envelopes = new EnvelopeReader(this.#sizeMax);
    const text = this.protocol.isText ? new Base64Reader() : undefined;
    let only: EnvelopedMessage | undefined;
    await readBody(this.http, room, (chunk) => {
      for (const envelope of envelopes.read(text?.read(chunk) ?? chunk)) {
        if (only !== undefined) throw this.#notOneMessage("received extra");
        only = envelope;
      }
    });
    text?.end();
    envelopes.end();
    if (only === undefined) throw this.#notOneMessage("missing");
    return only;
  }

  #notOneMessage(fault: string): ConnectError {
    const kind = this.descriptor.methodKind.replace("_", "-");
    return new ConnectError(`protocol error: ${fault} input message for ${kind} method`, Code.Unimplemented);
  }

  #open({ flags, data }: EnvelopedMessage, hold: Hold): Uint8Array | Promise<Uint8Array> {
    if (flags === 0) return this.#checked(data);
    if (flags !== compressedFlag || !this.negotiated.isRequestGzip) {
      throw new ConnectError(`protocol error: a message has the flags ${flags}`, Code.Internal);
    }
    return this.#inflate(data, hold);
  }

  async #inflate(data: Uint8Array, hold: Hold): Promise<Uint8Array> {
    const { inflater } = this.#options;
    try {
      if (data.length <= UNCHECKED_SIZE_MAX) {
        return await inflater.inflate(data, Math.min(UNCHECKED_SIZE_MAX, this.#sizeMax), hold);
      }
    } catch (reason) {
      if (!(reason instanceof ConnectError && reason.code === Code.ResourceExhausted)) throw reason;
    }
    await this.#checkCaller();
    return await this.#measured(await inflater.inflate(data, this.#sizeMax, hold));
  }

  #checked(message: Uint8Array): Uint8Array | Promise<Uint8Array> {
    if (!this.protocol.isJson || message.length <= UNCHECKED_SIZE_MAX) return message;
    return this.#checkCaller().then(() => this.#measured(message));
  }

  async #checkCaller(): Promise<void> {
    await this.#options.central.checkCaller?.(pathOf(this.descriptor), this.http.headers, this.http);
  }

  /** Refuses JSON that would take too long to convert. Other clients run after each pass over the text. */
  async #measured(message: Uint8Array): Promise<Uint8Array> {
    if (!this.protocol.isJson) return message;
    const { maxRequestSize, jsonLimits } = this.#options;
    if (measureJson(message, jsonLimits.valuesMax) > maxRequestSize) throw tooLarge(maxRequestSize);
    // With `pace`, the first yield may be skipped, and the second then resumes before any socket was read.
    await this.http.wait();
    checkForLibrary(this.descriptor.input, message);
    await this.http.wait();
    return message;
  }
}
