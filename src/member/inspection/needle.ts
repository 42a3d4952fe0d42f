import { CaseFolding } from "./case_folding.ts";

/**
 * A search pattern that ignores case. A search takes linear time for any pattern (Knuth-Morris-Pratt), so that a
 * client cannot keep a member busy with "aaaa".
 */
export class Needle {
  readonly #text: Uint8Array;
  readonly #folding: CaseFolding;
  /** The KMP failure table: entry i is the length that still matches after a mismatch that follows i matched bytes. */
  readonly #fallbacks: Uint16Array;

  /** Prepares a search for `text`, which must have 1 to 65,535 bytes. */
  constructor(text: Uint8Array) {
    this.#folding = new CaseFolding(text);
    this.#text = this.#folding.fold(text).map((byte) => LOWER_CASE[byte]);
    this.#fallbacks = new Uint16Array(text.length + 1);
    for (let index = 1, matched = 0; index < text.length; index++) {
      while (matched > 0 && this.#text[index] !== this.#text[matched]) matched = this.#fallbacks[matched];
      if (this.#text[index] === this.#text[matched]) matched++;
      this.#fallbacks[index + 1] = matched;
    }
  }

  /** Returns the offset of the first match in bytes[start, end), or -1. */
  find(bytes: Uint8Array, start: number, end: number): number {
    if (!this.#folding.isNeeded) return this.#scan(bytes, start, end);
    const at = this.#scan(this.#folding.fold(bytes.subarray(start, end)), 0, end - start);
    return at < 0 ? -1 : start + at;
  }

  #scan(bytes: Uint8Array, start: number, end: number): number {
    const text = this.#text;
    const fallbacks = this.#fallbacks;
    let matched = 0;
    for (let at = start; at < end; at++) {
      const byte = LOWER_CASE[bytes[at]];
      while (matched > 0 && byte !== text[matched]) matched = fallbacks[matched];
      if (byte === text[matched] && ++matched === text.length) return at + 1 - matched;
    }
    return -1;
  }
}

const LOWER_CASE = Uint8Array.from({ length: 256 }, (_, byte) => byte >= 0x41 && byte <= 0x5a ? byte + 32 : byte);
