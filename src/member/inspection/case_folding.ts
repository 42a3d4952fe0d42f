/** Makes the non-ASCII letters of one search text equal in either case, within UTF-8 that may be invalid. */

import { utf8 } from "../../base/bytes.ts";
import { strictText } from "../../base/text/strict_utf8.ts";

/** The lowest first byte of a UTF-8 sequence of two, three and four bytes. */
const LEAD_OF_2 = 0xc2;
const LEAD_OF_3 = 0xe0;
const LEAD_OF_4 = 0xf0;

export class CaseFolding {
  /** Maps a letter's bytes, read as one number, to those of its lower case. Both have the same length. */
  readonly #lowerCases = new Map<number, Uint8Array>();

  /** A `text` that is not valid UTF-8 has no letters. */
  constructor(text: Uint8Array) {
    for (const letter of new Set(strictText(text) ?? "")) {
      const upper = letter.toUpperCase();
      const lower = utf8(upper.toLowerCase());
      // Offsets must stay valid, so a case of another length does not match. Nor does one such as "SS" for "ß".
      if (upper === upper.toLowerCase() || [...upper].length > 1 || lower.length === 1) continue;
      for (const bytes of [utf8(letter), utf8(upper)]) {
        if (bytes.length === lower.length) this.#lowerCases.set(numberAt(bytes, 0, bytes.length), lower);
      }
    }
  }

  get isNeeded(): boolean {
    return this.#lowerCases.size > 0;
  }

  /** Returns a copy of `bytes` in which the text's letters are in lower case. */
  fold(bytes: Uint8Array): Uint8Array {
    const folded = new Uint8Array(bytes);
    for (let at = 0; at < bytes.length; at++) {
      if (bytes[at] < LEAD_OF_2) continue;
      const length = bytes[at] < LEAD_OF_3 ? 2 : bytes[at] < LEAD_OF_4 ? 3 : 4;
      const lower = at + length > bytes.length ? undefined : this.#lowerCases.get(numberAt(bytes, at, length));
      if (lower !== undefined) folded.set(lower, at);
    }
    return folded;
  }
}

function numberAt(bytes: Uint8Array, start: number, length: number): number {
  let number = 0;
  for (let at = start; at < start + length; at++) number = number << 8 | bytes[at];
  return number;
}
