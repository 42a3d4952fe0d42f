/**
 * Shared memory through which the pieces of large responses reach one front thread. The core thread copies records from
 * the store into a buffer, and the front copies them from there to its socket. The ring would copy them four more times.
 *
 * A response takes a pair of buffers until it is closed, and fills them in turn. That needs no synchronization of its
 * own, because a front fetches a piece only while it holds at most one, which is the last.
 */
import { RELAY_PIECES_SIZE } from "./limits.ts";

/** Further responses at the same time go through the ring. The system provides the pages on their first use. */
const PAIR_COUNT = 8;

export function pieceMemory(): SharedArrayBuffer {
  return new SharedArrayBuffer(2 * PAIR_COUNT * RELAY_PIECES_SIZE);
}

/** One thread's view of the buffers. Only the core thread takes and gives pairs. */
export class PieceBuffers {
  readonly #bytes: Uint8Array;
  /** The number of the first buffer of each unused pair. */
  readonly #free: number[] = Array.from({ length: PAIR_COUNT }, (_, pair) => 2 * pair);

  constructor(memory: SharedArrayBuffer) {
    this.#bytes = new Uint8Array(memory);
  }

  /** Returns the number of one buffer of an unused pair, or undefined if all are in use. */
  tryTakePair(): number | undefined {
    return this.#free.pop();
  }

  /** Returns the pair of a buffer for reuse. */
  givePair(number: number): void {
    this.#free.push(number & ~1);
  }

  /** Returns the first `size` bytes of a buffer. */
  bytesOf(number: number, size: number): Uint8Array {
    return this.#bytes.subarray(number * RELAY_PIECES_SIZE, number * RELAY_PIECES_SIZE + size);
  }
}

/** Returns the number of the other buffer of a pair. */
export function otherOfPair(number: number): number {
  return number ^ 1;
}
