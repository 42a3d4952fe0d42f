/** One HTTP request of this member with its time limits, and the events of its response. */

import type { HttpField } from "../../../io/net.ts";

export interface HttpRequest {
  readonly method: "GET" | "POST";
  /** Path and query, encoded: "/raft/stream/message/8e9e05c52164694d". */
  readonly path: string;
  /** Headers are sent as given. They must not include Host, Content-Length, Transfer-Encoding or Connection. */
  readonly headers: readonly HttpField[];
  readonly body?: HttpBody;
  readonly patience: HttpPatience;
  /** If true, the request does not reuse an idle connection, which a firewall may have dropped silently. */
  readonly needsNewConnection?: boolean;
  /**
   * If true, the address may have led to another member, by an outdated DNS record. Its older idle connections are then
   * dropped, or their reuse would keep the name from ever being resolved again.
   */
  readonly mayBeMisdirected?: boolean;
}

/**
 * A body: either all its bytes, which belong to the client until the call is over, or a source that is read while it is
 * sent.
 */
export type HttpBody = Uint8Array | HttpBodySource;

export interface HttpBodySource {
  /** The total size. If undefined, the body is sent with chunked encoding, and ends when `read` returns 0. */
  readonly size: number | undefined;
  /**
   * Fills `target` from `position` on and returns the number of bytes, at least 1 before the end. Calls come one at a
   * time, with positions that follow one another. A read may still run when the call is over, because a server may
   * respond early. If it rejects, the call fails with that error and the connection is dropped, so that the server sees
   * an incomplete body.
   */
  read(target: Uint8Array, position: number): Promise<number>;
}

/** The timeouts of a call, in milliseconds. Infinity disables a timeout. */
export interface HttpPatience {
  /** The time allowed for connecting to the server. */
  readonly connectMs: number;
  /** The time allowed from the last byte of the request to the end of the response headers. */
  readonly responseMs: number;
  /** The time allowed between two reads of the response body. It does not run while the call is paused. */
  readonly idleMs: number;
  /** The time allowed without progress in sending the request body. */
  readonly writeMs: number;
}

/**
 * The events of a call: `onHead`, any number of `onData`, then `onEnd`; or `onFail` at any time. None comes from inside
 * `HttpClient.request`.
 */
export interface HttpCallListener {
  onHead(status: number, headers: readonly HttpField[]): void;
  /** Receives the next chunk of the response body. `chunk` is valid only until this returns. */
  onData(chunk: Uint8Array): void;
  /** The final event of a call whose response is complete. */
  onEnd(): void;
  /** The final event of a failed call. The request may have been executed even so, unless the error says otherwise. */
  onFail(error: HttpError): void;
}

export interface HttpCall {
  /**
   * Gives the call up. The connection is dropped unless the response is complete, and the listener hears nothing more.
   */
  abort(): void;
  /** Stops and restarts `onData`. Meanwhile, TCP backpressure slows the server down. */
  pause(): void;
  resume(): void;
}

/** A response with its complete body. */
export interface HttpResponse {
  readonly status: number;
  readonly headers: readonly HttpField[];
  readonly body: Uint8Array;
}

/** Why a call failed. */
export class HttpError extends Error {
  /**
   * The system's error code ("ECONNREFUSED", "ECONNRESET", "ENOTFOUND"), or one of these:
   * - "ETIMEDOUT": a timeout has expired.
   * - "EPROTO": the response is not HTTP/1.1.
   * - "EMSGSIZE": the response is larger than allowed.
   * - "EABORTED": the client was closed.
   * - "EBODY": the request body could not be read (see `cause`).
   * - "EPROTONOSUPPORT": the URL needs TLS, which is not set up.
   */
  readonly code: string;
  /** Whether the server received nothing of this request, so that repeating it is safe. */
  readonly isUnsent: boolean;

  constructor(code: string, message: string, isUnsent: boolean, cause?: unknown) {
    super(message, { cause });
    this.name = "HttpError";
    this.code = code;
    this.isUnsent = isUnsent;
  }
}

/** Returns the value of the first header called `name`, which must be in lower case. */
export function fieldValue(fields: readonly HttpField[], name: string): string | undefined {
  for (const field of fields) if (field[0] === name) return field[1];
  return undefined;
}
