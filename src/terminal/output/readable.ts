/** Values as people read them on a terminal: JSON indented, Kubernetes objects as YAML, what is no text as a dump. */

import { hexRows } from "../../base/text/hex_dump.ts";
import { indentedJson } from "../../base/text/json_text.ts";
import { formatSize } from "../../base/text/size.ts";
import { kubernetesText } from "../../client/kubernetes/mod.ts";

/** Bytes of a value that is no text of which a terminal shows a dump. */
const VALUE_SHOWN_SIZE_MAX = 512;

const strictDecoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Texts that are no JSON come back as they are. */
export function readableValue(value: Uint8Array): string | Uint8Array {
  const object = kubernetesText(value);
  if (object !== undefined) return object;
  let text: string;
  try {
    text = strictDecoder.decode(value);
  } catch {
    return dump(value);
  }
  if (text.includes("\0")) return dump(value);
  return /^\s*[[{]/.test(text) ? indentedJson(text) ?? value : value;
}

/** The first VALUE_SHOWN_SIZE_MAX bytes. */
function dump(bytes: Uint8Array): string {
  const rows = hexRows(bytes.subarray(0, VALUE_SHOWN_SIZE_MAX));
  const rest = bytes.length - VALUE_SHOWN_SIZE_MAX;
  if (rest > 0) rows.push(`and ${formatSize(rest)} more (--print-value-only > file writes all of them)`);
  return rows.join("\n");
}
