/**
 * gzip (RFC 1952) in pieces. A zlib stream would keep 256 KiB for each paused client, so every block is compressed by
 * itself and flushed to a byte boundary. Such blocks form one ordinary deflate stream:
 *
 *     header | block ... | empty final block | CRC-32 | size
 *
 * A unary protobuf response begins with its size, so its compressed bytes are held in memory. Once those reach 1 MiB,
 * or memory is short, the rest of the stream is not compressed.
 */

import { Buffer } from "node:buffer";
import { constants, crc32, deflateRawSync, gzipSync } from "node:zlib";
import { concatBytes, EMPTY_BYTES } from "../../base/bytes.ts";
import { CANCELED, type LocalMessage } from "../../transport/rpc/call/mod.ts";
import type { HttpRequest, Piece } from "../exchange/mod.ts";
import { chain, messagePieces, sizeOf } from "./pieces.ts";
import type { ConversionRoom } from "./room.ts";
import { sharedEncoding } from "./shared_encoding.ts";

/** Compression runs on the thread that serves requests, so speed counts more than the last percent. */
const GZIP_LEVEL = 2;

const HEADER = Uint8Array.of(0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff);
const FINAL_BLOCK = Uint8Array.of(3, 0);
const STORED_HEAD_SIZE = 5;
const TRAILER_SIZE = 8;

/** The block size of `gzipWithSize`. An uncompressed deflate block must be smaller than 64 KiB. */
const SIZED_BLOCK_SIZE = 48 * 1024;
/** The maximum number of compressed bytes that `gzipWithSize` buffers. */
const HELD_SIZE_MAX = 1024 * 1024;
/** The first bytes of compressed output, up to this size, fit into the memory already reserved for the response. */
const COVERED_SIZE = 96 * 1024;

export function gzipWhole(bytes: Uint8Array): Uint8Array {
  return gzipSync(bytes, { level: GZIP_LEVEL });
}

/**
 * Compresses `pieces` in blocks of `blockSize`. The output does not depend on how the input is split, so compressing a
 * message a second time gives the same size.
 */
export function* gzipPieces(
  pieces: Iterable<Piece>,
  blockSize: number,
  encodeBlock: (bytes: Uint8Array) => Uint8Array = deflateBlock,
): Generator<Piece> {
  const block = new Uint8Array(blockSize);
  let filled = 0;
  let size = 0;
  let checksum = 0;
  function takeBlock(): Uint8Array {
    const bytes = block.subarray(0, filled);
    const head = size === 0 ? HEADER : EMPTY_BYTES;
    if (filled === 0) return head;
    checksum = crc32(bytes, checksum);
    size += filled;
    filled = 0;
    return concatBytes([head, encodeBlock(bytes)]);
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

/**
 * Compresses a message that can be read only once, so that the size is known before the first byte is sent. It
 * compresses in advance while the output fits into HELD_SIZE_MAX and into spare memory. The rest follows while the
 * client reads, in stored (uncompressed) blocks, whose size is predictable. Rejects if the request ends.
 */
export async function gzipWithSize(
  message: LocalMessage,
  room: ConversionRoom,
  request: Pick<HttpRequest, "wait" | "isOver">,
): Promise<{ readonly size: number; readonly pieces: IterableIterator<Piece> }> {
  let size = 0;
  let restSize = sizeOf(message);
  let isFull = false;
  const held: Uint8Array[] = [];
  const rest = gzipPieces(messagePieces(message, SIZED_BLOCK_SIZE), SIZED_BLOCK_SIZE, (block) => {
    restSize -= block.length;
    return isFull ? concatBytes([storedHead(block.length), block]) : deflateBlock(block);
  });
  while (!isFull) {
    await request.wait();
    if (request.isOver) throw CANCELED;
    const next = rest.next();
    if (next.done) return { size, pieces: held.values() };
    if (next.value instanceof Uint8Array) {
      held.push(next.value);
      size += next.value.length;
      const isHeld = size <= COVERED_SIZE || room.tryHoldSpare(next.value.length);
      isFull = restSize > 0 && (size >= HELD_SIZE_MAX || !isHeld);
    } else await next.value;
  }
  size += restSize + STORED_HEAD_SIZE * Math.ceil(restSize / SIZED_BLOCK_SIZE) + FINAL_BLOCK.length + TRAILER_SIZE;
  return { size, pieces: chain(held, rest) };
}

/**
 * Returns `own` followed by `shared` as gzip. `own` is short and stays uncompressed. `shared` is compressed once for
 * all clients that get the same bytes.
 */
export function gzipShared(own: Uint8Array, shared: Uint8Array): Uint8Array {
  const trailer = trailerOf(crc32(shared, crc32(own)), own.length + shared.length);
  return concatBytes([HEADER, storedHead(own.length), own, sharedEncoding(DEFLATE, shared), FINAL_BLOCK, trailer]);
}

/** The result is copied, because zlib returns a view of a larger buffer, which the cache would not count. */
const DEFLATE = { encode: (bytes: Uint8Array): Uint8Array => new Uint8Array(deflateBlock(bytes)) };

function deflateBlock(bytes: Uint8Array): Uint8Array {
  return deflateRawSync(bytes, { level: GZIP_LEVEL, finishFlush: constants.Z_SYNC_FLUSH });
}

/** Begins a block that is not compressed (RFC 1951, section 3.2.4). */
function storedHead(size: number): Uint8Array {
  const head = Buffer.alloc(STORED_HEAD_SIZE);
  head.writeUInt16LE(size, 1);
  head.writeUInt16LE(size ^ 0xffff, 3);
  return head;
}

function trailerOf(checksum: number, size: number): Uint8Array {
  const trailer = Buffer.alloc(TRAILER_SIZE);
  trailer.writeUInt32LE(checksum);
  trailer.writeUInt32LE(size >>> 0, 4);
  return trailer;
}
