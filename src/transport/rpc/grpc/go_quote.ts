import { bytesFromLatin1 } from "../../../base/bytes.ts";
import { strictText } from "../../../base/text/strict_utf8.ts";
import { goQuoted } from "../../../base/text/go_syntax.ts";

/** An error quotes at most this many bytes of a header value. Clients refuse large trailers, and escaping is slow. */
export const QUOTED_SIZE_MAX = 2048;

/** Text as Go's %q prints it. `value` has one unit per byte, as header values have. */
export function goQuote(value: string): string {
  return goQuoted(bytesFromLatin1(value.slice(0, QUOTED_SIZE_MAX)));
}

/** A header value as text: decoded where its bytes are UTF-8, else as it is. */
export function headerText(value: string): string {
  for (let i = 0; i < value.length; i++) {
    if (value.charCodeAt(i) >= 0x80) return strictText(bytesFromLatin1(value)) ?? value;
  }
  return value;
}
