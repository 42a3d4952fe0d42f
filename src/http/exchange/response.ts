/** The responses that routes return, and the functions that write them to a request's `Outlet`. */

import type { HttpField } from "../../io/net.ts";
import type { HttpRequest } from "./request.ts";

/** The maximum size of one write to an outlet. It limits the copy that HTTP/2 makes of bytes it cannot send yet. */
const WRITE_SIZE = 64 * 1024;

/** Bytes of a response, or a promise that resolves when more bytes are available. */
export type Piece = Uint8Array | Promise<void>;

/** A response whose body is complete in memory. Content-Length is added to its fields when it is sent. */
export interface Content {
  /** Default: 200. */
  readonly status?: number;
  readonly fields: readonly HttpField[];
  /** Undefined for a response without a body and without Content-Length, as with status 204 or 304. */
  readonly body?: Uint8Array;
}

/** A response of status 200 whose pieces are made while the client reads. */
export interface PiecedContent {
  readonly fields: readonly HttpField[];
  readonly pieces: Iterable<Piece>;
  /** The total size, or undefined if it is not known in advance. */
  readonly size?: number;
}

/** A response that writes to the outlet itself. Nothing starts before `send`, so middleware may also drop it. */
export class DirectResponse extends Response {
  readonly send: (request: HttpRequest) => void | Promise<void>;
  /** Whether middleware has accessed `headers`. If not, sending skips them, because reading them allocates an object. */
  hasHeaders = false;

  constructor(status: number, send: DirectResponse["send"]) {
    // Without options, the constructor takes half the time.
    super(null, status === 200 ? undefined : { status });
    this.send = send;
  }

  override get headers(): Headers {
    this.hasHeaders = true;
    return super.headers;
  }

  /** Hono copies a response when middleware adds a header. This placeholder body maps the copy to its original. */
  override get body(): ReadableStream<Uint8Array<ArrayBuffer>> {
    const pull = () => Promise.reject(new Error("middleware cannot read the body of a direct response"));
    const body = new ReadableStream<Uint8Array<ArrayBuffer>>({ pull }, { highWaterMark: 0 });
    originals.set(body, this);
    return body;
  }
}

const originals = new WeakMap<ReadableStream, DirectResponse>();

export function wholeResponse({ method }: HttpRequest, { status = 200, fields, body }: Content): Response {
  // Hono copies the response to a HEAD request without its body, which would lose a `DirectResponse`.
  if (method === "HEAD") {
    const all = body === undefined ? fields : [...fields, ["content-length", `${body.length}`]];
    return new Response(null, { status, headers: all as [string, string][] });
  }
  return new DirectResponse(status, (request) => {
    respond(request, status, fields, body?.length);
    return sendBytes(request, body)?.then(() => end(request)) ?? end(request);
  });
}

export function piecedResponse({ fields, pieces, size }: PiecedContent): Response {
  return new DirectResponse(200, async (request) => {
    respond(request, 200, fields, size);
    await request.pace();
    // The source of the pieces is released when the request ends, and must not be read afterwards.
    if (request.isOver) return;
    for (const piece of pieces) {
      if (piece instanceof Promise) await piece;
      else await sendBytes(request, piece);
      await request.wait();
      if (request.isOver) return;
    }
    end(request);
  });
}

/**
 * Sends a response. Resolves when the client has taken it or has disconnected, or, for a stream, once the stream has
 * begun. Rejects if producing the body fails.
 */
export function sendResponse(request: HttpRequest, response: Response): void | Promise<void> {
  const direct = response instanceof DirectResponse ? response : response.body && originals.get(response.body);
  if (!direct) return sendOrdinary(request, response);
  if (direct.hasHeaders || direct !== response) {
    request.responseFields = [...request.responseFields, ...response.headers];
  }
  return direct.send(request);
}

/**
 * Sends a fetch `Response`. The headers wait for the first bytes of the body, so that a short response takes one write,
 * as in Go. Health checks and scripts that read only once, or cancel after the headers, would otherwise lose the body.
 *
 * On HTTP/1.1, a route that streams such a body learns only from its next write that the client has left.
 */
async function sendOrdinary(request: HttpRequest, { status, headers, body }: Response): Promise<void> {
  const reader = body?.getReader();
  request.keep({ close: () => void reader?.cancel().catch(() => {}) });
  const isEmpty = reader === undefined && request.method !== "HEAD" && status !== 204 && status !== 304;
  let next = await reader?.read();
  respond(request, status, [...headers], isEmpty && !headers.has("content-length") ? 0 : undefined);
  for (; next?.done === false; next = await reader!.read()) await sendBytes(request, next.value);
  end(request);
}

function respond(request: HttpRequest, status: number, fields: readonly HttpField[], size: number | undefined): void {
  const all = fields.concat(request.responseFields);
  if (size !== undefined) all.push(["content-length", `${size}`]);
  request.outlet.respond(status, all);
}

/** Returns a promise only if the outlet applies backpressure. */
function sendBytes(request: HttpRequest, bytes: Uint8Array | undefined): Promise<void> | undefined {
  while (bytes !== undefined && bytes.length > 0 && !request.isOver) {
    const part = bytes.length <= WRITE_SIZE ? bytes : bytes.subarray(0, WRITE_SIZE);
    const rest: Uint8Array | undefined = bytes = part === bytes ? undefined : bytes.subarray(WRITE_SIZE);
    if (!request.outlet.write(part)) return request.drained().then(() => sendBytes(request, rest));
  }
  return undefined;
}

function end(request: HttpRequest): void {
  if (!request.isOver) request.outlet.end();
}
