/**
 * Identifies one state of a file that Keelson wrote by its contents, and recognizes it in the later states of that
 * file.
 *
 * Transaction ids cannot do that: every new file starts with the same one. The checksums can, since they cover every
 * byte of the state, and appending changes none of these bytes. Frozen: fingerprints are stored in the index file.
 */

import { updateCrc32c } from "../../base/crc32c.ts";
import { type Checksums, CHUNK_SIZE } from "./checksums.ts";
import type { BoltDatabase } from "./database.ts";

export interface Fingerprint {
  readonly txid: number;
  /** The high-water mark, in bytes. */
  readonly size: number;
  /** A 64-bit hash of the checksums of all chunks below the high-water mark. */
  readonly digest: bigint;
}

/** Returns undefined if the file has no usable checksums, as when another program wrote it last. */
export function fingerprintOf({ compared, txid, size }: BoltDatabase): Fingerprint | undefined {
  if (compared === undefined) return undefined;
  const last = lastChunkOf(size);
  return { txid, size, digest: digestOf(compared, last, compared.of(last)) };
}

/** Whether `database` is the state with this fingerprint, or results from appending to it. Rejects with DiskError. */
export async function descendsFrom(database: BoltDatabase, { txid, size, digest }: Fingerprint): Promise<boolean> {
  const { compared, file } = database;
  if (compared === undefined || size <= compared.start) return false;
  const last = lastChunkOf(size);
  if (size === database.size) return txid === database.txid && digest === digestOf(compared, last, compared.of(last));
  if (size > database.size || txid >= database.txid) return false;
  // A later transaction may have extended the state's last chunk, so its old checksum has to be recomputed.
  const start = Math.max(last * CHUNK_SIZE, compared.start);
  const bytes = new Uint8Array(size - start);
  if (await file.read(bytes, start) < bytes.length) return false;
  return digest === digestOf(compared, last, updateCrc32c(0, bytes));
}

function lastChunkOf(size: number): number {
  return Math.ceil(size / CHUNK_SIZE) - 1;
}

/**
 * Combines the checksums of the chunks up to `last` into a 64-bit digest, made of two multiplicative hashes. A CRC over
 * CRCs would be linear, so that differences in two chunks could cancel out.
 */
function digestOf(checksums: Checksums, last: number, lastChecksum: number): bigint {
  let low = 0x811c9dc5 | 0;
  let high = 0x27d4eb2f;
  for (let chunk = 0; chunk <= last; chunk++) {
    const checksum = chunk === last ? lastChecksum : checksums.of(chunk);
    low = Math.imul(low ^ checksum, 0x9e3779b1);
    low ^= low >>> 15;
    high = Math.imul(high + checksum | 0, 0x85ebca77);
    high ^= high >>> 13;
  }
  return BigInt(high >>> 0) << 32n | BigInt(low >>> 0);
}
