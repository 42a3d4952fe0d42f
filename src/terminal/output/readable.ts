/** Formats values for a terminal: JSON is indented, Kubernetes objects become YAML, and binary data a hex dump. */

import { hexRows } from "../../base/text/hex_dump.ts";
import { strictText } from "../../base/text/strict_utf8.ts";
import { indentedJson } from "../../base/text/json_text.ts";
import { formatSize } from "../../base/text/size.ts";
import { kubernetesText } from "../../client/kubernetes/mod.ts";

/** The maximum number of bytes in the hex dump of a binary value. */
const VALUE_SHOWN_SIZE_MAX = 512;

/** Text that is not JSON is returned unchanged. */
export function readableValue(value: Uint8Array): string | Uint8Array {
  const object = kubernetesText(value);
  if (object !== undefined) return object;
  const text = strictText(value);
  if (text === undefined || text.includes("\0")) return dump(value);
  return /^\s*[[{]/.test(text) ? indentedJson(text) ?? value : value;
}

/** Returns a hex dump of the first VALUE_SHOWN_SIZE_MAX bytes. */
function dump(bytes: Uint8Array): string {
  const rows = hexRows(bytes.subarray(0, VALUE_SHOWN_SIZE_MAX));
  const rest = bytes.length - VALUE_SHOWN_SIZE_MAX;
  if (rest > 0) rows.push(`and ${formatSize(rest)} more (--print-value-only > file writes all of them)`);
  return rows.join("\n");
}
