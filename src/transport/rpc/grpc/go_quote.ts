import { bytesFromLatin1 } from "../../../base/bytes.ts";
import { strictText } from "../../../base/text/strict_utf8.ts";
import { GO_ESCAPES } from "../../../base/text/go_syntax.ts";

/** An error quotes at most this many bytes of a header value. Clients refuse large trailers, and escaping is slow. */
export const QUOTED_SIZE_MAX = 2048;

/** Text as Go's %q prints it. `value` has one unit per byte, as header values have. */
export function goQuote(value: string): string {
  value = value.slice(0, QUOTED_SIZE_MAX);
  const text = headerText(value);
  let quoted = '"';
  for (const char of text) {
    const escape = GO_ESCAPES.get(char);
    if (escape !== undefined) quoted += escape;
    else if (char < " " || char === "\x7f" || (text === value && char > "\x7f")) {
      quoted += `\\x${char.charCodeAt(0).toString(16).padStart(2, "0")}`;
    } else quoted += char;
  }
  return quoted + '"';
}

/** A header value as text: decoded where its bytes are UTF-8, else as it is. */
export function headerText(value: string): string {
  for (let i = 0; i < value.length; i++) {
    if (value.charCodeAt(i) >= 0x80) return strictText(bytesFromLatin1(value)) ?? value;
  }
  return value;
}
