/**
 * Shared memory that holds the recent large events, so that each crosses to the front threads once, however many
 * watchers get it.
 *
 *     0            64      64 + half
 *     generation   even    odd
 *
 * The core thread fills the half of the current generation. When that is full, it begins the next generation in the other
 * half. It never waits for a reader, and no reader holds anything: a reader copies first, and then checks that the
 * generation of its bytes is still one of the last two. If not, it fetches the rest of its message through its lane.
 */

import { copyBytes } from "../../../base/memory/native_bytes.ts";
import type { SharedTail } from "../call/mod.ts";

const HEAD_SIZE = 64;
/** A half holds a few of the largest events with their previous values. The system provides its pages on first use. */
const MIRROR_HALF_SIZE = 8 * 1024 * 1024;

/** Where the mirror has a tail. */
export interface Place {
  readonly generation: number;
  readonly start: number;
}

export function mirrorMemory(halfSize: number = MIRROR_HALF_SIZE): SharedArrayBuffer {
  return new SharedArrayBuffer(HEAD_SIZE + 2 * halfSize);
}

/** One thread's view of the mirror. Only the core thread calls `placeOf`. */
export class Mirror {
  readonly memory: SharedArrayBuffer;
  readonly #generation: Int32Array;
  readonly #bytes: Uint8Array;
  readonly #halfSize: number;
  readonly #places = new WeakMap<object, Place & { readonly size: number }>();
  #usedSize = 0;

  constructor(memory: SharedArrayBuffer) {
    this.memory = memory;
    this.#generation = new Int32Array(memory, 0, 1);
    this.#bytes = new Uint8Array(memory, HEAD_SIZE);
    this.#halfSize = this.#bytes.length / 2;
  }

  /** Returns where the tail is, and copies it there if necessary. Returns undefined if it is too large or on disk. */
  placeOf(tail: SharedTail): Place | undefined {
    const { identity, size } = tail;
    const known = this.#places.get(identity);
    if (known?.size === size && this.#has(known)) return known;
    if (size > this.#halfSize / 2) return undefined;
    if (this.#usedSize + size > this.#halfSize) {
      Atomics.add(this.#generation, 0, 1);
      this.#usedSize = 0;
    }
    const generation = this.#generation[0];
    const start = (generation & 1) * this.#halfSize + this.#usedSize;
    if (!tail.tryCopyTo(this.#bytes.subarray(start, start + size))) return undefined;
    this.#usedSize += size;
    const place = { generation, start, size };
    this.#places.set(identity, place);
    return place;
  }

  /**
   * Fills `target` with the bytes of a tail from `offset` on. Returns false if the tail has been overwritten. `target` is
   * then cleared, since it may have received the events of other clients.
   */
  tryRead(place: Place, offset: number, target: Uint8Array): boolean {
    if (!this.#has(place)) return false;
    const start = place.start + offset;
    copyBytes(this.#bytes, start, start + target.length, target, 0);
    // A plain load might be executed before the copy has finished. An operation that also writes cannot.
    if (isRecent(place, Atomics.add(this.#generation, 0, 0))) return true;
    target.fill(0);
    return false;
  }

  #has(place: Place): boolean {
    return isRecent(place, Atomics.load(this.#generation, 0));
  }
}

function isRecent({ generation }: Place, current: number): boolean {
  return (current - generation) >>> 0 <= 1;
}
