/** The interface through which calls reach one server. `client/grpc` and `connect_transport` implement it. */

import { abortError, EtcdError } from "./error.ts";
import { listen, unlisten } from "./waiting.ts";

/** The size of a message's prefix on the wire: a flags byte and a u32 length. */
export const PREFIX_SIZE = 5;

export function enveloped(message: Uint8Array): Uint8Array {
  const framed = new Uint8Array(PREFIX_SIZE + message.length);
  // Write the length by hand, because creating a DataView would take as long as the rest of the send path.
  for (let i = 1, shift = 24; shift >= 0; i++, shift -= 8) framed[i] = message.length >>> shift;
  framed.set(message, PREFIX_SIZE);
  return framed;
}

/**
 * Whether a write may have been applied despite a proxy's HTTP error. A proxy may fail after forwarding the request.
 */
export function appliedAfter(httpStatus: number): "no" | "maybe" {
  return httpStatus >= 400 && httpStatus < 500 ? "no" : "maybe";
}

/**
 * Converts a proxy's HTTP status to an error. Returns undefined if the status means that the endpoint does not speak
 * the protocol. `describe` adds the endpoint to the message.
 */
export function proxyError(httpStatus: number, describe: (cause: Error) => string): EtcdError | undefined {
  if (httpStatus === 401 || httpStatus === 403) {
    const text = describe(new Error(`access is refused with HTTP status ${httpStatus}`));
    return new EtcdError(httpStatus === 401 ? "UNAUTHENTICATED" : "PERMISSION_DENIED", text);
  }
  const text = describe(new Error(`a proxy responds with HTTP status ${httpStatus}`));
  if (httpStatus === 429) return new EtcdError("RESOURCE_EXHAUSTED", text, { retryAfterMs: 0 });
  // 501 is not an outage, but the response of a static file server to a POST.
  if (httpStatus === 408 || (httpStatus >= 500 && httpStatus !== 501)) return new EtcdError("UNAVAILABLE", text);
  return undefined;
}

/** Receives the events of one call. `onEnd` is the last one. */
export interface CallListener {
  /** The call is idempotent, so it may be sent before the server has confirmed the protocol. Default: false. */
  readonly isRepeatable?: boolean;
  /** Milliseconds for which the call waits for a silent member while another one serves. Default: 15 s. */
  readonly patienceMs?: number;
  /** On a stream with heartbeats, a heartbeat is overdue after this many milliseconds without data. */
  readonly silenceMsMax?: number;
  /** Called when part of a response has arrived, or the server has read part of the request. */
  onProgress?(): void;
  /** Called over gRPC before a message of `size` bytes is allocated. Returning an error ends the call. */
  admit?(size: number): EtcdError | undefined;
  /** The listener owns `message`, and may keep it. */
  onMessage(message: Uint8Array): void;
  /** `error` is undefined if the server has ended the call with status OK. */
  onEnd(error: EtcdError | undefined): void;
}

/** An open call. It must be a plain object, because wrappers copy its methods by spreading. */
export interface TransportCall {
  send(message: Uint8Array): void;
  /** Ends the request stream. Responses still arrive. */
  end(): void;
  /** Cancels the call. The listener is not called again. */
  cancel(): void;
  /** `pause` applies backpressure to the server until `resume` is called. */
  pause(): void;
  resume(): void;
  /** Whether the call still waits for its connection, so that no server can have received it. */
  isUnsent?(): boolean;
}

/** Returns 16 random bytes, for an idempotency key, a stream ID or a lease ID. */
export function randomId(): Uint8Array {
  return crypto.getRandomValues(new Uint8Array(16));
}

/** Returns 128 random bits as text. `randomUUID` is missing on pages without HTTPS, and `toHex` in Node.js 20. */
export function randomKey(): string {
  return new BigUint64Array(randomId().buffer).join("-");
}

export type Headers = readonly (readonly [name: string, value: string])[];

/** Asks a member that has no leader to say so at once instead of waiting for one. */
export const REQUIRES_LEADER: Headers = [["hasleader", "true"]];

/** Carries calls to one endpoint. It connects on the first call, and reconnects if the connection is lost. */
export interface Transport {
  readonly endpoint: string;
  /** Whether a call may send after the first response. Browsers cannot. */
  readonly isBidirectional: boolean;
  /** Whether an error says reliably that no server has seen the call. Browsers do not tell. */
  readonly tellsUnsent: boolean;
  /** Whether the runtime may send a call again by itself, as browsers do when a connection is lost. */
  readonly mayRepeat: boolean;
  /**
   * If set, a write waits for a probe unless the server has responded within this time, even with a single endpoint.
   */
  readonly trustMs?: number;
  /**
   * `isConnected`, `connectionCount`, `readCount` and `connect` exist only if the transport manages its own
   * connections. `connect` rejects with an EtcdError.
   */
  readonly isConnected?: boolean;
  /** The number of connections opened so far. */
  readonly connectionCount?: number;
  /** A counter that grows while bulk data arrives. */
  readonly readCount?: number;
  connect?(): Promise<void>;
  /** Whether there is a connection on which `listen` can be called, and has not been called yet. */
  readonly canListen?: boolean;
  /** Requests heartbeats for the life of the connection. They do not keep the process alive. etcd sends none. */
  listen?(onHeartbeat: () => void): void;
  /** Whether calls may reach different members, as through a pool of connections, or a proxy that balances requests. */
  readonly isSpread?: boolean;
  /** Whether this runs in a browser, where the client has no control over connections. */
  readonly isInPage?: boolean;
  /** A transport to the same endpoint that shares no connection with this one, as far as the runtime allows. */
  another?(): Transport | undefined;
  open(path: string, headers: Headers, listener: CallListener): TransportCall;
  close(): void;
}

/**
 * Makes one unary call, which `signal` cancels. Rejects with an EtcdError. See `CallListener` for the last arguments.
 */
export function callUnary(
  transport: Transport,
  path: string,
  request: Uint8Array,
  headers: Headers,
  signal: AbortSignal | undefined,
  patienceMs?: number,
  isRepeatable: boolean = patienceMs !== undefined,
): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) return reject(abortError(signal));
    let response: Uint8Array | undefined;
    const onAbort = () => {
      call.cancel();
      reject(abortError(signal!));
    };
    const call = transport.open(path, headers, {
      isRepeatable,
      patienceMs,
      onMessage: (message) => void (response = message),
      onEnd(error) {
        unlisten(signal, onAbort);
        if (error !== undefined) reject(error);
        else if (response === undefined) reject(new EtcdError("INTERNAL", "the server sent no response"));
        else resolve(response);
      },
    });
    listen(signal, onAbort);
    call.send(request);
    call.end();
  });
}
