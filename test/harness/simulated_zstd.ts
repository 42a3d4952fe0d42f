import { constants, zstdCompressSync, zstdDecompressSync } from "node:zlib";
import type { Clock } from "../../src/io/clock.ts";
import type { BackgroundCompression } from "../../src/io/compression.ts";

/** Real zstd whose results come on a simulated clock. It reads its input late, as another thread may. */
export function simulatedZstd(clock: Clock): BackgroundCompression {
  let count = 0;
  const later = async (work: () => Uint8Array): Promise<Uint8Array> => {
    // Every second result overtakes the previous one.
    await new Promise<void>((resolve) => clock.after(count++ % 2 === 0 ? 3 : 1, resolve));
    return work();
  };
  const params = { [constants.ZSTD_c_compressionLevel]: 1, [constants.ZSTD_c_checksumFlag]: 1 };
  return {
    compress: (data) => later(() => zstdCompressSync(data, { params })),
    decompress: (data, sizeMax) => later(() => zstdDecompressSync(data, { maxOutputLength: sizeMax })),
  };
}
