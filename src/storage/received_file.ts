/**
 * Writes a database that arrives in pieces. Its first page declares its size. So that a stream cannot fill the disk, it
 * is refused if that page is invalid, if it exceeds the declared size, or if that size does not fit on the disk.
 *
 * The file is sealed with checksums that are computed as its bytes arrive. Without them the member's first checkpoint
 * would have to read all of it again.
 */

import type { Disk, File } from "../io/disk.ts";
import { BoltDatabase, PAGE_SIZE_MIN, Seal } from "./bolt/mod.ts";
import { receivedReserveMax, requireRestSpace, requireSpace, WriteBack } from "./free_space.ts";

/** Bytes gathered for one write. */
const BLOCK_SIZE = 1024 * 1024;

export type OnProgress = (size: number, totalSize: number) => void;

/**
 * `replacedSize` is the size of the database that this one will replace. Resolves with the bytes received; the caller
 * syncs the file. Rejects with BoltError, DiskError, or the pieces' error.
 */
export async function writeReceived(
  disk: Disk,
  file: File,
  pieces: AsyncIterable<Uint8Array>,
  replacedSize = 0,
  onProgress?: OnProgress,
): Promise<number> {
  const writeBack = new WriteBack(file);
  let seal: Seal | undefined;
  let size = 0;
  let totalSize = 0;
  for await (const block of blocksOf(pieces)) {
    if (size === 0) {
      totalSize = announcedSize(block);
      seal = Seal.begin(block);
      await requireSpace(disk, file.path, totalSize, receivedReserveMax(totalSize, replacedSize));
    }
    // Only full blocks are checked against the declared size. A short block ends the stream, so it cannot fill the
    // disk.
    if (block.length === BLOCK_SIZE && size + block.length > totalSize) {
      throw new Error(`the database is larger than the ${totalSize} bytes that it declares`);
    }
    const written = file.write(block, size);
    seal?.add(block);
    await written;
    size += block.length;
    onProgress?.(size, totalSize);
    if (!writeBack.isDue(size)) continue;
    await writeBack.sync(size);
    await requireRestSpace(disk, file, totalSize - size, receivedReserveMax(totalSize, replacedSize));
  }
  const database = await BoltDatabase.open(file);
  if (seal !== undefined && Seal.isPossible(database) && database.size === size) {
    for (const { bytes, position } of seal.finish(database)) await file.write(bytes, position);
  }
  return size;
}

/**
 * Regroups a byte stream into blocks of BLOCK_SIZE bytes; the last may be shorter. A block is valid until the next one
 * is requested.
 */
async function* blocksOf(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
  const block = new Uint8Array(BLOCK_SIZE);
  let used = 0;
  for await (const piece of pieces) {
    if (used === 0 && piece.length === BLOCK_SIZE) {
      yield piece;
      continue;
    }
    for (let at = 0; at < piece.length;) {
      const part = piece.subarray(at, at + BLOCK_SIZE - used);
      block.set(part, used);
      used += part.length;
      at += part.length;
      if (used < BLOCK_SIZE) continue;
      yield block;
      used = 0;
    }
  }
  if (used > 0) yield block.subarray(0, used);
}

function announcedSize(head: Uint8Array): number {
  const size = head.length < PAGE_SIZE_MIN ? "it is too short" : BoltDatabase.announcedSize(head);
  if (typeof size === "string") throw new Error(`what was received is no database: ${size}`);
  return size;
}
