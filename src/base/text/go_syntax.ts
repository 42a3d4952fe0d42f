/** Go's spelling of strings and names, for output that must match etcd's. */

import { characterAt } from "./strict_utf8.ts";

/** The characters for which Go's %q has a short escape sequence. */
const GO_ESCAPES: ReadonlyMap<string, string> = new Map([
  ["\x07", "\\a"],
  ["\b", "\\b"],
  ["\f", "\\f"],
  ["\n", "\\n"],
  ["\r", "\\r"],
  ["\t", "\\t"],
  ["\v", "\\v"],
  ['"', '\\"'],
  ["\\", "\\\\"],
]);

const PRINTABLE = /^[\p{L}\p{M}\p{N}\p{P}\p{S} ]$/u;

/** Quotes bytes like Go's %q. They need not be valid UTF-8. */
export function goQuoted(bytes: Uint8Array): string {
  let text = "";
  for (let offset = 0; offset < bytes.length;) {
    const char = characterAt(bytes, offset);
    if (char === undefined) {
      text += `\\x${bytes[offset++].toString(16).padStart(2, "0")}`;
      continue;
    }
    const code = char.codePointAt(0)!;
    offset += code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
    text += goEscaped(char);
  }
  return `"${text}"`;
}

/** Returns one character as it appears between the quotes of Go's %q. */
export function goEscaped(char: string): string {
  const short = GO_ESCAPES.get(char);
  const code = char.codePointAt(0)!;
  if (short !== undefined || PRINTABLE.test(char)) return short ?? char;
  if (code < 0x20 || code === 0x7f) return `\\x${code.toString(16).padStart(2, "0")}`;
  return code < 0x10000 ? `\\u${code.toString(16).padStart(4, "0")}` : `\\U${code.toString(16).padStart(8, "0")}`;
}

/** Encodes a JSON string with Go's escapes for HTML. */
export function jsonString(text: string): string {
  return htmlEscaped(JSON.stringify(text));
}

/** Escapes the characters that Go's encoder escapes for embedding in HTML. etcd's gateway does so only in streams. */
export function htmlEscaped(json: string): string {
  return json.replace(
    /[<>&\u2028\u2029]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

/** Returns Go's name for a constant, such as "DeadlineExceeded" for DEADLINE_EXCEEDED. */
export function goName(name: string): string {
  return name.toLowerCase().replace(/(?:^|_)(.)/g, (_, letter: string) => letter.toUpperCase());
}
