/** Cryptographic digests (member and cluster ids are SHA-1 prefixes in etcd). */
export interface Crypto {
  sha1(data: Uint8Array): Uint8Array;
  sha256(data: Uint8Array): Uint8Array;
  /** Starts an incremental SHA-256. A megabyte takes about 1 ms, so callers should limit the data per turn. */
  sha256Stream(): DigestStream;
}

/** A digest that is computed incrementally. */
export interface DigestStream {
  /** Adds `data` to the digest. The caller may reuse the buffer once this returns. */
  update(data: Uint8Array): void;
  /** The digest of all that was given. Called once, at the end. */
  digest(): Uint8Array;
}
