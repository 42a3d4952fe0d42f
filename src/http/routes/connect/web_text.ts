/**
 * gRPC-Web's text form, the default of the gRPC project's browser client. A body is a sequence of base64 texts, each
 * with its own padding, so that a sender can flush at any byte.
 */

import { Buffer } from "node:buffer";
import { Code, ConnectError } from "@connectrpc/connect";
import { base64, utf8 } from "../../../base/bytes.ts";

export function toText(bytes: Uint8Array): Uint8Array {
  return utf8(base64(bytes));
}

/**
 * Decodes base64 incrementally, and throws a ConnectError if it is invalid. It skips line breaks, which tools may add.
 */
export class Base64Reader {
  #rest = "";

  /** Decodes the next chunk. An incomplete group of four characters is kept for the next call. */
  read(chunk: Uint8Array): Uint8Array {
    const text = this.#rest + Buffer.from(chunk).toString("latin1").replace(/[\r\n]/g, "");
    const end = text.length - text.length % 4;
    this.#rest = text.slice(end);
    const bytes = Buffer.alloc(end / 4 * 3);
    let size = 0;
    for (let start = 0, stop; start < end; start = stop) {
      // Each of the concatenated base64 texts ends with the four-character group that contains its padding.
      const padding = text.indexOf("=", start);
      stop = padding < 0 ? end : Math.min(end, (padding | 3) + 1);
      const part = text.slice(start, stop);
      if (!/^[A-Za-z0-9+/]*={0,2}$/.test(part)) throw notBase64();
      size += bytes.write(part, size, "base64");
    }
    return new Uint8Array(bytes.buffer, bytes.byteOffset, size);
  }

  end(): void {
    if (this.#rest !== "") throw notBase64();
  }
}

function notBase64(): ConnectError {
  return new ConnectError("protocol error: the body of application/grpc-web-text is not base64", Code.InvalidArgument);
}
