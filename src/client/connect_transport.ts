/**
 * The Connect protocol over `fetch`, for browsers, Node, Bun and Deno. Each call sends one request message. In a
 * response stream, each message is prefixed with a flags byte and a u32 length, and the last one holds the status as
 * JSON.
 */

import { bytesFromBase64, concatBytes, EMPTY_BYTES, utf8Text } from "../base/bytes.ts";
import { IDEMPOTENCY_KEY } from "../base/text/idempotency.ts";
import { EtcdError, isWrongProtocol, STATUS_NAMES, type StatusName } from "./error.ts";
import { failureText, fetchFailure, isOldBun, TELLS_REASONS } from "./failure.ts";
import { KeyPrefix } from "./failover/mod.ts";
import { type FetchPool, openPool } from "./fetch_pool.ts";
import {
  ENDLESS_STREAMS,
  ETCDSERVERPB_KV_RANGE,
  GRPC_HEALTH_V1_HEALTH_CHECK,
  STREAMS,
} from "./messages/gen/paths/mod.ts";
import {
  appliedAfter,
  type CallListener,
  enveloped,
  type Headers,
  PREFIX_SIZE,
  proxyError,
  randomKey,
  type Transport,
  type TransportCall,
} from "./transport.ts";
import { fetchThroughTunnel } from "./tunnel.ts";

const END_OF_STREAM = 2;

/**
 * If `fetch` may resend by itself, a failed write cannot be retried elsewhere, so the member is probed first. The probe
 * is skipped within this time after a response.
 */
const RESENDING_TRUST_MS = 50;

export type Fetch = (url: string, init: RequestInit) => Promise<Response>;

export class ConnectTransport implements Transport {
  readonly endpoint: string;
  readonly isBidirectional = false;
  readonly tellsUnsent: boolean;
  readonly trustMs: number | undefined;
  readonly mayRepeat = true;
  readonly isSpread = true;
  readonly isInPage: boolean = !TELLS_REASONS;
  readonly #ownFetch: Fetch | undefined;
  /**
   * Whether this transport needs a connection pool of its own. The first transport of an endpoint uses the runtime's
   * pool instead, so that short-lived clients share their connections.
   */
  #needsPool = false;
  #pool: FetchPool | undefined;
  readonly #mayTunnel: boolean;
  readonly #open = new Map<AbortController, CallListener>();
  #hasResponded = false;
  /** Whether the endpoint has ever responded in the Connect protocol, so that its URL is known to be right. */
  #hasServed = false;
  /** Set if `fetch` may resend a write. */
  readonly #prefix: KeyPrefix | undefined;

  /** `endpoint` is "host:port" or a URL. An empty one means the server of the current page. */
  constructor(endpoint: string, ownFetch?: Fetch) {
    const address = endpoint.replace(/\/$/, "");
    this.endpoint = address === "" || /^https?:\/\//i.test(address) ? address : `http://${address}`;
    if (address !== "" && ownFetch === undefined && !isUrl(this.endpoint)) {
      throw new TypeError(
        `${JSON.stringify(endpoint)} is not an endpoint: use http://host:port or https://host:port, and an array for ` +
          'several; Unix sockets need "keelson/grpc"',
      );
    }
    this.#ownFetch = ownFetch;
    this.#mayTunnel = !TELLS_REASONS && ownFetch === undefined && "location" in globalThis;
    this.tellsUnsent = ownFetch === undefined && TELLS_REASONS && !isOldBun();
    this.#prefix = this.tellsUnsent ? undefined : new KeyPrefix();
    // Browsers skip this probe, which would cost most writes a round trip over the internet.
    this.trustMs = TELLS_REASONS && !this.tellsUnsent ? RESENDING_TRUST_MS : undefined;
  }

  another(): Transport {
    const other = new ConnectTransport(this.endpoint, this.#ownFetch);
    other.#hasResponded = this.#hasResponded;
    other.#hasServed = this.#hasServed;
    // With the program's own `fetch`, no separate pool is used, since it would lack the TLS settings of that `fetch`.
    other.#needsPool = this.#ownFetch === undefined;
    return other;
  }

  #fetch(url: string, init: RequestInit): Promise<Response> {
    if (this.#needsPool) this.#pool ??= openPool();
    return (this.#ownFetch ?? fetch)(url, { ...init, ...this.#pool?.options });
  }

  open(path: string, headers: Headers, listener: CallListener): TransportCall {
    const abort = new AbortController();
    this.#open.set(abort, listener);
    const gate = new Gate();
    const isStream = STREAMS.has(path);
    const { isRepeatable = isStream } = listener;
    let request: Uint8Array = new Uint8Array(0);
    const run = async () => {
      let error: EtcdError | undefined;
      try {
        const body = isStream ? enveloped(request) : request;
        const sent = this.#prefix === undefined
          ? headers
          : await this.#keyed(this.#prefix, path, headers, abort.signal);
        const response = await this.#post(path, sent, body, isRepeatable, abort.signal);
        if (isStream) await readStream(response, listener, gate, abort.signal);
        else listener.onMessage(await readWhole(response, listener));
      } catch (reason) {
        if (!(reason instanceof EtcdError)) this.#prefix?.forget();
        error = reason instanceof EtcdError
          ? reason
          : fetchFailure(reason, this.endpoint, this.#hasResponded, this.tellsUnsent || isRepeatable);
      }
      if (this.#open.delete(abort)) listener.onEnd(error);
    };
    return {
      send: (message) => void (request = message),
      end: () => void run(),
      cancel: () => {
        if (this.#open.delete(abort)) abort.abort();
      },
      pause: () => gate.close(),
      resume: () => gate.open(),
    };
  }

  /**
   * Returns `headers` with a recent prefix in front of the idempotency key, if they have one. A health check always
   * gets a key, so that its response has a prefix.
   */
  async #keyed(prefix: KeyPrefix, path: string, headers: Headers, signal: AbortSignal): Promise<Headers> {
    if (path === GRPC_HEALTH_V1_HEALTH_CHECK) return [...headers.filter(isNotKey), [IDEMPOTENCY_KEY, randomKey()]];
    if (headers.every(isNotKey)) return headers;
    const value = await prefix.get(() => this.#askForPrefix(signal));
    return headers.map((header) => isNotKey(header) ? header : [IDEMPOTENCY_KEY, value + header[1]]);
  }

  /** Rejects with an EtcdError which says that the write is unsent, if no member responds. */
  async #askForPrefix(signal: AbortSignal): Promise<void> {
    try {
      const headers: Headers = [[IDEMPOTENCY_KEY, randomKey()]];
      await (await this.#post(GRPC_HEALTH_V1_HEALTH_CHECK, headers, EMPTY_BYTES, true, signal)).arrayBuffer();
    } catch (reason) {
      const error = reason instanceof EtcdError
        ? reason
        : fetchFailure(reason, this.endpoint, this.#hasResponded, true);
      const { status, message, details, retryAfterMs } = error;
      if (isWrongProtocol(error) && !this.#hasServed) await this.#probeProtocol(signal);
      // After other errors the write is sent, since a proxy may pass it on, but not the health check.
      if (status !== "UNAVAILABLE" && status !== "RESOURCE_EXHAUSTED") return;
      throw new EtcdError(status, message, { cause: error.cause, details, retryAfterMs, isUnsent: true });
    }
  }

  /** Sets `#hasServed` behind a proxy that has no route for the health check. A member refuses this empty read. */
  async #probeProtocol(signal: AbortSignal): Promise<void> {
    await this.#post(ETCDSERVERPB_KV_RANGE, [], EMPTY_BYTES, true, signal)
      .then((response) => response.arrayBuffer())
      .catch(() => {});
  }

  async #post(
    path: string,
    headers: Headers,
    body: Uint8Array,
    isRepeatable: boolean,
    signal: AbortSignal,
  ): Promise<Response> {
    const request = {
      method: "POST",
      headers: [
        ["content-type", STREAMS.has(path) ? "application/connect+proto" : "application/proto"],
        ["connect-protocol-version", "1"],
        ...headers,
      ] as [string, string][],
      body: body as Uint8Array<ArrayBuffer>,
      signal,
    };
    const url = this.#tunnelUrl(path);
    const tunneled = url && await fetchThroughTunnel(url, request);
    signal.throwIfAborted();
    const once = isRepeatable ? {} : withoutResending(body);
    const response = tunneled ?? await this.#fetch(this.endpoint + path, { ...request, ...once });
    this.#hasResponded = true;
    if (!headers.every(isNotKey)) this.#prefix?.note(response);
    if (!response.ok) throw this.#refusalOf(await response.text(), response.status, isRepeatable);
    this.#hasServed = true;
    return response;
  }

  /**
   * Converts an error response. A 404 shows only that the last request has reached no member. If `fetch` may have resent
   * a write to an endpoint that serves at other times, a proxy may have forwarded the first request before it lost its
   * route. The outcome is then unknown, as after a 503.
   */
  #refusalOf(body: string, httpStatus: number, isRepeatable: boolean): EtcdError {
    const refusal = connectErrorOf(body);
    this.#hasServed ||= refusal !== undefined;
    const error = refusal ?? foreignErrorOf(body, httpStatus, this.endpoint);
    if (!isWrongProtocol(error) || !this.#hasServed || this.tellsUnsent || isRepeatable) return error;
    const cause = new Error(`a proxy responds with HTTP status ${httpStatus}`);
    return new EtcdError("UNAVAILABLE", failureText(cause, this.endpoint, true));
  }

  /**
   * Returns the URL if this stream needs the WebSocket tunnel. HTTPS does not, since HTTP/2 multiplexes the streams.
   */
  #tunnelUrl(path: string): URL | undefined {
    if (!this.#mayTunnel || !ENDLESS_STREAMS.has(path)) return undefined;
    const url = new URL(this.endpoint + path, location.href);
    return url.protocol === "http:" ? url : undefined;
  }

  close(): void {
    for (const [abort, listener] of [...this.#open]) {
      if (!this.#open.delete(abort)) continue;
      abort.abort();
      listener.onEnd(new EtcdError("UNAVAILABLE", "the client was closed"));
    }
    this.#pool?.close();
    this.#pool = undefined;
  }
}

function isNotKey([name]: Headers[number]): boolean {
  return name !== IDEMPOTENCY_KEY;
}

/**
 * Options of `fetch` that keep a runtime from sending a request again when its connection is lost. Browsers have no such
 * option, and rely on `KeyPrefix`.
 */
function withoutResending(body: Uint8Array): object {
  if ("Deno" in globalThis) return { body: streamOf(body), duplex: "half" };
  // An old Bun resends only on a reused connection. With a streamed body it would never report a lost connection.
  return isOldBun() ? { keepalive: false } : {};
}

/** The stream is built by hand, because Deno would unwrap a `Response`'s stream and could then still resend it. */
function streamOf(bytes: Uint8Array): ReadableStream<Uint8Array> {
  return new ReadableStream({
    start(controller) {
      controller.enqueue(bytes);
      controller.close();
    },
  });
}

function isUrl(endpoint: string): boolean {
  try {
    return !/^http:\/\/(?:\w+:\/|unixs?:)/.test(endpoint) && new URL(endpoint).host !== "";
  } catch {
    return false;
  }
}

/** Blocks the reader of a stream while the listener has paused the call. */
class Gate {
  #opened: Promise<void> | undefined;
  #open = () => {};

  close(): void {
    this.#opened ??= new Promise((resolve) => this.#open = resolve);
  }

  open(): void {
    this.#open();
    this.#opened = undefined;
  }

  async pass(): Promise<void> {
    await this.#opened;
  }
}

async function readWhole(response: Response, listener: CallListener): Promise<Uint8Array> {
  // React Native's responses have no stream.
  const reader = response.body?.getReader?.();
  const pieces: Uint8Array[] = [];
  if (reader === undefined) return new Uint8Array(await response.arrayBuffer());
  for (let next; !(next = await reader.read()).done; listener.onProgress?.()) pieces.push(next.value);
  return concatBytes(pieces);
}

/** Passes the messages of a response stream to `listener`. Throws an EtcdError if the stream ends with an error. */
async function readStream(
  response: Response,
  listener: CallListener,
  gate: Gate,
  signal: AbortSignal,
): Promise<void> {
  const reader = response.body!.getReader();
  /** The chunks of the incoming message. They are concatenated once it is complete. */
  let pieces: Uint8Array[] = [];
  let size = 0;
  let wanted = PREFIX_SIZE;
  for (;;) {
    await gate.pass();
    const { done, value } = await reader.read();
    if (done) throw new Error("the connection was lost");
    pieces.push(value);
    size += value.length;
    while (size >= wanted && !signal.aborted) {
      const bytes = pieces.length === 1 ? pieces[0] : concatBytes(pieces);
      const view = new DataView(bytes.buffer, bytes.byteOffset);
      pieces = [bytes];
      wanted = PREFIX_SIZE + view.getUint32(1);
      if (size < wanted) break;
      const message = bytes.subarray(PREFIX_SIZE, wanted);
      if (bytes[0] === END_OF_STREAM) {
        const { error } = JSON.parse(utf8Text(message)) as { error?: unknown };
        if (error === undefined) return;
        const body = JSON.stringify(error);
        throw connectErrorOf(body) ?? foreignErrorOf(body, response.status, response.url);
      }
      listener.onMessage(message);
      pieces = [bytes.subarray(wanted)];
      size -= wanted;
      wanted = PREFIX_SIZE;
    }
    if (size > 0) listener.onProgress?.();
  }
}

/** Parses an error of Connect, which writes status codes in lower case, as in "invalid_argument". */
function connectErrorOf(body: string): EtcdError | undefined {
  try {
    const { code, message = "", details = [] } = JSON.parse(body) as {
      code: string;
      message?: string;
      details?: { type: string; value: string }[];
    };
    const name = code.toUpperCase().replace("CANCELLED", "CANCELED") as StatusName;
    if (STATUS_NAMES.includes(name)) {
      return new EtcdError(name, message, {
        details: new Map(details.map(({ type, value }) => [type, bytesFromBase64(value)])),
      });
    }
  } catch {
    // The body is not a Connect error, so it comes from a proxy, another kind of server, or a route that is missing.
  }
  return undefined;
}

/** Converts an error response that is not in the Connect protocol. */
function foreignErrorOf(body: string, httpStatus: number, endpoint: string): EtcdError {
  const advice = /HTTP request to an HTTPS|sent to HTTPS port/.test(body)
    ? "use https://"
    : "for etcd, use keelson/grpc";
  const text = `${endpoint}: the endpoint is not Keelson (HTTP status ${httpStatus}); ${advice}`;
  return proxyError(httpStatus, (cause) => failureText(cause, endpoint, true)) ??
    new EtcdError("UNIMPLEMENTED", text, { isUnsent: httpStatus === 404, applied: appliedAfter(httpStatus) });
}
