/**
 * gRPC over HTTP/2. Each message is prefixed with a zero byte (uncompressed) and a u32 length. The status is in the
 * trailers.
 */

import { bytesFromBase64, equalBytes, readUint32, utf8 } from "../../base/bytes.ts";
import { percentDecoded } from "../../base/text/percent_encoding.ts";
import { detailsOf, type ErrorDetails } from "../../base/errors/details.ts";
import { EtcdError, statusNamed } from "../error.ts";
import { failureText } from "../failure.ts";
import { GRPC_HEALTH_V1_HEALTH_WATCH } from "../messages/gen/paths/mod.ts";
import {
  appliedAfter,
  type CallListener,
  enveloped,
  type Headers,
  PREFIX_SIZE,
  proxyError,
  type Transport,
  type TransportCall,
} from "../transport.ts";
import { type ConnectionOptions, Http2ClientConnection } from "./connection.ts";
import type { StreamEnd, StreamListener } from "./stream.ts";
import { type Target, targetOf, type TlsOptions } from "./target.ts";

const FIRST_SIZE = 64 * 1024;
/** The encoded Health/Watch request for the service "heartbeats", and its SERVING response. */
const HEARTBEATS = utf8("\n\nheartbeats");
const SERVING = Uint8Array.of(8, 1);
const GRPC_HEADERS: Headers = [["content-type", "application/grpc"], ["te", "trailers"], [
  "user-agent",
  "keelson-client",
]];

export interface GrpcOptions extends ConnectionOptions {
  readonly tls?: TlsOptions;
  /** Maximum size of a response in bytes. Default: 2 GiB. */
  readonly responseSizeMax?: number;
}

export class GrpcTransport implements Transport {
  readonly endpoint: string;
  readonly isBidirectional = true;
  readonly tellsUnsent = true;
  readonly mayRepeat = false;
  readonly #target: Target;
  readonly #options: GrpcOptions;
  readonly #describe: (error: Error) => string;
  #connection: Http2ClientConnection | undefined;
  /** All open connections, including draining ones that only complete their calls. */
  readonly #connections = new Set<Http2ClientConnection>();
  #connectionCount = 0;
  /** Whether a connection to this endpoint has ever been established. */
  #hasResponded = false;
  #isSpread = false;
  readonly #addsAdvice: boolean;

  /** Throws an EtcdError for an invalid endpoint. With `addsAdvice`, errors name the endpoint and a remedy. */
  constructor(endpoint: string, options: GrpcOptions = {}, addsAdvice: boolean = false) {
    this.#describe = (error) => addsAdvice ? failureText(error, endpoint, this.#hasResponded) : error.message;
    this.endpoint = endpoint;
    this.#target = targetOf(endpoint, options.tls);
    this.#options = options;
    this.#addsAdvice = addsAdvice;
  }

  /** @internal */
  another(): Transport {
    const other = new GrpcTransport(this.endpoint, this.#options, this.#addsAdvice);
    other.#hasResponded = this.#hasResponded;
    return other;
  }

  /** @internal */
  get isSpread(): boolean {
    return this.#isSpread;
  }

  readonly #onProxied = () => void (this.#isSpread = true);

  get isConnected(): boolean {
    return this.#connection?.isUsable === true;
  }

  get readCount(): number {
    return this.#connection?.readCount ?? 0;
  }

  /** @internal */
  get canListen(): boolean {
    return this.#connection?.takesBackgroundStream === true;
  }

  /** @internal */
  listen(onHeartbeat: () => void): void {
    const onMessage = (status: Uint8Array) => equalBytes(status, SERVING) ? onHeartbeat() : stream.cancel();
    const response = new ResponseReader({ onMessage, onEnd() {} }, FIRST_SIZE, this.#describe);
    const stream = this.#connection!.openInBackground(GRPC_HEALTH_V1_HEALTH_WATCH, response);
    stream.write(enveloped(HEARTBEATS), true);
  }

  async connect(): Promise<void> {
    const error = await this.#connected().established();
    if (error !== undefined) {
      throw new EtcdError("UNAVAILABLE", this.#describe(error), { cause: error, isUnsent: true });
    }
  }

  /**
   * The number of connections opened so far. If it is unchanged between two responses, the server has not restarted.
   */
  get connectionCount(): number {
    return this.#connectionCount;
  }

  open(path: string, headers: Headers, listener: CallListener): TransportCall {
    const response = new ResponseReader(listener, this.#options.responseSizeMax ?? 0x7fff_ffff, this.#describe);
    const stream = this.#connected().open(path, headers, response, listener.isRepeatable);
    response.onRefused = () => stream.cancel();
    response.onProxied = this.#onProxied;
    return {
      isUnsent: () => stream.id === 0,
      send: (message) => stream.write(enveloped(message), false),
      end: () => stream.write(new Uint8Array(0), true),
      cancel: () => {
        response.isOver = true;
        stream.cancel();
      },
      pause: () => stream.pause(),
      resume: () => stream.resume(),
    };
  }

  #connected(): Http2ClientConnection {
    if (this.#connection === undefined || this.#connection.isEnding) {
      const connection: Http2ClientConnection = new Http2ClientConnection(
        this.#target,
        GRPC_HEADERS,
        this.#options,
        () => {
          this.#connections.delete(connection);
          if (this.#connection === connection) this.#connection = undefined;
        },
      );
      void connection.established().then((error) => this.#hasResponded ||= error === undefined);
      this.#connection = connection;
      this.#connections.add(connection);
      this.#connectionCount++;
    }
    return this.#connection;
  }

  close(): void {
    for (const connection of [...this.#connections]) connection.close();
  }
}

/** Splits a response stream into gRPC messages, and reads its status. */
class ResponseReader implements StreamListener {
  readonly #listener: CallListener;
  readonly #sizeMax: number;
  readonly #describe: (error: Error) => string;
  #headers: ReadonlyMap<string, string> = new Map();
  #trailers: ReadonlyMap<string, string> | undefined;
  /** The buffer for the incoming message, including its prefix. `#size` bytes of it are filled. */
  #message = new Uint8Array(PREFIX_SIZE);
  #size = 0;
  /** The size of the incoming message with its prefix, or just PREFIX_SIZE until the prefix has arrived. */
  #wanted = PREFIX_SIZE;
  /** Once this is set, the listener is not called again, even for the rest of the current frame. */
  isOver = false;
  onRefused: () => void = () => {};
  onProxied: (() => void) | undefined;

  constructor(listener: CallListener, sizeMax: number, describe: (error: Error) => string) {
    this.#describe = describe;
    this.#listener = listener;
    this.#sizeMax = sizeMax;
  }

  onHeaders(headers: ReadonlyMap<string, string>, isLast: boolean): void {
    // A `server` header reveals a proxy: nginx and Envoy send one, and members do not.
    if (headers.has("server")) this.onProxied?.();
    if (isLast) this.#trailers = headers;
    else this.#headers = headers;
  }

  onData(bytes: Uint8Array): void {
    // Ignore the body of a proxy's error page.
    if (this.#headers.get(":status") !== "200") return;
    for (let offset = 0; offset < bytes.length && !this.isOver;) {
      if (this.#size === this.#message.length) this.#grow();
      const count = Math.min(this.#message.length - this.#size, bytes.length - offset);
      this.#message.set(bytes.subarray(offset, offset + count), this.#size);
      this.#size += count;
      offset += count;
      if (this.#size === PREFIX_SIZE) this.#readPrefix();
      if (this.#size === this.#wanted && !this.isOver) this.#deliver();
    }
    if (this.#size > 0 && !this.isOver) this.#listener.onProgress?.();
  }

  onTaken(): void {
    // Do not report upload progress for a repeatable call. Request hedging would take it for the start of the response.
    if (!this.#listener.isRepeatable) this.#listener.onProgress?.();
  }

  /** Doubles the buffer as data arrives, so that a false length prefix cannot cause a huge allocation. */
  #grow(): void {
    const grown = new Uint8Array(Math.min(this.#wanted, Math.max(FIRST_SIZE, 2 * this.#size)));
    grown.set(this.#message);
    this.#message = grown;
  }

  #readPrefix(): void {
    const size = readUint32(this.#message, 1);
    if (this.#message[0] !== 0) {
      this.#refuse(new EtcdError("INTERNAL", "the server sent a compressed message that was not requested"));
    } else if (size > this.#sizeMax) {
      const text = `grpc: received message larger than max (${size} vs. ${this.#sizeMax})`;
      this.#refuse(new EtcdError("RESOURCE_EXHAUSTED", text));
    } else {
      this.#wanted = PREFIX_SIZE + size;
      const refusal = this.#listener.admit?.(size);
      if (refusal !== undefined) this.#refuse(refusal);
    }
  }

  #deliver(): void {
    const message = this.#message.subarray(PREFIX_SIZE);
    this.#message = new Uint8Array(PREFIX_SIZE);
    this.#size = 0;
    this.#wanted = PREFIX_SIZE;
    this.#listener.onMessage(message);
  }

  #refuse(error: EtcdError): void {
    this.isOver = true;
    this.onRefused();
    this.#listener.onEnd(error);
  }

  onClose(cause: StreamEnd): void {
    if (this.isOver) return;
    this.isOver = true;
    this.#listener.onEnd(this.#failure(cause));
  }

  #failure({ kind, isUnseen, error }: StreamEnd): EtcdError | undefined {
    const trailers = this.#trailers ?? this.#headers;
    const status = trailers.get("grpc-status");
    if (status === "0" && kind === "complete") return undefined;
    if (status !== undefined) {
      const details = detailsIn(trailers.get("grpc-status-details-bin"));
      const message = percentDecoded(trailers.get("grpc-message") ?? "");
      return new EtcdError(statusNamed(Number(status)), message, { details });
    }
    if (kind !== "complete") {
      return new EtcdError("UNAVAILABLE", this.#describe(error!), { cause: error, isUnsent: isUnseen });
    }
    // etcd with TLS ends its streams this way when it shuts down.
    if (this.#headers.get(":status") === "200" && this.#headers.get("content-type")?.startsWith("application/grpc")) {
      return new EtcdError("UNAVAILABLE", "the server closed the stream without a status");
    }
    const httpStatus = this.#headers.get(":status") ?? trailers.get(":status");
    return proxyError(Number(httpStatus), this.#describe) ?? new EtcdError(
      "UNIMPLEMENTED",
      `the endpoint does not serve gRPC: it responds with HTTP status ${httpStatus}`,
      { applied: appliedAfter(Number(httpStatus)) },
    );
  }
}

function detailsIn(trailer = ""): ErrorDetails | undefined {
  try {
    return detailsOf(bytesFromBase64(trailer));
  } catch {
    return undefined;
  }
}
