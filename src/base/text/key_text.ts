/**
 * Converts between keys, which are bytes, and text for users and URLs. Invalid UTF-8 and unprintable or misleading
 * characters are escaped as in `\xff`, and a backslash is doubled, so the conversion is reversible.
 */

import { characterAt, strictText } from "./strict_utf8.ts";
import { concatBytes, latin1, utf8 } from "../bytes.ts";

/** Matches control characters, and characters that change the direction of the surrounding text. */
const UNREADABLE = /[\p{Cc}\u200e\u200f\u2028-\u202e\u2066-\u2069\ufeff]/gu;

/**
 * Matches a space that a page or a table would hide or collapse, because it is beside another one or at an end of a
 * segment. It also matches other blank characters. A segment gives the same result alone as within its key.
 */
const UNSEEN = /(?<=^|[/ ]) | (?=$|[/ ])|(?! )[\p{Zs}\u00ad\u200b\u2060]/gu;

/** Escapes every byte, as in `\x61`. */
export function escaped(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => `\\x${byte.toString(16).padStart(2, "0")}`).join("");
}

export function keyText(key: Uint8Array): string {
  const whole = strictText(key);
  if (whole !== undefined) return readable(whole);
  const parts: string[] = [];
  for (let offset = 0; offset < key.length;) {
    const character = characterAt(key, offset);
    parts.push(character === undefined ? escaped(key.subarray(offset, offset + 1)) : readable(character));
    offset += character === undefined || key[offset] < 0x80 ? 1 : utf8(character).length;
  }
  return parts.join("");
}

function readable(text: string): string {
  return text.replaceAll("\\", "\\\\").replace(UNREADABLE, (char) => escaped(utf8(char)));
}

/** Escapes blanks that would not be seen, as in `theme\x20`. */
export function withVisibleBlanks(text: string): string {
  return text.replace(UNSEEN, (blank) => escaped(utf8(blank)));
}

export function keyBytes(text: string): Uint8Array {
  return concatBytes(
    text.split(/(\\x[0-9a-f]{2}|\\\\)/i).map((part, index) => {
      if (index % 2 === 0) return utf8(part);
      return part === "\\\\" ? utf8("\\") : new Uint8Array([parseInt(part.slice(2), 16)]);
    }),
  );
}

/** Quotes a text, if necessary, so that a POSIX shell reads it as one word. */
export function shellWord(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
}

/** Percent-encodes bytes for the path or query of a URL. */
export function urlText(bytes: Uint8Array): string {
  return latin1(bytes).replace(/[^\w.~/-]/g, (byte) => `%${byte.charCodeAt(0).toString(16).padStart(2, "0")}`);
}

/**
 * Whether a key can be the path of a URL. It cannot if it has an empty, "." or ".." segment, which browsers and proxies
 * rewrite.
 */
export function fitsPath(key: string): boolean {
  return !/(?:^|\/)\.{0,2}(?:\/|$)/.test(key);
}
