/** Decodes the files that people write. Windows PowerShell saves them as UTF-16, and some editors add a UTF-8 BOM. */

import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js";
import { attempt } from "../errors/attempt.ts";

/** Decodes the encoding that a byte order mark names, or else UTF-8, and drops the mark. Invalid bytes become U+FFFD. */
export function fileText(bytes: Uint8Array, options?: TextDecoderOptions): string {
  return new TextDecoder(getBOMEncoding(bytes) ?? "utf-8", options).decode(bytes);
}

/** Like `fileText`, but returns undefined for invalid bytes, and for NUL, which indicates UTF-16 without a mark. */
export function strictFileText(bytes: Uint8Array): string | undefined {
  const text = attempt(() => fileText(bytes, { fatal: true }));
  return text?.includes("\0") ? undefined : text;
}
