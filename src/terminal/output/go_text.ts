/** Texts as Go's `fmt` writes them. */

import { GO_ESCAPES } from "../../base/text/go_syntax.ts";
import { characterAt } from "../../base/text/strict_utf8.ts";
import { rawBytes } from "../../base/text/raw_text.ts";

const PRINTABLE = /^[\p{L}\p{M}\p{N}\p{P}\p{S} ]$/u;

/** Quotes bytes like Go's %q. They need not be valid UTF-8. */
export function quoted(bytes: Uint8Array): string {
  let text = "";
  for (let offset = 0; offset < bytes.length;) {
    const char = characterAt(bytes, offset);
    if (char === undefined) {
      text += `\\x${bytes[offset++].toString(16).padStart(2, "0")}`;
      continue;
    }
    const code = char.codePointAt(0)!;
    offset += code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
    text += GO_ESCAPES.get(char) ?? (PRINTABLE.test(char) ? char : escaped(code));
  }
  return `"${text}"`;
}

export function quotedText(text: string): string {
  return quoted(rawBytes(text));
}

function escaped(code: number): string {
  if (code < 0x20 || code === 0x7f) return `\\x${code.toString(16).padStart(2, "0")}`;
  return code < 0x10000 ? `\\u${code.toString(16).padStart(4, "0")}` : `\\U${code.toString(16).padStart(8, "0")}`;
}

/** Formats a lease ID like Go's %016x. */
export function leaseIdText(id: bigint): string {
  return BigInt.asUintN(64, id).toString(16).padStart(16, "0");
}
