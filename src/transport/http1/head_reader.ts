/** Finds the end of a header block, or of trailers (RFC 9112, sections 2.1 and 2.2). */

import { EMPTY_BYTES } from "../../base/bytes.ts";

/** The maximum size of a header block. A request with a larger one gets 431, and such a response fails its call. */
export const HTTP1_HEAD_SIZE_MAX = 64 * 1024;

/** The input is not HTTP/1.1, or not of the kind that we accept. `status` is the status to respond with. */
export class MalformedError extends Error {
  readonly status: number;

  constructor(message: string, status = 400) {
    super(message);
    this.name = "MalformedError";
    this.status = status;
  }
}

export const TAB = 9;
export const LF = 10;
export const CR = 13;
export const SPACE = 32;
const DELETE = 127;

/**
 * Collects a header block, up to its empty line, from input that arrives in pieces of any size. It refuses control
 * characters, so a TLS handshake on a plaintext connection fails at its first byte.
 */
export class HeadReader {
  /** Whether a line may end in a bare LF instead of CRLF. */
  readonly isLenient: boolean;
  #held = EMPTY_BYTES;
  #heldSize = 0;
  #lineSize = 0;
  #lineCount = 0;
  #isAfterCr = false;

  constructor(isLenient = false) {
    this.isLenient = isLenient;
  }

  /** Whether no byte of the next block has arrived. */
  get isEmpty(): boolean {
    return this.#heldSize === 0;
  }

  /** Whether the first line of an incomplete block has arrived. */
  get hasLine(): boolean {
    return this.#lineCount > 0;
  }

  /** The memory that an incomplete block takes. */
  get bufferSize(): number {
    return this.#held.length;
  }

  /** The bytes of an incomplete block that have arrived so far. */
  get held(): Uint8Array {
    return this.#held.subarray(0, this.#heldSize);
  }

  /**
   * Reads from `at` on. Returns the position behind the empty line, or -1 if it has not arrived and all input was
   * taken. Throws MalformedError.
   */
  read(bytes: Uint8Array, at: number): number {
    const limit = Math.min(bytes.length, at + HTTP1_HEAD_SIZE_MAX - this.#heldSize);
    const end = this.#find(bytes, at, limit);
    if (end >= 0) return end;
    if (limit < bytes.length) throw new MalformedError("header block too large", 431);
    this.#hold(bytes.subarray(at));
    return -1;
  }

  /**
   * Returns the complete header block and empties the reader. Call it after `read(bytes, at)` has returned `end`. The
   * result may be a view of `bytes`, and is valid as long as they are.
   */
  take(bytes: Uint8Array, at: number, end: number): Uint8Array {
    if (this.isEmpty) return bytes.subarray(at, end);
    this.#hold(bytes.subarray(at, end));
    const block = this.held;
    this.#held = EMPTY_BYTES;
    this.#heldSize = 0;
    return block;
  }

  #find(bytes: Uint8Array, from: number, to: number): number {
    let lineSize = this.#lineSize;
    let isAfterCr = this.#isAfterCr;
    for (let i = from; i < to; i++) {
      const byte = bytes[i];
      if (byte === LF) {
        if (!isAfterCr && !this.isLenient) throw new MalformedError("a line ends without a carriage return");
        if (lineSize === 0) {
          this.#lineSize = this.#lineCount = 0;
          this.#isAfterCr = false;
          return i + 1;
        }
        isAfterCr = false;
        lineSize = 0;
        this.#lineCount++;
      } else if (isAfterCr) throw new MalformedError("a carriage return within a line");
      else if (byte >= SPACE ? byte !== DELETE : byte === TAB) lineSize++;
      else if (byte === CR) isAfterCr = true;
      else throw new MalformedError("a control character in the header block");
    }
    this.#lineSize = lineSize;
    this.#isAfterCr = isAfterCr;
    return -1;
  }

  #hold(bytes: Uint8Array): void {
    const size = this.#heldSize + bytes.length;
    if (size > this.#held.length) {
      const larger = new Uint8Array(Math.min(Math.max(size, 2 * this.#held.length, 256), HTTP1_HEAD_SIZE_MAX));
      larger.set(this.held);
      this.#held = larger;
    }
    this.#held.set(bytes, this.#heldSize);
    this.#heldSize = size;
  }
}
