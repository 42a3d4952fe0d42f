/**
 * Escapes text for a terminal: keys and values may hold sequences that move the cursor, change its title or type
 * commands.
 */

import { characterAt, strictText } from "../../base/text/strict_utf8.ts";

/** Matches bidirectional controls, and all control characters except tabs and line feeds. */
const ACTIVE = /(?![\t\n])\p{Cc}|\p{Bidi_Control}/gu;

/** Replaces control characters and invalid UTF-8 with escape codes. */
export function harmless(bytes: Uint8Array): string {
  let text = strictText(bytes);
  if (text === undefined) {
    text = "";
    for (let offset = 0; offset < bytes.length;) {
      const char = characterAt(bytes, offset);
      text += char ?? codeOf(bytes[offset]);
      offset += char === undefined ? 1 : new TextEncoder().encode(char).length;
    }
  }
  return text.replace(ACTIVE, (char) => codeOf(char.charCodeAt(0)));
}

function codeOf(code: number): string {
  return code < 0x100 ? `\\x${code.toString(16).padStart(2, "0")}` : `\\u${code.toString(16).padStart(4, "0")}`;
}

/** Returns JSON in which the same characters are escaped. A parser reads the same values from it. */
export function harmlessJson(value: unknown): string {
  return JSON.stringify(value).replace(ACTIVE, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`);
}
