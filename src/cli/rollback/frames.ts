/**
 * The framing of export and plan files (frozen). Integers are little-endian.
 *
 *     "keelson KIND 1\n"
 *     frame   size u32 | CRC-32C u32 | payload
 *     ...
 *     an empty frame
 *
 * Each CRC covers the payloads of its frame and of all before it, so a missing or reordered frame is detected too.
 */

import { concatBytes, equalBytes, startsWith, utf8, utf8Text } from "../../base/bytes.ts";
import { updateCrc32c } from "../../base/crc32c.ts";
import { WireError } from "../../base/varint.ts";
import type { Schema } from "../../client/messages/mod.ts";
import type { File } from "../../io/disk.ts";
import { CommandError, failed } from "../../terminal/command_line/mod.ts";

const FRAME_HEAD_SIZE = 8;
/** A frame is closed once it has so many bytes of keys and values. */
const FRAME_SIZE = 1024 * 1024;
/** Keeps a corrupt frame size from exhausting the memory. It is far above any request size limit. */
const FRAME_SIZE_MAX = 512 * 1024 * 1024;

export interface FileKind {
  /** The first line up to its version: "keelson export ". */
  readonly name: string;
  /** The error text for a file of another kind. It is printed after the file's path. */
  readonly mismatch: string;
  /** What to do about a damaged file. */
  readonly advice: string;
}

export class FrameWriter {
  /** Bytes written. */
  size = 0;
  readonly #file: File;
  readonly #kind: FileKind;
  #crc = 0;

  constructor(file: File, kind: FileKind) {
    this.#file = file;
    this.#kind = kind;
  }

  async write(payload: Uint8Array): Promise<void> {
    const head = new DataView(new ArrayBuffer(FRAME_HEAD_SIZE));
    head.setUint32(0, payload.length, true);
    head.setUint32(4, this.#crc = updateCrc32c(this.#crc, payload), true);
    const bytes = concatBytes([...this.size === 0 ? [magicOf(this.#kind)] : [], new Uint8Array(head.buffer), payload]);
    await this.#file.write(bytes, this.size);
    this.size += bytes.length;
  }

  end(): Promise<void> {
    return this.write(new Uint8Array(0));
  }
}

/** Groups items into the payloads of frames. */
export function* inFrames<Item>(items: readonly Item[], sizeOf: (item: Item) => number): Generator<Item[]> {
  let group: Item[] = [];
  let size = 0;
  for (const item of items) {
    group.push(item);
    size += sizeOf(item);
    if (size < FRAME_SIZE) continue;
    yield group;
    group = [];
    size = 0;
  }
  if (group.length > 0) yield group;
}

/** Reads the frames of an export or plan file. Methods throw a CommandError for a damaged file, or a DiskError. */
export class FrameReader {
  /** The file offset after the last frame that was read. */
  position = 0;
  readonly #file: File;
  readonly #kind: FileKind;

  constructor(file: File, kind: FileKind) {
    this.#file = file;
    this.#kind = kind;
  }

  /**
   * Yields each frame's payload after checking its CRC. The file is known to be complete only when the iteration ends.
   */
  async *payloads(): AsyncGenerator<Uint8Array> {
    const fileSize = await this.#file.size();
    const wanted = magicOf(this.#kind);
    const magic = await this.read(Math.min(wanted.length, fileSize), fileSize);
    if (!equalBytes(magic, wanted)) throw this.#wrongKind(magic);
    for (let crc = 0;;) {
      const start = this.position;
      const head = new DataView((await this.read(FRAME_HEAD_SIZE, fileSize)).buffer);
      const size = head.getUint32(0, true);
      if (size > FRAME_SIZE_MAX) throw this.damaged(`is damaged: invalid frame size at byte ${start}`);
      const payload = await this.read(size, fileSize);
      crc = updateCrc32c(crc, payload);
      if (crc >>> 0 !== head.getUint32(4, true)) throw this.damaged(`is damaged: checksum mismatch at byte ${start}`);
      if (size === 0) return;
      yield payload;
    }
  }

  async read(size: number, fileSize: number): Promise<Uint8Array> {
    if (this.position + size > fileSize) throw this.damaged(`is truncated or damaged: it ends after ${fileSize} bytes`);
    const bytes = new Uint8Array(size);
    for (let done = 0; done < size;) {
      const count = await this.#file.read(bytes.subarray(done), this.position + done);
      if (count === 0) throw this.damaged("has become shorter while it was read");
      done += count;
    }
    this.position += size;
    return bytes;
  }

  async requireEnd(): Promise<void> {
    if (this.position === await this.#file.size()) return;
    throw this.damaged(`is damaged: it has data after its end, at byte ${this.position}`);
  }

  decode<Message>(schema: Schema<Message>, payload: Uint8Array): Message {
    try {
      return schema.decode(payload);
    } catch (error) {
      throw error instanceof WireError ? this.damaged(`is damaged: ${error.message}`) : error;
    }
  }

  damaged(problem: string): CommandError {
    return failed(`${this.#file.path} ${problem}\n${this.#kind.advice}`);
  }

  #wrongKind(magic: Uint8Array): CommandError {
    if (startsWith(magicOf(this.#kind), magic)) {
      return this.damaged(`is truncated: it ends after ${magic.length} bytes`);
    }
    const text = utf8Text(magic).startsWith(this.#kind.name)
      ? "is damaged, or has a newer format than this version of Keelson reads"
      : this.#kind.mismatch;
    return failed(`${this.#file.path} ${text}`);
  }
}

function magicOf({ name }: FileKind): Uint8Array {
  return utf8(`${name}1\n`);
}
