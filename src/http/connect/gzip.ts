/** gzip for Connect and gRPC-Web. (@connectrpc/connect-node has it too, but does not install cleanly on Node.js 20.) */

import { promisify } from "node:util";
import { gunzip, gzip } from "node:zlib";
import { Code, ConnectError } from "@connectrpc/connect";
import type { Compression } from "@connectrpc/connect/protocol";

export const GZIP: Compression = {
  name: "gzip",
  compress: (bytes) => promisify(gzip)(bytes),
  async decompress(bytes, sizeMax) {
    if (bytes.length === 0) return new Uint8Array(0);
    try {
      return await promisify(gunzip)(bytes, { maxOutputLength: sizeMax });
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === "ERR_BUFFER_TOO_LARGE") {
        const text = `message is larger than configured readMaxBytes ${sizeMax} after decompression`;
        throw new ConnectError(text, Code.ResourceExhausted);
      }
      throw new ConnectError("decompression failed", code === "Z_DATA_ERROR" ? Code.InvalidArgument : Code.Internal);
    }
  },
};
