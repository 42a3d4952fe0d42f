/** Finds the end of a body, and decodes chunked transfer coding (RFC 9112, sections 6 and 7). */

import { type Framing, parseTrailers } from "./head.ts";
import { CR, HeadReader, LF, MalformedError } from "./head_reader.ts";

/** The size limit for the extensions of one chunk. Exceeding it ends the connection. */
const HTTP1_EXTENSION_SIZE_MAX = 256;

const SEMICOLON = 59;

/** The limit on hex digits in a chunk size. As in Go, leading zeros count. */
const SIZE_DIGITS_MAX = 16;

type State = "data" | "size" | "extension" | "size end" | "chunk" | "chunk cr" | "chunk lf" | "trailers" | "done";

export class BodyReader {
  #state: State;
  /** Bytes left of the body, or of the chunk. */
  #left: number;
  #digits = 0;
  #extensionSize = 0;
  #trailers: HeadReader | undefined;
  readonly #pieceSizeMax: number;
  /** The offset in the input at which the body data found by the last `read` begins. */
  dataStart = 0;
  /** The offset at which that data ends. */
  dataEnd = 0;

  constructor(framing: Framing, size: number, pieceSizeMax = Infinity) {
    this.#pieceSizeMax = pieceSizeMax;
    this.#left = framing === "until close" ? Infinity : size;
    if (framing === "chunked") this.#state = "size";
    else this.#state = this.#left === 0 ? "done" : "data";
  }

  get isDone(): boolean {
    return this.#state === "done";
  }

  /** The memory that incomplete trailers take. */
  get bufferSize(): number {
    return this.#trailers?.bufferSize ?? 0;
  }

  /** Whether the body ends where the stream ends. */
  get isUntilClose(): boolean {
    return this.#left === Infinity;
  }

  /**
   * Reads from `at` to the end of the input, of the body, or of one piece of it. Returns the position reached. The
   * piece lies between `dataStart` and `dataEnd`, which are equal if there is none. Throws MalformedError.
   */
  read(bytes: Uint8Array, at: number): number {
    this.dataStart = 0;
    this.dataEnd = 0;
    while (at < bytes.length) {
      switch (this.#state) {
        case "data":
        case "chunk":
          return this.#readData(bytes, at);
        case "trailers": {
          const end = this.#trailers!.read(bytes, at);
          if (end < 0) return bytes.length;
          // No caller reads trailers, but malformed ones are refused.
          parseTrailers(this.#trailers!.take(bytes, at, end));
          this.#state = "done";
          return end;
        }
        case "done":
          return at;
        default:
          this.#readFraming(bytes[at++]);
      }
    }
    return at;
  }

  #readData(bytes: Uint8Array, at: number): number {
    const end = Math.min(bytes.length, at + this.#left, at + this.#pieceSizeMax);
    this.dataStart = at;
    this.dataEnd = end;
    this.#left -= end - at;
    if (this.#left === 0) this.#state = this.#state === "data" ? "done" : "chunk cr";
    return end;
  }

  #readFraming(byte: number): void {
    switch (this.#state) {
      case "size":
        if (!this.#readDigit(byte)) this.#endDigits(byte);
        return;
      case "extension":
        if (byte === CR) this.#state = "size end";
        else if (byte === LF || ++this.#extensionSize > HTTP1_EXTENSION_SIZE_MAX) this.#refuse();
        return;
      case "size end":
        if (byte !== LF) this.#refuse();
        this.#digits = 0;
        if (this.#left > 0) {
          this.#state = "chunk";
        } else {
          this.#state = "trailers";
          this.#trailers = new HeadReader();
        }
        return;
      case "chunk cr":
        if (byte !== CR) this.#refuse();
        this.#state = "chunk lf";
        return;
      default:
        if (byte !== LF) this.#refuse();
        this.#state = "size";
    }
  }

  #readDigit(byte: number): boolean {
    const letter = byte | 0x20;
    const digit = byte >= 48 && byte <= 57 ? byte - 48 : letter >= 97 && letter <= 102 ? letter - 87 : -1;
    if (digit < 0) return false;
    this.#left = this.#left * 16 + digit;
    if (++this.#digits > SIZE_DIGITS_MAX || this.#left > Number.MAX_SAFE_INTEGER) this.#refuse();
    return true;
  }

  #endDigits(byte: number): void {
    if (this.#digits === 0) this.#refuse();
    if (byte === CR) {
      this.#state = "size end";
    } else if (byte === SEMICOLON) {
      this.#extensionSize = 0;
      this.#state = "extension";
    } else {
      this.#refuse();
    }
  }

  #refuse(): never {
    throw new MalformedError("malformed chunk");
  }
}
