/**
 * Compressed snapshots between members of this program (frozen: on the wire).
 *
 * The sender probes the receiver with the field `X-Keelson-Snapshot-Encoding: zstd`. A receiver that can decompress
 * repeats the field; etcd ignores it. The compressed snapshot is posted to a path of its own, so a member that was
 * replaced by one of those in between responds 404 instead of storing what it cannot read.
 *
 *   body    | the message, as in any snapshot | frame | frame | ...
 *   frame   | size of the block: 4, big-endian | size of the data: 4, big-endian | data: a zstd frame with a checksum |
 */

import type { BackgroundCompression } from "../../../io/compression.ts";
import type { SnapshotView } from "../transport.ts";

export const SNAPSHOT_PATH = "/raft/snapshot";
export const COMPRESSED_SNAPSHOT_PATH = "/raft/snapshot/zstd";
export const SNAPSHOT_ENCODING_FIELD = "x-keelson-snapshot-encoding";
export const SNAPSHOT_ENCODING = "zstd";

/** Bytes of the database in one frame, at most. No frame can make its receiver allocate more. */
export const SNAPSHOT_FRAME_BLOCK_SIZE = 1024 * 1024;
/** The maximum size of a compressed block. zstd enlarges incompressible data by less than 1/256. */
const FRAME_DATA_SIZE_MAX = SNAPSHOT_FRAME_BLOCK_SIZE + SNAPSHOT_FRAME_BLOCK_SIZE / 128;
const FRAME_HEAD_SIZE = 8;
/**
 * The maximum number of blocks of one transfer that are on the thread pool at once. The WAL's writes need threads of
 * that pool, too.
 */
const BLOCKS_IN_FLIGHT_MAX = 2;

/** Compresses a database, and yields the bytes of its frames. Rejects if reading `view` fails. */
export function compressedFrames(view: SnapshotView, zstd: BackgroundCompression): AsyncGenerator<Uint8Array, void> {
  return framesOf(
    overlapped(blocksOf(view), async (block) => ({ size: block.length, data: await zstd.compress(block) })),
  );
}

/**
 * Decompresses a sequence of frames, and yields the blocks of the database. Rejects if a frame is damaged, too large or
 * incomplete.
 */
export function decompressedBlocks(
  pieces: AsyncIterable<Uint8Array>,
  zstd: BackgroundCompression,
): AsyncGenerator<Uint8Array, void> {
  return overlapped(framesIn(pieces), async ({ size, data }) => {
    const block = await zstd.decompress(data, size).catch((error: Error) => {
      throw new Error(`a compressed block is damaged: ${error.message}`);
    });
    if (block.length !== size) throw new Error(`a compressed block has ${block.length} bytes instead of ${size}`);
    return block;
  });
}

interface Frame {
  /** Bytes of the block before compression. */
  readonly size: number;
  readonly data: Uint8Array;
}

/** Yields the database in blocks. A block's buffer is reused once BLOCKS_IN_FLIGHT_MAX further ones are requested. */
async function* blocksOf(view: SnapshotView): AsyncGenerator<Uint8Array, void> {
  const buffers: Uint8Array[] = [];
  for (let position = 0, count = 0; position < view.size; count++) {
    const size = Math.min(SNAPSHOT_FRAME_BLOCK_SIZE, view.size - position);
    const block = (buffers[count % BLOCKS_IN_FLIGHT_MAX] ??= new Uint8Array(size)).subarray(0, size);
    if (await view.read(block, position) < size) throw new Error(`the database ends before its ${view.size} bytes`);
    position += size;
    yield block;
  }
}

async function* framesOf(frames: AsyncIterable<Frame>): AsyncGenerator<Uint8Array, void> {
  for await (const { size, data } of frames) {
    const head = new DataView(new ArrayBuffer(FRAME_HEAD_SIZE));
    head.setUint32(0, size);
    head.setUint32(4, data.length);
    yield new Uint8Array(head.buffer);
    yield data;
  }
}

async function* framesIn(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Frame, void> {
  const head = new Uint8Array(FRAME_HEAD_SIZE);
  let target = head;
  let filled = 0;
  let size = 0;
  for await (const piece of pieces) {
    for (let at = 0; at < piece.length;) {
      const part = piece.subarray(at, at + target.length - filled);
      target.set(part, filled);
      at += part.length;
      filled += part.length;
      if (filled < target.length) break;
      filled = 0;
      if (target !== head) {
        yield { size, data: target };
        target = head;
        continue;
      }
      const view = new DataView(head.buffer);
      const dataSize = view.getUint32(4);
      size = view.getUint32(0);
      if (size === 0 || size > SNAPSHOT_FRAME_BLOCK_SIZE || dataSize === 0 || dataSize > FRAME_DATA_SIZE_MAX) {
        throw new Error(`a compressed block declares invalid sizes (${dataSize} bytes that expand to ${size})`);
      }
      target = new Uint8Array(dataSize);
    }
  }
  if (filled > 0 || target !== head) throw new Error("the snapshot ends inside a compressed block");
}

/** Runs `convert` on up to BLOCKS_IN_FLIGHT_MAX items concurrently, and yields the results in the items' order. */
async function* overlapped<From, To>(
  items: AsyncIterable<From>,
  convert: (item: From) => Promise<To>,
): AsyncGenerator<To, void> {
  const running: Promise<To>[] = [];
  for await (const item of items) {
    const converted = convert(item);
    // Avoid an unhandled rejection. The error is thrown when this item is awaited, unless the transfer has ended.
    converted.catch(() => {});
    if (running.push(converted) === BLOCKS_IN_FLIGHT_MAX) yield await running.shift()!;
  }
  for (const converted of running) yield await converted;
}
