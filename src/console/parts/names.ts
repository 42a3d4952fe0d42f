/** Names as the screens show them, so that names that differ look different. */

import { utf8 } from "../../base/bytes.ts";
import { escaped, keyText } from "../../base/text/key_text.ts";

/**
 * Matches a space that a page would hide or collapse, because it is beside another one or at an end of a segment. It
 * also matches other blank characters. A segment gives the same result alone as within its key.
 */
const UNSEEN = /(?<=^|[/ ]) | (?=$|[/ ])|(?! )[\p{Zs}\u00ad\u200b\u2060]/gu;

/** Escapes blanks that would not be seen, as in `theme\x20`. */
export function withVisibleBlanks(text: string): string {
  return text.replace(UNSEEN, (blank) => escaped(utf8(blank)));
}

/** The text of a key in screens and URLs. `keyBytes` reverses it. */
export function shownKey(key: Uint8Array): string {
  return withVisibleBlanks(keyText(key));
}
