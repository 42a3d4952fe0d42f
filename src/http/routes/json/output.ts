import { Buffer } from "node:buffer";
import { UNARY_PIECE_SIZE } from "../../call/mod.ts";

const BASE64 = Buffer.from("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/");
const QUOTE = 0x22, ZERO = 0x30, PADDING = 0x3d;
/** From so many bytes on, the runtime's base64 is worth the string that it makes. */
const NATIVE_SIZE_MIN = 256;

/** JSON as bytes. Joined as strings, it made several times its own size in garbage. */
export class JsonOutput {
  /** Set it back to undo what was written since. */
  size = 0;
  readonly #usual = Buffer.alloc(2 * UNARY_PIECE_SIZE);
  #bytes = this.#usual;

  /** Returns a copy of what was written, and begins again. */
  take(): Uint8Array {
    const taken = new Uint8Array(this.#bytes.subarray(0, this.size));
    this.#bytes = this.#usual;
    this.size = 0;
    return taken;
  }

  /** Whether exactly this ASCII was written from `start` on. */
  isSince(start: number, text: string): boolean {
    if (this.size - start !== text.length) return false;
    for (let i = 0; i < text.length; i++) if (this.#bytes[start + i] !== text.charCodeAt(i)) return false;
    return true;
  }

  ascii(text: string): void {
    const bytes = this.#room(text.length), at = this.size;
    for (let i = 0; i < text.length; i++) bytes[at + i] = text.charCodeAt(i);
    this.size = at + text.length;
  }

  utf8(text: string): void {
    this.size += this.#room(Buffer.byteLength(text)).write(text, this.size);
  }

  /** An integer from 0 to 2^31 - 1, in quotes. */
  quotedInteger(value: number): void {
    let size = 3;
    for (let bound = 10; bound <= value; bound *= 10) size++;
    const bytes = this.#room(size), start = this.size;
    bytes[start] = bytes[start + size - 1] = QUOTE;
    for (let at = start + size - 2; at > start; at--, value = value / 10 | 0) bytes[at] = ZERO + value % 10;
    this.size += size;
  }

  base64(source: Buffer, start: number, end: number): void {
    const bytes = this.#room(4 * Math.ceil((end - start) / 3));
    let at = this.size;
    if (end - start >= NATIVE_SIZE_MIN) at += bytes.write(source.toString("base64", start, end), at, "latin1");
    else {
      for (let i = start; i < end; i += 3) {
        const bits = source[i] << 16 | (i + 1 < end ? source[i + 1] << 8 : 0) | (i + 2 < end ? source[i + 2] : 0);
        bytes[at++] = BASE64[bits >> 18];
        bytes[at++] = BASE64[bits >> 12 & 63];
        bytes[at++] = i + 1 < end ? BASE64[bits >> 6 & 63] : PADDING;
        bytes[at++] = i + 2 < end ? BASE64[bits & 63] : PADDING;
      }
    }
    this.size = at;
  }

  #room(size: number): Buffer {
    if (this.size + size <= this.#bytes.length) return this.#bytes;
    const larger = Buffer.alloc(2 * this.size + size + UNARY_PIECE_SIZE);
    this.#bytes.copy(larger, 0, 0, this.size);
    return this.#bytes = larger;
  }
}
