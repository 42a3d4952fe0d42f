/**
 * Strings that hold any bytes without loss, as in Python (PEP 383): a byte that is not part of valid UTF-8 becomes the
 * lone surrogate U+DC00 + byte, which no valid UTF-8 decodes to.
 */

import { concatBytes, utf8, utf8Text } from "../bytes.ts";

const ESCAPE_BASE = 0xdc00;
/** Matches an escaped byte. The flag `u` keeps it from matching the second half of a surrogate pair. */
const ESCAPE = /([\udc80-\udcff])/u;

/** Decodes UTF-8 without loss: each invalid byte becomes a lone surrogate, which `rawBytes` converts back. */
export function rawText(bytes: Uint8Array): string {
  const plain = utf8Text(bytes);
  if (!plain.includes("\ufffd")) return plain;
  let text = "";
  let start = 0;
  for (let at = 0; at < bytes.length;) {
    const size = characterSize(bytes, at);
    if (size === 0) {
      text += utf8Text(bytes.subarray(start, at)) + String.fromCharCode(ESCAPE_BASE + bytes[at]);
      start = at + 1;
    }
    at += size || 1;
  }
  return text + utf8Text(bytes.subarray(start));
}

/** Returns the size of the UTF-8 character at `at`, or 0 if it is invalid (RFC 3629, section 4). */
function characterSize(bytes: Uint8Array, at: number): number {
  const first = bytes[at];
  if (first < 0x80) return 1;
  if (first < 0xc2 || first > 0xf4) return 0;
  const size = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
  const secondMin = first === 0xe0 ? 0xa0 : first === 0xf0 ? 0x90 : 0x80;
  const secondMax = first === 0xed ? 0x9f : first === 0xf4 ? 0x8f : 0xbf;
  if (!(bytes[at + 1] >= secondMin && bytes[at + 1] <= secondMax)) return 0;
  for (let i = 2; i < size; i++) if ((bytes[at + i] & 0xc0) !== 0x80) return 0;
  return size;
}

/** Encodes text as UTF-8, except that each lone surrogate from `rawText` becomes its original byte. */
export function rawBytes(text: string): Uint8Array {
  if (!hasRawBytes(text)) return utf8(text);
  return concatBytes(
    text.split(ESCAPE).map((part, i) => i % 2 === 0 ? utf8(part) : Uint8Array.of(part.charCodeAt(0) - ESCAPE_BASE)),
  );
}

/** Whether the text stands for bytes that are not UTF-8. */
export function hasRawBytes(text: string): boolean {
  return ESCAPE.test(text);
}
