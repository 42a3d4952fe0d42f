/** One stream of an HTTP/2 connection, and its flow control. */

import { ErrorCode } from "../../transport/rpc/common/mod.ts";
import { CLIENT_WINDOW_SIZE } from "./limits.ts";

/** Hears of one stream. Nothing follows `onClose`. */
export interface StreamListener {
  /** Headers, and trailers where `isLast`. */
  onHeaders(headers: ReadonlyMap<string, string>, isLast: boolean): void;
  /** The bytes belong to the listener only until it returns. */
  onData(bytes: Uint8Array): void;
  /** The server has read a part of a large request. */
  onTaken?(): void;
  onClose(cause: StreamEnd): void;
}

export interface StreamEnd {
  readonly kind: "complete" | "reset" | "lost";
  /** The server has not looked at the request. */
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
  /** 0: not begun, since the server takes no more streams at present. */
  id = 0;
  readonly listener: StreamListener;
  readonly headers: Uint8Array;
  readonly isRepeatable: boolean;
  readonly #connection: StreamOwner;
  /** Bytes that the server still takes. */
  sendWindow: number;
  readonly unsent: Unsent[] = [];
  /** Bytes taken from the server's window that it has not got back. */
  #owed = 0;
  /** The first WINDOW_UPDATE widens it to CLIENT_WINDOW_SIZE. */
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

  /** The bytes are held on to until they are sent. */
  write(bytes: Uint8Array, isLast: boolean): void {
    this.unsent.push({ bytes, offset: 0, isLast });
    this.#connection.flush(this);
  }

  cancel(): void {
    this.#connection.reset(this, ErrorCode.CANCEL);
  }

  /** The server may continue for as long as its window lasts. */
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
