/**
 * A text to be found in bytes, whose letters a to z stand for both cases. It takes time in proportion to what is searched,
 * whatever the text (Knuth, Morris, Pratt): a client must not keep a member busy with "aaaa".
 */
export class Needle {
  readonly #text: Uint8Array;
  /** How much of the text still matches where its first `index` bytes did and the next one does not. */
  readonly #fallbacks: Uint16Array;

  /** `text` has 1 to 65,535 bytes. */
  constructor(text: Uint8Array) {
    this.#text = text.map((byte) => LOWER_CASE[byte]);
    this.#fallbacks = new Uint16Array(text.length + 1);
    for (let index = 1, matched = 0; index < text.length; index++) {
      while (matched > 0 && this.#text[index] !== this.#text[matched]) matched = this.#fallbacks[matched];
      if (this.#text[index] === this.#text[matched]) matched++;
      this.#fallbacks[index + 1] = matched;
    }
  }

  /** Where the text stands first in bytes[start, end); -1: nowhere. */
  find(bytes: Uint8Array, start: number, end: number): number {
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
