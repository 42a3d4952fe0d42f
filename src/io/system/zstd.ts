/** zstd on the runtime's thread pool. */

import { promisify } from "node:util";
import * as zlib from "node:zlib";
import type { BackgroundCompression } from "../compression.ts";

/** Level 1 is twice as fast as zstd's default, and its output is a few percent larger. */
const LEVEL = 1;
/** A frame that asks for a window above 8 MiB is refused before the decoder allocates it. */
const WINDOW_LOG_MAX = 23;
/** Extra bytes for the output buffer, so that each call needs only one round trip to the thread pool. */
const SLACK_SIZE = 4096;

function compress(data: Uint8Array): Promise<Uint8Array> {
  const { ZSTD_c_checksumFlag, ZSTD_c_compressionLevel } = zlib.constants;
  const params = { [ZSTD_c_compressionLevel]: LEVEL, [ZSTD_c_checksumFlag]: 1 };
  const options = { params, chunkSize: data.length + SLACK_SIZE };

  return promisify(zlib.zstdCompress)(data, options);
}

function decompress(data: Uint8Array, sizeMax: number): Promise<Uint8Array> {
  const params = { [zlib.constants.ZSTD_d_windowLogMax]: WINDOW_LOG_MAX };

  const options = { params, chunkSize: sizeMax + SLACK_SIZE, maxOutputLength: Math.max(1, sizeMax) };

  return promisify(zlib.zstdDecompress)(data, options);
}

/**
 * zstd compression on the runtime's thread pool. Undefined where the runtime has no zstd, and on Deno, which runs it on
 * the calling thread.
 */
export const backgroundZstd: BackgroundCompression | undefined =
  typeof zlib.zstdCompress === "function" && !("Deno" in globalThis) ? { compress, decompress } : undefined;
