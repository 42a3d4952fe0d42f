/**
 * gRPC-Web's text form, the default of the gRPC project's browser client. A body is a sequence of base64 texts, each with its
 * own padding, so that a sender can flush at any byte.
 */

import { Buffer } from "node:buffer";
import { Code, ConnectError } from "@connectrpc/connect";
import { base64, concatBytes, utf8 } from "../../base/bytes.ts";

export const GRPC_WEB_TEXT_TYPE = "application/grpc-web-text+proto";

export function toText(bytes: Uint8Array): Uint8Array {
  return utf8(base64(bytes));
}

/** Line breaks are skipped, as tools such as `base64` add them. */
export async function* base64Decoded(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let rest = "";
  for await (const chunk of chunks) {
    const text = rest + Buffer.from(chunk).toString("latin1").replace(/[\r\n]/g, "");
    const end = text.length - text.length % 4;
    rest = text.slice(end);
    if (end > 0) yield concatBytes(text.slice(0, end).split(/(?<==)(?!=)/).map(decoded));
  }
  if (rest !== "") throw notBase64();
}

function decoded(text: string): Uint8Array {
  if (text.length % 4 !== 0 || !/^[A-Za-z0-9+/]*={0,2}$/.test(text)) throw notBase64();
  return Buffer.from(text, "base64");
}

function notBase64(): ConnectError {
  return new ConnectError("protocol error: the body of application/grpc-web-text is not base64", Code.InvalidArgument);
}
