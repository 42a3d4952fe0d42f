/** One stream of an HTTP/2 connection, and its flow control. */

import { ErrorCode } from "../../transport/rpc/common/mod.ts";
import { CLIENT_WINDOW_SIZE } from "./limits.ts";

/** Receives the events of one stream. `onClose` is the last call. */
export interface StreamListener {
  /** Receives the response headers, or the trailers if `isLast` is set. */
  onHeaders(headers: ReadonlyMap<string, string>, isLast: boolean): void;
  /** The bytes are valid only during the call. */
  onData(bytes: Uint8Array): void;
  /** Called when the server has read a part of a large request. */
  onTaken?(): void;
  onClose(cause: StreamEnd): void;
}

export interface StreamEnd {
  readonly kind: "complete" | "reset" | "lost";
  /** The server has not processed the request, so it is safe to retry. */
  readonly isUnseen: boolean;
  readonly error?: Error;
}

/** What a stream needs of its connection. */
interface StreamOwner {
  readonly firstWindowSize: number;
  flush(stream: Http2ClientStream): void;
  reset(stream: Http2ClientStream, code: number): void;
  sendWindowUpdate(id: number, size: number): void;
}

interface Unsent {
  readonly bytes: Uint8Array;
  offset: number;
  readonly isLast: boolean;
}

export class Http2ClientStream {
  /** The stream ID. It is 0 while the stream is queued and nothing has been sent. */
  id = 0;
  readonly listener: StreamListener;
  readonly headers: Uint8Array;
  readonly isRepeatable: boolean;
  readonly #connection: StreamOwner;
  /** The number of bytes that flow control still allows this stream to send. */
  sendWindow: number;
  readonly unsent: Unsent[] = [];
  /** The number of received bytes that no WINDOW_UPDATE has acknowledged yet. */
  #owed = 0;
  /** The size of the receive window. The first WINDOW_UPDATE widens it to CLIENT_WINDOW_SIZE. */
  #windowSize: number;
  #isPaused = false;

  constructor(
    listener: StreamListener,
    headers: Uint8Array,
    isRepeatable: boolean,
    connection: StreamOwner,
    sendWindow: number,
  ) {
    this.listener = listener;
    this.headers = headers;
    this.isRepeatable = isRepeatable;
    this.#connection = connection;
    this.sendWindow = sendWindow;
    this.#windowSize = connection.firstWindowSize;
  }

  /** The bytes are not copied, so the caller must not change them afterwards. */
  write(bytes: Uint8Array, isLast: boolean): void {
    this.unsent.push({ bytes, offset: 0, isLast });
    this.#connection.flush(this);
  }

  cancel(): void {
    this.#connection.reset(this, ErrorCode.CANCEL);
  }

  /** Stops sending window updates. Data still arrives until the server has used up the window. */
  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#giveBack();
  }

  took(size: number): void {
    this.#owed += size;
    this.#giveBack();
  }

  #giveBack(): void {
    if (this.#isPaused || this.#owed < this.#windowSize / 4) return;
    this.#connection.sendWindowUpdate(this.id, this.#owed + CLIENT_WINDOW_SIZE - this.#windowSize);
    this.#windowSize = CLIENT_WINDOW_SIZE;
    this.#owed = 0;
  }
}
