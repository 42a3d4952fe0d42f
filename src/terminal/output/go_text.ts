/** Texts as Go's `fmt` writes them. */

import { GO_ESCAPES } from "../../base/text/go_syntax.ts";
import { rawBytes } from "../../base/text/raw_text.ts";

const strictDecoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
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

/** Returns the UTF-8 character at `offset`, or undefined if no valid character begins there. */
export function characterAt(bytes: Uint8Array, offset: number): string | undefined {
  const first = bytes[offset];
  if (first < 0x80) return String.fromCharCode(first);
  const size = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
  try {
    return strictDecoder.decode(bytes.subarray(offset, offset + size));
  } catch {
    return undefined;
  }
}

function escaped(code: number): string {
  if (code < 0x20 || code === 0x7f) return `\\x${code.toString(16).padStart(2, "0")}`;
  return code < 0x10000 ? `\\u${code.toString(16).padStart(4, "0")}` : `\\U${code.toString(16).padStart(8, "0")}`;
}

/** Formats a lease ID like Go's %016x. */
export function leaseIdText(id: bigint): string {
  return BigInt.asUintN(64, id).toString(16).padStart(16, "0");
}
