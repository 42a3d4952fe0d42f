/**
 * Calls, by method, to whichever endpoint responds. Repeats what may be repeated, as Go's client does: a call that changes
 * something is made again only where no server can have seen it.
 */

import { hex } from "../base/bytes.ts";
import { WireError } from "../base/varint.ts";
import { Endpoints } from "./endpoints.ts";
import { EtcdError, type StatusName } from "./error.ts";
import { isTokenError, Login, type LoginOptions } from "./login.ts";
import { MessageQueue } from "./message_queue.ts";
import { Auth, type Init, type Method } from "./messages/mod.ts";
import { callUnary, type Headers, REQUIRES_LEADER, type Transport } from "./transport.ts";
import { Watches } from "./watches.ts";

export interface CallerOptions extends LoginOptions {
  /** Milliseconds for which servers that cannot be reached are tried again. Default: 5000. */
  readonly connectTimeoutMs?: number;
  /** Bytes; a larger request is refused before it is sent. */
  readonly requestSizeMax?: number;
}

export interface CallOptions {
  /** Ends the call, whatever it waits for: `AbortSignal.timeout(1000)` is a deadline. */
  readonly signal?: AbortSignal;
  /** A member without a leader refuses the call at once instead of waiting for one. */
  readonly requiresLeader?: boolean;
  /** With the root role: a repair, which passes a namespace's rate limit and read-only mode, and a NOSPACE alarm. */
  readonly isMaintenance?: boolean;
  /** Unreachable servers are tried until `signal` ends the call, instead of for `connectTimeoutMs`. */
  readonly waitsForReady?: boolean;
}

/** Errors that may be over a moment later, or elsewhere. (The caller's own deadline ends the call whatever they are.) */
const MOMENTARY: readonly StatusName[] = ["UNAVAILABLE", "DEADLINE_EXCEEDED", "CANCELED"];

export class Caller {
  readonly #endpoints: Endpoints;
  readonly #login: Login;
  readonly #requestSizeMax: number;
  readonly watches: Watches;

  /** At least one transport. */
  constructor(transports: readonly Transport[], options: CallerOptions) {
    this.#endpoints = new Endpoints(transports, options.connectTimeoutMs);
    this.#login = new Login(this.#endpoints, options);
    this.#requestSizeMax = options.requestSizeMax ?? Infinity;
    this.watches = new Watches(this.#endpoints, this.#login);
  }

  /** Rejects with an EtcdError. */
  async call<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    options: CallOptions = {},
  ): Promise<Response> {
    const bytes = this.#encode(method, request);
    // Finds an endpoint that responds, before a call is made that cannot be tried elsewhere.
    if (!method.isRepeatable && !this.#endpoints.isTrusted) {
      await this.call({ ...Auth.status, isRepeatable: true }, {}, options);
    }
    const response = await this.#attempt(
      method,
      options,
      (transport, headers) => callUnary(transport, method.path, bytes, headers, options.signal, method.isRepeatable),
    );
    return decode(method, response);
  }

  /** The responses of a call that has many. Once the first has come it is not made again. */
  async *stream<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    options: CallOptions = {},
  ): AsyncGenerator<Response, void, undefined> {
    const bytes = this.#encode(method, request);
    const queue = await this.#attempt(method, options, async (transport, headers) => {
      const queue = new MessageQueue(transport, method.path, bytes, headers, options.signal);
      try {
        await queue.ready();
        return queue;
      } catch (error) {
        queue.close();
        throw error;
      }
    });
    try {
      for (let message = await queue.next(); message !== undefined; message = await queue.next()) {
        yield decode(method, message);
      }
    } finally {
      queue.close();
    }
  }

  #encode<Request, Response>(method: Method<Request, Response>, request: Init<Request>): Uint8Array {
    const bytes = method.request.encode(request);
    const sizeMax = this.#requestSizeMax;
    if (bytes.length <= sizeMax) return bytes;
    const text = `trying to send message larger than max (${bytes.length} vs. ${sizeMax})`;
    throw new EtcdError("RESOURCE_EXHAUSTED", text);
  }

  #attempt<Result>(
    { isRepeatable }: Method<unknown, unknown>,
    options: CallOptions,
    make: (transport: Transport, headers: Headers) => Promise<Result>,
  ): Promise<Result> {
    let token = "", refusals = 0;
    return this.#endpoints.attempt(
      async (transport) => {
        let headers = await this.headers(options.signal);
        token = this.#login.token;
        if (options.requiresLeader === true) headers = [...headers, ...REQUIRES_LEADER];
        if (options.isMaintenance === true) headers = [...headers, ["keelson-maintenance", "true"]];
        // The server refuses what comes with the same key once more.
        if (transport.mayRepeat && !isRepeatable) headers = [...headers, ["idempotency-key", randomKey()]];
        return await make(transport, headers);
      },
      (error) =>
        (isTokenError(error) && this.#login.renews(error, token, refusals++)) ||
        (isRepeatable && MOMENTARY.includes(error.status)),
      options.signal,
      options.waitsForReady,
    );
  }

  /** What each call has to say of its caller; logs in where that is to be done first. Rejects with an EtcdError. */
  headers(signal: AbortSignal | undefined): Promise<Headers> {
    return this.#login.headers(signal);
  }

  /** The way to the endpoint that the next call asks. */
  get transport(): Transport {
    return this.#endpoints.transport;
  }

  /** Aborted when the client is closed. */
  get closed(): AbortSignal {
    return this.#endpoints.closed;
  }

  /** Ends everything that is under way. */
  close(): void {
    this.#endpoints.close();
  }
}

function randomKey(): string {
  return hex(crypto.getRandomValues(new Uint8Array(16)));
}

function decode<Response>(method: Method<unknown, Response>, response: Uint8Array): Response {
  try {
    return method.response.decode(response);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    throw new EtcdError("INTERNAL", `the server sent a malformed response: ${error.message}`, { cause: error });
  }
}
