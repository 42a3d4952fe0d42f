/**
 * Export files. A name that ends in .json, .yaml or .yml selects a text (`text_export.ts`). Any other is binary
 * (frozen), in the frames of `frames.ts`:
 *
 *     "keelson export 1\n"
 *     first   etcdserverpb.RangeRequest: `key` is the prefix, `revision` the exported one, and `range_end` the
 *             text of the cluster's identity (`identity.ts`). That is absent if it is unknown, and up to release 0.10.0.
 *     then    etcdserverpb.RangeResponse: only `header.cluster_id`. Absent if it is unknown, and up to release 0.7.0.
 *     then    etcdserverpb.RangeResponse: `kvs` with key, value and lease, ascending through the file
 */

import { randomUUID } from "node:crypto";
import { dirname } from "node:path";
import { compareBytes, startsWith, utf8, utf8Text } from "../../base/bytes.ts";
import { RangeRequest, RangeResponse } from "../../client/messages/mod.ts";
import type { Stored } from "../../client/rollback/mod.ts";
import type { IncarnationId } from "../../cluster/membership/mod.ts";
import type { Disk, File } from "../../io/disk.ts";
import { CommandError } from "../../terminal/command_line/mod.ts";
import { ifReadable } from "./failure.ts";
import { type Foreign, parseForeign } from "./foreign_formats.ts";
import { type FileKind, FrameReader, FrameWriter, inFrames } from "./frames.ts";
import { identityText, parseIdentity } from "./identity.ts";
import {
  identityInHead,
  isCutShort,
  parseText,
  prefixInHead,
  readText,
  textFormatOf,
  writeText,
} from "./text_export.ts";
import { TextReader } from "./text_reader.ts";

const EXPORT: FileKind = {
  name: "keelson export ",
  mismatch: "is not an export file\nIf it holds JSON or YAML, rename it to end in .json, .yaml or .yml. " +
    "For a snapshot, use `keelson rollback --prefix PREFIX --from FILE`.",
  advice: "Copy or export it again.",
};

/**
 * A text export above this size is recognized by this many leading bytes, since parsing all of it can take gigabytes of
 * memory.
 */
const HEAD_SIZE = 64 * 1024;

export interface ExportHead {
  readonly prefix: Uint8Array;
  readonly revision: number;
  /** The identity of the exported cluster, if it is known. */
  readonly identity?: IncarnationId | undefined;
}

/**
 * Returns what the export at `path` records of its source. That is left out if it has no keys to lose, or is a binary
 * one whose beginning is damaged. Resolves to undefined if the file is absent or empty, or has none of the formats that
 * `export` writes. Rejects with DiskError.
 */
export async function earlierExport(disk: Disk, path: string): Promise<Partial<ExportHead> | undefined> {
  // A pipe has no size either, and must not be opened a second time.
  if (!(await disk.stat(path))?.size) return undefined;
  const file = await disk.open(path);
  try {
    if (await isBinary(file)) return await ifReadable(hasKeys(readExport(file))) ? await readExportHead(file) : {};
    const head = new Uint8Array(HEAD_SIZE);
    const size = await file.read(head, 0);
    const format = textFormatOf(path);
    const text = utf8Text(head);
    const identity = identityInHead(text);
    const prefix = format !== undefined && size === HEAD_SIZE ? prefixInHead(format, text) : undefined;
    if (prefix !== undefined) return { prefix, identity };
    // A user's own map or dump can be imported, but `export` must not replace it.
    const opened = await openExport(file);
    if (opened.foreign !== undefined) return undefined;
    return await hasKeys(opened.pages()) ? { prefix: opened.prefix, identity } : {};
  } catch (error) {
    if (error instanceof CommandError) return undefined;
    throw error;
  } finally {
    await file.close();
  }
}

async function hasKeys(pages: ReturnType<OpenExport["pages"]>): Promise<boolean> {
  for await (const page of pages) if (page.length > 0) return true;
  return false;
}

async function isBinary(file: File): Promise<boolean> {
  const start = new Uint8Array(EXPORT.name.length);
  await file.read(start, 0);
  return utf8Text(start) === EXPORT.name;
}

/**
 * Writes the keys of `pages` to an export file, which replaces `path` only once it is complete. Rejects with
 * CommandError, DiskError, and what `pages` throws.
 */
export async function writeExport(
  disk: Disk,
  path: string,
  head: ExportHead,
  pages: AsyncIterable<readonly Stored[]>,
): Promise<{ keyCount: number; size: number }> {
  const partPath = `${path}.${randomUUID().slice(0, 8)}.part`;
  const format = textFormatOf(path);
  const file = await disk.open(partPath, { write: true, create: true, exclusive: true });
  let keyCount = 0;
  let size: number;
  async function* counted(): AsyncGenerator<readonly Stored[]> {
    for await (const page of pages) {
      keyCount += page.length;
      yield page;
    }
  }
  try {
    try {
      await (format === undefined ? writeBinary(file, head, counted()) : writeText(file, format, head, counted()));
      await file.syncData();
      size = await file.size();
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

async function writeBinary(file: File, head: ExportHead, pages: AsyncIterable<readonly Stored[]>): Promise<void> {
  const frames = new FrameWriter(file, EXPORT);
  const { prefix, revision, identity } = head;
  const range_end = utf8(identity === undefined ? "" : identityText(identity));
  await frames.write(RangeRequest.encode({ key: prefix, range_end, revision: BigInt(revision) }));
  if (identity !== undefined) {
    await frames.write(RangeResponse.encode({ header: { cluster_id: BigInt(`0x${identity.clusterId}`) } }));
  }
  for await (const page of pages) {
    for (const group of inFrames(page, ({ key, value }) => key.length + value.length)) {
      await frames.write(RangeResponse.encode({ kvs: group.map(({ key, value, lease }) => ({ key, value, lease })) }));
    }
  }
  await frames.end();
}

export interface OpenExport {
  readonly prefix: Uint8Array;
  /** Undefined for JSON and YAML files, which record no revision. */
  readonly revision?: number;
  /** The parsed file, if its format is not one that `keelson export` writes. `prefix` is then empty. */
  readonly foreign?: Foreign;
  /** Set for a YAML export that lacks the last line that its first line announces. */
  readonly isCutShort?: boolean;
  /** Yields the entries in key order. */
  pages(): AsyncIterable<readonly Stored[]> | Iterable<readonly Stored[]>;
}

/**
 * Opens a binary, JSON or YAML export for reading its keys. A binary export is recognized by its contents, whatever the
 * file's name. Rejects with a CommandError or DiskError.
 */
export async function openExport(file: File): Promise<OpenExport> {
  const format = textFormatOf(file.path);
  if (format === undefined || await isBinary(file)) {
    return {
      ...await readExportHead(file),
      pages: () => readExport(file),
    };
  }
  const text = await readText(file);
  const reader = new TextReader(file.path, format, text);
  const foreign = parseForeign(reader);
  if (foreign !== undefined) return { prefix: new Uint8Array(0), foreign, pages: () => [foreign.keys] };
  const { prefix, keys } = parseText(reader);
  return { prefix, isCutShort: isCutShort(text, reader), pages: () => [keys] };
}

/** Reads what a binary export records of its source. Rejects with a CommandError or DiskError. */
export async function readExportHead(file: File): Promise<ExportHead> {
  const frames = new FrameReader(file, EXPORT);
  const payloads = frames.payloads();
  const first = await payloads.next();
  const second = await payloads.next();
  if (first.done) throw frames.damaged("is damaged: it has no header");
  const { key, range_end, revision } = frames.decode(RangeRequest, first.value);
  const header = second.done ? undefined : frames.decode(RangeResponse, second.value).header;
  const identity = parseIdentity(utf8Text(range_end)) ??
    (header && { clusterId: header.cluster_id.toString(16), marks: {} });
  return { prefix: key, revision: Number(revision), identity };
}

/** Yields validated pages of a binary export. The file is known to be complete only when the iteration ends. */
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
