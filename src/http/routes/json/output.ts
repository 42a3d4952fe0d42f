import { base64, utf8 } from "../../../base/bytes.ts";
import { UNARY_PIECE_SIZE } from "../../call/mod.ts";

const BASE64 = utf8("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/");
const QUOTE = 0x22;
const ZERO = 0x30;
const PADDING = 0x3d;
/** From this many bytes on, the runtime's base64 encoder is faster than a loop, although it allocates a string. */
const NATIVE_SIZE_MIN = 512;
const encoder = new TextEncoder();

/** Collects JSON text as bytes. Joining strings would produce garbage of several times the text's size. */
export class JsonOutput {
  /** The number of bytes written. Restoring an earlier value undoes the later writes. */
  size = 0;
  readonly #usual = new Uint8Array(2 * UNARY_PIECE_SIZE);
  #bytes = this.#usual;

  /** Returns a copy of the output, and empties the output. */
  take(): Uint8Array {
    const taken = this.#bytes.slice(0, this.size);
    this.#bytes = this.#usual;
    this.size = 0;
    return taken;
  }

  /** Whether the output from `start` to its end equals the ASCII `text`. */
  isSince(start: number, text: string): boolean {
    if (this.size - start !== text.length) return false;
    for (let i = 0; i < text.length; i++) if (this.#bytes[start + i] !== text.charCodeAt(i)) return false;
    return true;
  }

  ascii(text: string): void {
    const bytes = this.#room(text.length);
    const at = this.size;
    for (let i = 0; i < text.length; i++) bytes[at + i] = text.charCodeAt(i);
    this.size = at + text.length;
  }

  utf8(text: string, sizeMax: number = 3 * text.length): void {
    this.size += encoder.encodeInto(text, this.#room(sizeMax).subarray(this.size)).written;
  }

  /** Writes an unsigned varint as a quoted decimal number. Every response has two 64-bit IDs, and bigints are slow. */
  quotedVarint(source: Uint8Array, start: number, end: number): void {
    // Each of these holds seven decimal digits, so that multiplying it by 128 cannot exceed 31 bits.
    let high = 0;
    let middle = 0;
    let low = 0;
    for (let i = end - 1; i >= start; i--) {
      low = low << 7 | source[i] & 0x7f;
      middle = (middle << 7) + (low / 10_000_000 | 0);
      high = (high << 7) + (middle / 10_000_000 | 0);
      low %= 10_000_000;
      middle %= 10_000_000;
    }
    this.#room(1)[this.size++] = QUOTE;
    if (high > 0) this.#digits(high, 1);
    if (high + middle > 0) this.#digits(middle, high > 0 ? 7 : 1);
    this.#digits(low, high + middle > 0 ? 7 : 1);
    this.#room(1)[this.size++] = QUOTE;
  }

  base64(source: Uint8Array, start: number, end: number): void {
    const size = 4 * Math.ceil((end - start) / 3);
    if (end - start >= NATIVE_SIZE_MIN) return this.utf8(base64(source.subarray(start, end)), size);
    const bytes = this.#room(size);
    let at = this.size;
    let i = start;
    for (; i < end; i += 3) {
      const bits = source[i] << 16 | (i + 1 < end ? source[i + 1] << 8 : 0) | (i + 2 < end ? source[i + 2] : 0);
      bytes[at++] = BASE64[bits >> 18];
      bytes[at++] = BASE64[bits >> 12 & 63];
      bytes[at++] = BASE64[bits >> 6 & 63];
      bytes[at++] = BASE64[bits & 63];
    }
    this.size = at;
    for (; i > end; i--) bytes[--at] = PADDING;
  }

  /** Writes `value` in decimal, with leading zeros if it has fewer than `countMin` digits. */
  #digits(value: number, countMin: number): void {
    let count = 1;
    for (let limit = 10; limit <= value || count < countMin; limit *= 10) count++;
    const bytes = this.#room(count);
    const start = this.size;
    for (let at = this.size += count; at > start; value = value / 10 | 0) bytes[--at] = ZERO + value % 10;
  }

  #room(size: number): Uint8Array {
    if (this.size + size <= this.#bytes.length) return this.#bytes;
    const larger = new Uint8Array(2 * this.size + size + UNARY_PIECE_SIZE);
    larger.set(this.#bytes.subarray(0, this.size));
    return this.#bytes = larger;
  }
}
