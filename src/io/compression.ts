/** Compression of whole pieces (zstd, RFC 8878). */
export interface Compression {
  compress(data: Uint8Array): Uint8Array;
  /** Throws where `data` is damaged, or would become larger than `sizeMax`. */
  decompress(data: Uint8Array, sizeMax: number): Uint8Array;
}

/** Compression that runs on another thread. `data` must not change until the promise settles. */
export interface BackgroundCompression {
  /** The result carries a checksum of `data`. */
  compress(data: Uint8Array): Promise<Uint8Array>;
  /** Rejects where `data` is damaged, or would become larger than `sizeMax`. Truncated data may give a short result. */
  decompress(data: Uint8Array, sizeMax: number): Promise<Uint8Array>;
}
