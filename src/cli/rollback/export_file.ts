/**
 * The export file (frozen), in the frames of `frames.ts`:
 *
 *     "keelson export 1\n"
 *     first   etcdserverpb.RangeRequest: `key` is the prefix, `revision` the exported one
 *     then    etcdserverpb.RangeResponse: `kvs` with key, value and lease, ascending through the file
 */

import { randomUUID } from "node:crypto";
import { dirname } from "node:path";
import { compareBytes, startsWith, utf8Text } from "../../base/bytes.ts";
import { RangeRequest, RangeResponse } from "../../client/messages/mod.ts";
import type { Stored } from "../../client/rollback/mod.ts";
import type { Disk, File } from "../../io/disk.ts";
import { type FileKind, FrameReader, FrameWriter, inFrames } from "./frames.ts";

const EXPORT: FileKind = {
  name: "keelson export ",
  mismatch: "is not an export file\nFor a snapshot, use `keelson rollback --prefix PREFIX --from FILE`.",
  advice: "Copy or export it again.",
};

export interface ExportHead {
  readonly prefix: Uint8Array;
  readonly revision: number;
}

/** Whether nothing is lost but an earlier export: `path` is absent, empty or such a file. Rejects with DiskError. */
export async function mayReplace(disk: Disk, path: string): Promise<boolean> {
  return await isEmpty(disk, path) || await isExport(disk, path);
}

/** Also true of a pipe, which must not be opened again. */
async function isEmpty(disk: Disk, path: string): Promise<boolean> {
  return ((await disk.stat(path))?.size ?? 0) === 0;
}

/** Whether the file begins as an export does. Rejects with DiskError. */
export async function isExport(disk: Disk, path: string): Promise<boolean> {
  if (await isEmpty(disk, path)) return false;
  const file = await disk.open(path);
  try {
    const start = new Uint8Array(EXPORT.name.length);
    await file.read(start, 0);
    return utf8Text(start) === EXPORT.name;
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
  const frames = new FrameWriter(file, EXPORT);
  let keyCount = 0;
  try {
    try {
      await frames.write(RangeRequest.encode({ key: prefix, revision: BigInt(revision) }));
      for await (const page of pages) {
        keyCount += page.length;
        for (const group of inFrames(page, ({ key, value }) => key.length + value.length)) {
          await frames.write(
            RangeResponse.encode({ kvs: group.map(({ key, value, lease }) => ({ key, value, lease })) }),
          );
        }
      }
      await frames.end();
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
  return { keyCount, size: frames.size };
}

/** Rejects with a CommandError or DiskError. */
export async function readExportHead(file: File): Promise<ExportHead> {
  const frames = new FrameReader(file, EXPORT);
  for await (const payload of frames.payloads()) {
    const { key, revision } = frames.decode(RangeRequest, payload);
    return { prefix: key, revision: Number(revision) };
  }
  throw frames.damaged("is damaged: it has no header");
}

/** Checks what it yields. The file is known to be complete only when the iteration ends. */
export async function* readExport(file: File): AsyncGenerator<readonly Stored[]> {
  const frames = new FrameReader(file, EXPORT);
  let prefix: Uint8Array | undefined;
  let last: Uint8Array = new Uint8Array(0);
  for await (const payload of frames.payloads()) {
    if (prefix === undefined) {
      prefix = frames.decode(RangeRequest, payload).key;
      continue;
    }
    const { kvs } = frames.decode(RangeResponse, payload);
    for (const { key } of kvs) {
      if (compareBytes(last, key) >= 0 || !startsWith(key, prefix)) {
        throw frames.damaged("is damaged: a key is out of order, or outside its prefix");
      }
      last = key;
    }
    yield kvs;
  }
  await frames.requireEnd();
}
