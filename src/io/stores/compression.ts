import { constants, zstdCompressSync, zstdDecompressSync } from "node:zlib";
import type { Compression } from "../compression.ts";

/** Level 1 is twice as fast as zstd's default, and its output is a few percent larger. */
const LEVEL = 1;

export const systemCompression: Compression = {
  compress: (data) => zstdCompressSync(data, { params: { [constants.ZSTD_c_compressionLevel]: LEVEL } }),
  decompress: (data, sizeMax) => zstdDecompressSync(data, { maxOutputLength: Math.max(1, sizeMax) }),
};
