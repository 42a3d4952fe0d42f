/** One HTTP request of this member with its time limits, and the events of its response. */

import type { HttpField } from "../../../io/net.ts";

/** An HTTP request. */
export interface HttpRequest {
  readonly method: "GET" | "POST";
  /** Path and query, encoded: "/raft/stream/message/8e9e05c52164694d". */
  readonly path: string;
  /** Name, value; in any case, sent as they are. Not Host, Content-Length, Transfer-Encoding or Connection. */
  readonly headers: readonly HttpField[];
  /** Left out: no body. */
  readonly body?: HttpBody;
  readonly patience: HttpPatience;
  /** It takes no idle connection, which a firewall may have forgotten. */
  readonly needsNewConnection?: boolean;
}

/**
 * A body: either all its bytes, which belong to the client until the call is over, or a source that is read while it is
 * sent.
 */
export type HttpBody = Uint8Array | HttpBodySource;

export interface HttpBodySource {
  /** Bytes in all; undefined: the body is sent in chunks, and ends when `read` returns 0. */
  readonly size: number | undefined;
  /**
   * Fills `target` from `position` on and returns the number of bytes, at least 1 before the end. Calls come one at a
   * time, with positions that follow one another.
   * A read may still run when the call is over, because a server may respond early.
   * If it rejects, the call fails with that error and the connection is dropped, so that the server sees an incomplete
   * body.
   */
  read(target: Uint8Array, position: number): Promise<number>;
}

/** How long a call may take, in milliseconds; Infinity for as long as it likes. */
export interface HttpPatience {
  /** To reach the server. */
  readonly connectMs: number;
  /** From the last byte of the request to the end of the response's header block. */
  readonly responseMs: number;
  /** Between two reads of the response's body. A paused call does not count. */
  readonly idleMs: number;
  /** Between two progresses of a request's body. */
  readonly stallMs: number;
}

/**
 * The events of a call: `onHead`, any number of `onData`, then `onEnd`; or `onFail` at any time. None comes from inside
 * `HttpClient.request`.
 */
export interface HttpCallListener {
  onHead(status: number, headers: readonly HttpField[]): void;
  /** `chunk` is valid only until this returns. */
  onData(chunk: Uint8Array): void;
  /** The last call: the response is complete. */
  onEnd(): void;
  /** The last call instead of `onEnd`. The request may have been executed even so, unless the error says otherwise. */
  onFail(error: HttpError): void;
}

export interface HttpCall {
  /**
   * Gives the call up. The connection is dropped unless the response is complete, and the listener hears nothing more.
   */
  abort(): void;
  /** Stops and restarts `onData`; the server meets full buffers meanwhile. */
  pause(): void;
  resume(): void;
}

/** A response as a whole. */
export interface HttpResponse {
  readonly status: number;
  readonly headers: readonly HttpField[];
  readonly body: Uint8Array;
}

/** Why a call failed. */
export class HttpError extends Error {
  /**
   * The system's where there is one ("ECONNREFUSED", "ECONNRESET", "ENOTFOUND"); "ETIMEDOUT" where patience ran out;
   * "EPROTO" for a response that is not HTTP/1.1; "EMSGSIZE" for one larger than allowed; "EABORTED": the client was closed;
   * "EBODY": the request's body could not be read (see `cause`); "EPROTONOSUPPORT": the URL asks for TLS.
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

/** The first field of this name, which is lower case. */
export function fieldValue(fields: readonly HttpField[], name: string): string | undefined {
  for (const field of fields) if (field[0] === name) return field[1];
  return undefined;
}
