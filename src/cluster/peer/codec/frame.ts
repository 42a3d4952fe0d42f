/** The parts of every stream: big-endian integers of 8 bytes, and runs of bytes whose size such an integer gives. */

import { BufferPool } from "../../../base/memory/buffer_pool.ts";
import { receivedBlocks } from "../../../base/memory/entry_blocks.ts";
import { copyBytes, uninitializedBytes } from "../../../base/memory/native_bytes.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import type { WireWriter } from "../../../base/varint.ts";
import { CodecError } from "./error.ts";

/** Bytes of an integer (frozen). */
export const INTEGER_SIZE = 8;

/** Smallest buffer for a frame that spans chunks. It doubles as bytes arrive. */
const GATHERED_SIZE_MIN = 2048;

/**
 * A smaller frame gets an array of its own. It may be a heartbeat or a read, and a stream of those would leave each
 * entry alone in a block that it keeps in memory.
 */
const SHARED_FRAME_SIZE_MIN = 1024;

const TWO_32 = 4294967296;

/** Appends a non-negative safe integer in 8 bytes. */
export function writeInteger(writer: WireWriter, value: number): void {
  writer.reserve(INTEGER_SIZE);
  putInteger(writer.bytes, writer.position, value);
  writer.position += INTEGER_SIZE;
}

/** Writes a non-negative safe integer to `bytes[at, at + 8)`. */
export function putInteger(bytes: Uint8Array, at: number, value: number): void {
  const high = Math.floor(value / TWO_32);
  bytes[at] = high >>> 24;
  bytes[at + 1] = high >>> 16;
  bytes[at + 2] = high >>> 8;
  bytes[at + 3] = high;
  bytes[at + 4] = value >>> 24;
  bytes[at + 5] = value >>> 16;
  bytes[at + 6] = value >>> 8;
  bytes[at + 7] = value;
}

/** Reads an integer that may arrive byte by byte. */
export class IntegerReader {
  #value = 0;
  #count = 0;

  get isEmpty(): boolean {
    return this.#count === 0;
  }

  /** Takes the next byte. Returns the integer after its eighth byte, and -1 before. Values above 2^53 are rounded. */
  push(byte: number): number {
    this.#value = this.#value * 256 + byte;
    if (++this.#count < INTEGER_SIZE) return -1;
    const value = this.#value;
    this.#value = 0;
    this.#count = 0;
    return value;
  }
}

const buffers = new BufferPool();

/** Gathers frames that arrive in pieces. It allocates at most twice what has arrived, whatever size a peer claims. */
export class FrameBuffer {
  #bytes = EMPTY_BYTES;
  #length = 0;

  /** Buffers `chunk[start, end)`, a part of a frame of at most `sizeMax` bytes; more of the frame will follow. */
  add(chunk: Uint8Array, start: number, end: number, sizeMax: number): void {
    const length = this.#length + end - start;
    if (length > this.#bytes.length) {
      const grown = buffers.take(Math.min(sizeMax, Math.max(GATHERED_SIZE_MIN, length, this.#bytes.length * 2)));
      grown.set(this.#bytes.subarray(0, this.#length));
      buffers.give(this.#bytes);
      this.#bytes = grown;
    }
    this.#bytes.set(chunk.subarray(start, end), this.#length);
    this.#length = length;
  }

  /** Takes `chunk[start, end)`, the end of the frame. Returns the whole frame, which belongs to the caller. */
  take(chunk: Uint8Array, start: number, end: number): Uint8Array {
    const size = this.#length + end - start;
    const frame = size < SHARED_FRAME_SIZE_MIN ? uninitializedBytes(size) : receivedBlocks.take(size);
    copyBytes(chunk, start, end, frame, this.#length);
    if (this.#length === 0) return frame;
    copyBytes(this.#bytes, 0, this.#length, frame, 0);
    buffers.give(this.#bytes);
    this.#bytes = EMPTY_BYTES;
    this.#length = 0;
    return frame;
  }
}

/** Reads `| size: 8 | bytes: size |`, one after the other. */
export class SizedFrameReader {
  readonly #sizeMax: number;
  readonly #integer = new IntegerReader();
  readonly #buffer = new FrameBuffer();
  /** Size of the frame being read; -1 while the size itself is being read. */
  #size = -1;
  #missing = 0;
  /** The complete frame, which belongs to the caller. The next `read` replaces it. */
  frame: Uint8Array | undefined = undefined;

  /** Frames of more than `sizeMax` bytes are an error. */
  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
  }

  /** Nothing of the next frame has been read. */
  get isEmpty(): boolean {
    return this.#size === -1 && this.#integer.isEmpty;
  }

  /** Reads `chunk` from `at` on, up to the end of a frame; returns the offset after what it read. Throws CodecError. */
  read(chunk: Uint8Array, at: number): number {
    this.frame = undefined;
    while (this.#size === -1) {
      if (at === chunk.length) return at;
      const size = this.#integer.push(chunk[at++]);
      if (size !== -1) this.#begin(size);
    }
    const end = Math.min(chunk.length, at + this.#missing);
    if (end - at === this.#missing) {
      this.frame = this.#buffer.take(chunk, at, end);
      this.#size = -1;
      return end;
    }
    if (end > at) this.#buffer.add(chunk, at, end, this.#size);
    this.#missing -= end - at;
    return end;
  }

  #begin(size: number): void {
    if (size > this.#sizeMax) throw new CodecError(`a message of ${size} bytes is too large: at most ${this.#sizeMax}`);
    this.#size = size;
    this.#missing = size;
  }
}
