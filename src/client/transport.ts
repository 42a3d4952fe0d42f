/** How calls reach one server: gRPC in `client/grpc`, Connect over `fetch` here, where browsers are. */

import { abortError, EtcdError } from "./error.ts";
import { listen, unlisten } from "./waiting.ts";

/** What stands before a message on its way: a byte of flags and its size, u32. */
export const PREFIX_SIZE = 5;

export function enveloped(message: Uint8Array): Uint8Array {
  const framed = new Uint8Array(PREFIX_SIZE + message.length);
  // A DataView would take as long as the rest of the call's way to the socket.
  for (let i = 1, shift = 24; shift >= 0; i++, shift -= 8) framed[i] = message.length >>> shift;
  framed.set(message, PREFIX_SIZE);
  return framed;
}

/** For a response that is not a server's. A proxy may fail after it has passed the request on. */
export function appliedAfter(httpStatus: number): "no" | "maybe" {
  return httpStatus >= 400 && httpStatus < 500 ? "no" : "maybe";
}

/** What a proxy means by an HTTP status. Undefined: the endpoint does not speak the protocol. `describe` names the endpoint. */
export function proxyError(httpStatus: number, describe: (cause: Error) => string): EtcdError | undefined {
  if (httpStatus === 401 || httpStatus === 403) {
    const text = describe(new Error(`access is refused with HTTP status ${httpStatus}`));
    return new EtcdError(httpStatus === 401 ? "UNAUTHENTICATED" : "PERMISSION_DENIED", text);
  }
  const text = describe(new Error(`a proxy responds with HTTP status ${httpStatus}`));
  if (httpStatus === 429) return new EtcdError("RESOURCE_EXHAUSTED", text, { retryAfterMs: 0 });
  // A server of plain files responds to a POST with 501.
  if (httpStatus === 408 || (httpStatus >= 500 && httpStatus !== 501)) return new EtcdError("UNAVAILABLE", text);
  return undefined;
}

/** Hears of one call. Nothing follows `onEnd`. */
export interface CallListener {
  /** Made twice, the call does what it does once: it may leave before it is known who listens. Default: false. */
  readonly isRepeatable?: boolean;
  /** Milliseconds for which the call waits for a silent member while another one serves. Default: 15 s. */
  readonly patienceMs?: number;
  /** For a stream with heartbeats: the milliseconds without a byte after which one is overdue. */
  readonly silenceMsMax?: number;
  /** A part of a message has arrived, here or at the server. */
  onProgress?(): void;
  /** Asked before memory is taken for a message of `size` bytes. An error ends the call. Only over gRPC. */
  admit?(size: number): EtcdError | undefined;
  /** The message belongs to the listener. */
  onMessage(message: Uint8Array): void;
  /** Undefined: the server has ended the call with status OK. */
  onEnd(error: EtcdError | undefined): void;
}

/** A plain object: wrappers copy its methods. */
export interface TransportCall {
  send(message: Uint8Array): void;
  /** No more is sent; responses still come. */
  end(): void;
  /** Gives the call up. The listener hears no more. */
  cancel(): void;
  /** Stops and restarts the delivery of messages; the server holds back meanwhile. */
  pause(): void;
  resume(): void;
  /** Whether it still waits for its connection, so that no server can have seen it. */
  isUnsent?(): boolean;
}

/** For an idempotency key, or a stream. */
export function randomId(): Uint8Array {
  return crypto.getRandomValues(new Uint8Array(16));
}

export type Headers = readonly (readonly [name: string, value: string])[];

/** Asks a member that has no leader to say so at once instead of waiting for one. */
export const REQUIRES_LEADER: Headers = [["hasleader", "true"]];

/** The way to one endpoint. Connects with the first call, and again when the connection is lost. */
export interface Transport {
  readonly endpoint: string;
  /** Whether a call may send after the first response. Browsers cannot. */
  readonly isBidirectional: boolean;
  /** Whether an error says reliably that no server has seen the call. Browsers do not tell. */
  readonly tellsUnsent: boolean;
  /** Whether the runtime may send a call again by itself, as browsers do when a connection is lost. */
  readonly mayRepeat: boolean;
  /** Set if a write needs a probe unless the server has responded within so many milliseconds, even without a choice. */
  readonly trustMs?: number;
  /** Only a transport that makes its own connections has these three. `connect` rejects with an EtcdError. */
  readonly isConnected?: boolean;
  /** The connections that it has made so far, if it knows. */
  readonly connectionCount?: number;
  /** Grows while bulk data arrives. */
  readonly readCount?: number;
  connect?(): Promise<void>;
  /** It has a connection, on which `listen` has not been called. */
  readonly canListen?: boolean;
  /** Asks for heartbeats for as long as the connection lasts, which keeps no process alive. etcd sends none. */
  listen?(onHeartbeat: () => void): void;
  /** Its calls may reach different members, as through a pool of connections, or a proxy that balances requests. */
  readonly isSpread?: boolean;
  /** A browser chooses its connections. */
  readonly isInPage?: boolean;
  /** A transport to the same endpoint that shares no connection with this one, as far as the runtime allows. */
  another?(): Transport | undefined;
  open(path: string, headers: Headers, listener: CallListener): TransportCall;
  close(): void;
}

/** One request, one response. Rejects with an EtcdError; `signal` gives up. The rest is as in `CallListener`. */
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
