/** Texts as Go's `fmt` writes them. */

import { goQuoted } from "../../base/text/go_syntax.ts";
import { rawBytes } from "../../base/text/raw_text.ts";

export function quotedText(text: string): string {
  return goQuoted(rawBytes(text));
}

/** Formats a lease ID like Go's %016x. */
export function leaseIdText(id: bigint): string {
  return BigInt.asUintN(64, id).toString(16).padStart(16, "0");
}
