import { bytesFromBase64 } from "../../base/bytes.ts";

/** Decodes base64 like Go's base64.StdEncoding, which ignores line breaks. Returns undefined if it is invalid. */
export function decodeHash(base64: string): Uint8Array | undefined {
  const text = base64.replaceAll(/[\r\n]/g, "");
  if (!BASE64.test(text)) return undefined;
  return bytesFromBase64(text);
}

const BASE64 = /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/;
