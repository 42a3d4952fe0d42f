/** Names as the screens show them, so that names that differ look different. */

import { keyText, withVisibleBlanks } from "../../base/text/key_text.ts";

/** The text of a key in screens and URLs. `keyBytes` reverses it. */
export function shownKey(key: Uint8Array): string {
  return withVisibleBlanks(keyText(key));
}
