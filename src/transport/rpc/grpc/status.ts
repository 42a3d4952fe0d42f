import { utf8 } from "../../../base/bytes.ts";
import type { HttpField } from "../../../io/net.ts";
import { Code, retryAfterMs } from "../call/mod.ts";
import { HeaderTemplate } from "../http2/mod.ts";

/** The trailers of a successful call. */
export const OK_TRAILERS = new HeaderTemplate([["grpc-status", String(Code.OK)]]);

/** The trailers that carry a status; `details` is a serialized google.rpc.Status. */
export function statusFields(code: Code, message: string, details?: Uint8Array): HttpField[] {
  const fields: HttpField[] = [["grpc-status", String(code)], ["grpc-message", encodeMessage(message)]];
  if (details === undefined) return fields;
  fields.push(["grpc-status-details-bin", encodeBinary(details)]);
  const waitMs = retryAfterMs(details);
  if (waitMs !== undefined) fields.push(["grpc-retry-pushback-ms", String(waitMs)]);
  return fields;
}

/** Percent-encodes what is not printable ASCII, and the percent sign, as UTF-8 bytes in upper-case hexadecimal. */
export function encodeMessage(message: string): string {
  if (/^[ -$&-~]*$/.test(message)) return message;
  let encoded = "";
  for (const byte of utf8(message)) {
    encoded += byte >= 0x20 && byte <= 0x7e && byte !== 0x25
      ? String.fromCharCode(byte)
      : `%${byte.toString(16).toUpperCase().padStart(2, "0")}`;
  }
  return encoded;
}

/** Base64 without padding, as gRPC sends binary metadata. */
function encodeBinary(bytes: Uint8Array): string {
  let text = "";
  for (const byte of bytes) text += String.fromCharCode(byte);
  return btoa(text).replace(/==?$/, "");
}

/** A lookup table by character code, with 1 for each base64 digit. */
const isBase64Digit = new Uint8Array(256);
for (const digit of "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/") {
  isBase64Digit[digit.charCodeAt(0)] = 1;
}

/**
 * Returns the offset of the first invalid byte, as Go's base64 decoder reports it, or -1 if none. Padding is optional.
 */
export function corruptBase64At(text: string): number {
  let end = text.length;
  if (end % 4 === 0 && text.endsWith("=")) end -= text.endsWith("==") ? 2 : 1;
  for (let i = 0; i < end; i++) if (isBase64Digit[text.charCodeAt(i)] !== 1) return i;
  return end % 4 === 1 ? end - 1 : -1;
}
