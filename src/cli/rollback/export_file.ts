/**
 * The export file (frozen). Integers are little-endian.
 *
 *     "keelson export 1\n"
 *     frame   size u32 | CRC-32C u32 | payload
 *       first   etcdserverpb.RangeRequest: `key` is the prefix, `revision` the exported one
 *       then    etcdserverpb.RangeResponse: `kvs` with key, value and lease, ascending through the file
 *       last    empty
 *
 * Each CRC covers the payloads of its frame and of all before it, so a missing or reordered frame is detected too.
 */

import { randomUUID } from "node:crypto";
import { dirname } from "node:path";
import { compareBytes, concatBytes, equalBytes, startsWith, utf8, utf8Text } from "../../base/bytes.ts";
import { updateCrc32c } from "../../base/crc32c.ts";
import { WireError } from "../../base/varint.ts";
import { RangeRequest, RangeResponse, type Schema } from "../../client/messages/mod.ts";
import type { Disk, File } from "../../io/disk.ts";
import type { Stored } from "../../client/rollback/mod.ts";
import { CommandError, ExitCode } from "../../terminal/command_line/mod.ts";

const MAGIC_NAME = "keelson export ";
const MAGIC = utf8(`${MAGIC_NAME}1\n`);
const FRAME_HEAD_SIZE = 8;
/** A frame is closed once it has so many bytes of keys and values. */
const FRAME_SIZE = 1024 * 1024;
/** Far above any request limit: a damaged size must not exhaust the memory. */
const FRAME_SIZE_MAX = 512 * 1024 * 1024;

export interface ExportHead {
  readonly prefix: Uint8Array;
  readonly revision: number;
}

/** Whether nothing is lost but an earlier export: `path` is absent, empty or such a file. Rejects with DiskError. */
export async function mayReplace(disk: Disk, path: string): Promise<boolean> {
  if (((await disk.stat(path))?.size ?? 0) === 0) return true;
  const file = await disk.open(path);
  try {
    const start = new Uint8Array(MAGIC_NAME.length);
    await file.read(start, 0);
    return utf8Text(start) === MAGIC_NAME;
  } finally {
    await file.close();
  }
}

/** Replaces `path` only with a complete file. Rejects with DiskError, and what `pages` throws. */
export async function writeExport(
  disk: Disk,
  path: string,
  { prefix, revision }: ExportHead,
  pages: AsyncIterable<readonly Stored[]>,
): Promise<{ keyCount: number; size: number }> {
  const partPath = `${path}.${randomUUID().slice(0, 8)}.part`;
  const file = await disk.open(partPath, { write: true, create: true, exclusive: true });
  let size = MAGIC.length, crc = 0, keyCount = 0;
  const writeFrame = async (payload: Uint8Array) => {
    const head = new DataView(new ArrayBuffer(FRAME_HEAD_SIZE));
    head.setUint32(0, payload.length, true);
    head.setUint32(4, crc = updateCrc32c(crc, payload), true);
    await file.write(concatBytes([new Uint8Array(head.buffer), payload]), size);
    size += FRAME_HEAD_SIZE + payload.length;
  };
  try {
    try {
      await file.write(MAGIC, 0);
      await writeFrame(RangeRequest.encode({ key: prefix, revision: BigInt(revision) }));
      for await (const page of pages) {
        keyCount += page.length;
        for (const kvs of framesOf(page)) await writeFrame(RangeResponse.encode({ kvs }));
      }
      await writeFrame(new Uint8Array(0));
      await file.syncData();
    } finally {
      await file.close();
    }
    await disk.rename(partPath, path);
  } catch (error) {
    await disk.remove(partPath);
    throw error;
  }
  await disk.syncDirectory(dirname(path));
  return { keyCount, size };
}

function* framesOf(page: readonly Stored[]): Generator<Stored[]> {
  let kvs: Stored[] = [], size = 0;
  for (const { key, value, lease } of page) {
    kvs.push({ key, value, lease });
    size += key.length + value.length;
    if (size < FRAME_SIZE) continue;
    yield kvs;
    [kvs, size] = [[], 0];
  }
  if (kvs.length > 0) yield kvs;
}

/** Rejects with a CommandError or DiskError. */
export async function readExportHead(file: File): Promise<ExportHead> {
  for await (const payload of readFrames(file)) {
    const { key, revision } = decode(file, RangeRequest, payload);
    return { prefix: key, revision: Number(revision) };
  }
  throw damaged(file, "is damaged: it has no header");
}

/** Checks what it yields. The file is known to be complete only when the iteration ends. */
export async function* readExport(file: File): AsyncGenerator<readonly Stored[]> {
  let prefix: Uint8Array | undefined;
  let last: Uint8Array = new Uint8Array(0);
  for await (const payload of readFrames(file)) {
    if (prefix === undefined) {
      prefix = decode(file, RangeRequest, payload).key;
      continue;
    }
    const { kvs } = decode(file, RangeResponse, payload);
    for (const { key } of kvs) {
      if (compareBytes(last, key) >= 0 || !startsWith(key, prefix)) {
        throw damaged(file, "is damaged: a key is out of order, or outside its prefix");
      }
      last = key;
    }
    yield kvs;
  }
}

async function* readFrames(file: File): AsyncGenerator<Uint8Array> {
  const fileSize = await file.size();
  let position = 0;
  const read = async (size: number) => {
    if (position + size > fileSize) throw damaged(file, `is truncated or damaged: it ends after ${fileSize} bytes`);
    const bytes = new Uint8Array(size);
    for (let done = 0; done < size;) {
      const count = await file.read(bytes.subarray(done), position + done);
      if (count === 0) throw damaged(file, "has become shorter while it was read");
      done += count;
    }
    position += size;
    return bytes;
  };
  const magic = await read(Math.min(MAGIC.length, fileSize));
  if (!equalBytes(magic, MAGIC)) throw wrongKind(file, magic);
  for (let crc = 0;;) {
    const start = position;
    const head = new DataView((await read(FRAME_HEAD_SIZE)).buffer);
    const size = head.getUint32(0, true);
    if (size > FRAME_SIZE_MAX) throw damaged(file, `is damaged: invalid frame size at byte ${start}`);
    const payload = await read(size);
    crc = updateCrc32c(crc, payload);
    if (crc >>> 0 !== head.getUint32(4, true)) throw damaged(file, `is damaged: checksum mismatch at byte ${start}`);
    if (size === 0) break;
    yield payload;
  }
  if (position < fileSize) throw damaged(file, `is damaged: it has data after its end, at byte ${position}`);
}

function decode<Message>(file: File, schema: Schema<Message>, payload: Uint8Array): Message {
  try {
    return schema.decode(payload);
  } catch (error) {
    throw error instanceof WireError ? damaged(file, `is damaged: ${error.message}`) : error;
  }
}

function wrongKind(file: File, magic: Uint8Array): CommandError {
  if (startsWith(MAGIC, magic)) return damaged(file, `is truncated: it ends after ${magic.length} bytes`);
  const text = utf8Text(magic).startsWith(MAGIC_NAME)
    ? "is damaged, or has a newer format than this version of Keelson reads"
    : "is not an export file\nFor a snapshot, use `keelson rollback --prefix PREFIX --from FILE`.";
  return new CommandError(ExitCode.ERROR, `${file.path} ${text}`);
}

function damaged(file: File, problem: string): CommandError {
  return new CommandError(ExitCode.ERROR, `${file.path} ${problem}\nCopy or export it again.`);
}
