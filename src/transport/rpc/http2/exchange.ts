import type { MemoryBudget } from "../../admission/mod.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import type { HttpExchange, HttpField, StreamSecurity } from "../../../io/net.ts";
import { type MessageBody, reportFault } from "../call/mod.ts";
import { HeaderList } from "./field.ts";
import { HTTP2_STREAM_WINDOW_SIZE } from "./limits.ts";
import { ErrorCode } from "../common/mod.ts";
import type { AbortCause, Application, Http2Stream, StreamHandler } from "./stream.ts";

/** The header size limit for requests other than gRPC (etcd allows 1 MiB). A larger request gets status 431. */
export const HTTP_HEADER_SIZE_MAX = 64 * 1024;

const NO_HEADERS = new HeaderList();

/** Handles a request that is not gRPC. Its memory is counted in `budget`, the share of its connection. */
export type OnExchange = (exchange: Http2Exchange, budget: MemoryBudget) => void;

/** Hands requests that are not gRPC to `onRequest`, as exchanges. */
export function exchangeApplication(onRequest: OnExchange): Application {
  return {
    accept(stream: Http2Stream): void {
      const exchange = new Http2Exchange(stream);
      stream.handler = new ExchangeHandler(exchange);
      const refusal = refusalStatusOf(stream.headers);
      if (refusal !== 0) {
        exchange.respond(refusal, []);
        exchange.end();
      } else {
        if (!stream.isRemoteEnded && exchange.headers.some(expectsContinue)) stream.sendContinue();
        try {
          onRequest(exchange, stream.budget);
        } catch (error) {
          reportFault(error);
          exchange.abort();
        }
      }
    },
  };
}

/** The status of a request that is refused before any handler sees it; 0 for all others. */
function refusalStatusOf(headers: HeaderList): number {
  if (headers.method === "CONNECT") return 501;
  // The limit is that of HTTP/1.1. It applies to the decoded size, since a few bytes can repeat a large table entry.
  return headers.size > HTTP_HEADER_SIZE_MAX ? 431 : 0;
}

function expectsContinue([name, value]: HttpField): boolean {
  return name === "expect" && value.toLowerCase() === "100-continue";
}

export class Http2Exchange implements HttpExchange {
  readonly method: string;
  readonly scheme: string;
  readonly authority: string;
  readonly path: string;
  headers: readonly HttpField[];
  readonly remoteAddress: string;
  readonly security: StreamSecurity | undefined;
  readonly #stream: Http2Stream;
  #takenSize = 0;
  isEnded = false;
  dataListener: ((chunk: Uint8Array) => void) | undefined;
  endListener: (() => void) | undefined;
  drainListener: (() => void) | undefined;
  abortListener: (() => void) | undefined;

  constructor(stream: Http2Stream) {
    const { headers } = stream;
    this.#stream = stream;
    stream.isReceiving = stream.isUnbuffered = stream.awaitsRequestEnd = true;
    this.method = headers.method!;
    this.scheme = headers.scheme ?? "http";
    this.path = headers.path ?? "";
    this.remoteAddress = stream.remoteAddress;
    this.security = stream.security;
    const fields: HttpField[] = [];
    let host = "";
    for (const field of headers.fields) {
      if (field.isPseudo) continue;
      if (field.name === "host") host = field.value;
      fields.push([field.name, field.value]);
    }
    this.headers = fields;
    this.authority = headers.authority ?? host;
  }

  get isClosed(): boolean {
    return this.isEnded || this.#stream.isClosed;
  }

  /** Whether this is the only open stream of its connection. */
  get isAlone(): boolean {
    return this.#stream.isAlone;
  }

  /** Ends the connection gracefully. See `StreamTable.retire`. */
  retireConnection(): void {
    this.#stream.drainConnection();
  }

  /**
   * Delivers a chunk of the request body, and enlarges the receive window once the handler has accepted more than the
   * initial window. By then the handler has reserved memory for the whole Content-Length. Without a Content-Length the
   * window stays small, since the handler may still pause at any byte.
   */
  take(chunk: Uint8Array): void {
    const wasSmall = this.#takenSize <= HTTP2_STREAM_WINDOW_SIZE;
    this.#takenSize += chunk.length;
    this.dataListener?.(chunk);
    const isSized = this.#stream.headers.contentLength >= 0;
    if (isSized && wasSmall && this.#takenSize > HTTP2_STREAM_WINDOW_SIZE) this.#stream.widen();
  }

  /**
   * Prepares for a response that may last for days, by releasing the memory that the budget has charged for the stream
   * as an open call. If the request is complete, its headers are dropped. Otherwise they stay in memory, and this
   * returns the released bytes, which the caller must charge to the budget itself.
   */
  beginStream(isWatch: boolean): number {
    const stream = this.#stream;
    const { cost } = stream;
    this.headers = [];
    stream.awaitsRequestEnd = false;
    stream.mayPause = true;
    if (stream.isClosed) return 0;
    if (isWatch) stream.allowParallelStreams();
    stream.cost = 0;
    stream.budget.release(cost);
    if (!stream.isRemoteEnded) return cost;
    stream.headers = NO_HEADERS;
    return 0;
  }

  onData(listener: (chunk: Uint8Array) => void): void {
    this.dataListener = listener;
  }

  onEnd(listener: () => void): void {
    this.endListener = listener;
  }

  onDrain(listener: () => void): void {
    this.drainListener = listener;
  }

  onAbort(listener: () => void): void {
    this.abortListener = listener;
  }

  pause(): void {
    this.#stream.pause();
  }

  resume(): void {
    this.#stream.resume();
  }

  respond(status: number, headers: readonly HttpField[]): void {
    if (this.isClosed) return;
    this.#stream.isReceiving = false;
    this.#stream.sendHeaders([[":status", String(status)], ...headers]);
  }

  write(chunk: Uint8Array): boolean {
    if (this.isClosed || chunk.length === 0) return true;
    const isFlowing = this.#stream.write(EMPTY_BYTES, chunk);
    if (isFlowing !== undefined) return isFlowing;
    // The memory budget has refused the chunk. Abort, so that the response is not silently incomplete.
    this.abort();
    this.abortListener?.();
    return true;
  }

  /** Sends `chunk` only if it fits one frame and need not be queued. Returns whether it was sent. */
  tryWriteNow(chunk: Uint8Array): boolean {
    return !this.isClosed && this.#stream.tryWriteNow(chunk);
  }

  /** Like `write`, but without a copy. It must not be called after `end`. */
  writeBody(body: MessageBody): void {
    this.#stream.writeBody(EMPTY_BYTES, body);
  }

  get pendingSize(): number {
    return this.isClosed ? 0 : this.#stream.queuedSize;
  }

  end(trailers?: readonly HttpField[]): void {
    if (this.isClosed) return;
    this.isEnded = true;
    this.#stream.mayPause = false;
    // The response may wait a long time for its client. Replacing the handler lets its objects be garbage collected.
    this.#stream.handler = RESPONDED;
    this.#stream.end(trailers);
  }

  abort(): void {
    this.#stream.reset(ErrorCode.INTERNAL_ERROR);
  }
}

/** Takes the place of a handler that has responded, and drops the rest of its request. */
export const RESPONDED: StreamHandler = {
  onData: (_source, _start, end) => end,
  onEnd() {},
  onDrain() {},
  onAbort() {},
};

class ExchangeHandler implements StreamHandler {
  readonly #exchange: Http2Exchange;

  constructor(exchange: Http2Exchange) {
    this.#exchange = exchange;
  }

  onData(source: Uint8Array, start: number, end: number): number {
    this.#exchange.take(source.subarray(start, end));
    return end;
  }

  onEnd(): void {
    const exchange = this.#exchange;
    const { endListener } = exchange;
    exchange.dataListener = exchange.endListener = undefined;
    endListener?.();
  }

  onDrain(): void {
    this.#exchange.drainListener?.();
  }

  onAbort(_cause: AbortCause): void {
    if (!this.#exchange.isEnded) this.#exchange.abortListener?.();
  }
}
