/**
 * A single-producer, single-consumer ring buffer of bytes in shared memory.
 *
 *     0         64        128                192
 *     written   read      is space awaited    the bytes, a power of two of them
 *
 * Both positions only grow, and wrap at 32 bits. Each has one writer and a cache line of its own. A thread stores its
 * position after it has copied the bytes, so the other one never sees half of them.
 */
import { assert } from "../assert.ts";
import { copyBytes } from "./native_bytes.ts";

const WRITTEN = 0;
const READ = 16;
const IS_ROOM_AWAITED = 32;
const HEAD_SIZE = 192;

export function sharedRingMemory(size: number): SharedArrayBuffer {
  assert((size & size - 1) === 0, "the size of a ring is a power of two");
  return new SharedArrayBuffer(HEAD_SIZE + size);
}

export class SharedRing {
  readonly size: number;
  readonly #head: Int32Array;
  readonly #bytes: Uint8Array;

  constructor(memory: SharedArrayBuffer) {
    this.#head = new Int32Array(memory, 0, HEAD_SIZE / 4);
    this.#bytes = new Uint8Array(memory, HEAD_SIZE);
    this.size = this.#bytes.length;
  }

  /** Bytes that can be written now. */
  get room(): number {
    return this.size - (Atomics.load(this.#head, WRITTEN) - Atomics.load(this.#head, READ) | 0);
  }

  /** Writes the first `size` bytes of `source`. There must be space for them. */
  write(source: Uint8Array, size: number): void {
    assert(size <= this.room, "a ring has room for what is written");
    const written = this.#head[WRITTEN];
    const start = written & this.size - 1;
    const first = Math.min(size, this.size - start);
    copyBytes(source, 0, first, this.#bytes, start);
    if (first < size) copyBytes(source, first, size, this.#bytes, 0);
    Atomics.store(this.#head, WRITTEN, written + size);
  }

  /** Moves all bytes to `target`, which is as large as the ring, and returns how many. */
  read(target: Uint8Array): number {
    const size = this.size - this.room;
    if (size === 0) return 0;
    const first = this.peek(size);
    target.set(first);
    if (first.length < size) target.set(this.#bytes.subarray(0, size - first.length), first.length);
    this.release(size);
    return size;
  }

  /** Returns a view of the oldest bytes, valid until `release`. The ring must hold `sizeMax`, and may show fewer. */
  peek(sizeMax: number): Uint8Array {
    const start = this.#head[READ] & this.size - 1;
    return this.#bytes.subarray(start, Math.min(start + sizeMax, this.size));
  }

  /** Gives the space of the oldest `size` bytes back to the writer. */
  release(size: number): void {
    Atomics.store(this.#head, READ, this.#head[READ] + size);
  }

  /**
   * Asks the reader to wake the writer after its next read. The writer must then check `room` again, to avoid a lost
   * wake-up.
   */
  awaitRoom(): void {
    Atomics.store(this.#head, IS_ROOM_AWAITED, 1);
  }

  /** Returns whether the writer has asked to be woken, and clears that flag. The reader calls it after each read. */
  takeRoomWish(): boolean {
    return Atomics.exchange(this.#head, IS_ROOM_AWAITED, 0) === 1;
  }
}
