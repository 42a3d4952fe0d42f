/**
 * gzip (RFC 1952) in pieces. A zlib stream would keep 256 KiB for each paused client, so every block is compressed by itself and
 * flushed to a byte boundary. Such blocks form one ordinary deflate stream:
 *
 *     header | block ... | empty final block | CRC-32 | size
 */

import { Buffer } from "node:buffer";
import { constants, crc32, deflateRawSync } from "node:zlib";
import { concatBytes, EMPTY_BYTES } from "../../base/bytes.ts";
import type { Piece } from "./format.ts";
import { sharedEncoding } from "./shared_encoding.ts";

/** Compression runs on the thread that serves requests, so speed counts more than the last percent. */
export const GZIP_LEVEL = 2;

const HEADER = Uint8Array.of(0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff);
const FINAL_BLOCK = Uint8Array.of(3, 0);

/** The result does not depend on where `pieces` are cut, so a second pass over a message has the size of the first. */
export function* gzipPieces(pieces: Iterable<Piece>, blockSize: number): Generator<Piece> {
  const block = new Uint8Array(blockSize);
  let filled = 0, size = 0, checksum = 0;
  function takeBlock(): Uint8Array {
    const bytes = block.subarray(0, filled), head = size === 0 ? HEADER : EMPTY_BYTES;
    if (filled === 0) return head;
    checksum = crc32(bytes, checksum);
    size += filled;
    filled = 0;
    return concatBytes([head, deflateBlock(bytes)]);
  }
  for (const piece of pieces) {
    if (!(piece instanceof Uint8Array)) {
      yield piece;
      continue;
    }
    for (let at = 0; at < piece.length;) {
      const part = piece.subarray(at, at + blockSize - filled);
      block.set(part, filled);
      at += part.length;
      filled += part.length;
      if (filled === blockSize) yield takeBlock();
    }
  }
  const last = takeBlock();
  yield concatBytes([last, FINAL_BLOCK, trailerOf(checksum, size)]);
}

/** `own`, which is short, and then `shared`, which is compressed once for all clients that get the same bytes. */
export function gzipShared(own: Uint8Array, shared: Uint8Array): Uint8Array {
  const trailer = trailerOf(crc32(shared, crc32(own)), own.length + shared.length);
  return concatBytes([HEADER, storedHead(own.length), own, sharedEncoding(DEFLATE, shared), FINAL_BLOCK, trailer]);
}

/** zlib returns a view of a larger buffer, which the cache would not count. */
const DEFLATE = { encode: (bytes: Uint8Array): Uint8Array => new Uint8Array(deflateBlock(bytes)) };

function deflateBlock(bytes: Uint8Array): Uint8Array {
  return deflateRawSync(bytes, { level: GZIP_LEVEL, finishFlush: constants.Z_SYNC_FLUSH });
}

/** Begins a block that is not compressed (RFC 1951, section 3.2.4). */
function storedHead(size: number): Uint8Array {
  const head = Buffer.alloc(5);
  head.writeUInt16LE(size, 1);
  head.writeUInt16LE(size ^ 0xffff, 3);
  return head;
}

function trailerOf(checksum: number, size: number): Uint8Array {
  const trailer = Buffer.alloc(8);
  trailer.writeUInt32LE(checksum);
  trailer.writeUInt32LE(size >>> 0, 4);
  return trailer;
}
