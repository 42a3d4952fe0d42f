/** Compresses and decompresses whole buffers with zstd (RFC 8878). */
export interface Compression {
  compress(data: Uint8Array): Uint8Array;
  /** Decompresses `data`. Throws if it is corrupt, or if the result would exceed `sizeMax` bytes. */
  decompress(data: Uint8Array, sizeMax: number): Uint8Array;
}

/** Compression that runs on another thread. `data` must not change until the promise settles. */
export interface BackgroundCompression {
  /** Compresses `data`. The result includes a checksum of the uncompressed bytes. */
  compress(data: Uint8Array): Promise<Uint8Array>;
  /**
   * Decompresses `data`. Rejects if it is corrupt, or if the result would exceed `sizeMax` bytes. Truncated data may
   * give a short result.
   */
  decompress(data: Uint8Array, sizeMax: number): Promise<Uint8Array>;
}
