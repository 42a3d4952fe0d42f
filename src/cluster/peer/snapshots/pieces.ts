import type { HttpExchange } from "../../../io/net.ts";

/** Reading a snapshot from the network pauses once this many received bytes wait for the disk. */
export const PEER_SNAPSHOT_HELD_HIGH = 4 * 1024 * 1024;
/** Reading resumes once no more than this many bytes wait. */
const PEER_SNAPSHOT_HELD_LOW = 1024 * 1024;

/** The database in a request's body as an iterable of pieces. It reads no faster than they are taken. Iterate once. */
export class SnapshotPieces implements AsyncIterable<Uint8Array> {
  readonly #exchange: HttpExchange;
  readonly #pieces: Uint8Array[] = [];
  #heldSize = 0;
  #isPaused = false;
  #isEnded = false;
  #failure: Error | undefined;
  #wake: (() => void) | undefined;
  /** The number of bytes received so far. */
  size = 0;

  constructor(exchange: HttpExchange) {
    this.#exchange = exchange;
  }

  /** Queues a copy of the next piece of the database, and pauses the request if too many bytes are queued. */
  push(piece: Uint8Array): void {
    if (piece.length === 0 || this.#isEnded) return;
    this.#pieces.push(piece.slice());
    this.size += piece.length;
    this.#heldSize += piece.length;
    if (this.#heldSize >= PEER_SNAPSHOT_HELD_HIGH && !this.#isPaused) {
      this.#isPaused = true;
      this.#exchange.pause();
    }
    this.#wake?.();
  }

  end(): void {
    this.#isEnded = true;
    this.#wake?.();
  }

  fail(error: Error): void {
    this.#isEnded = true;
    this.#failure ??= error;
    this.#pieces.length = 0;
    this.#wake?.();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array, void> {
    for (;;) {
      const piece = this.#pieces.shift();
      if (piece !== undefined) {
        this.#took(piece.length);
        yield piece;
        continue;
      }
      if (this.#failure !== undefined) throw this.#failure;
      if (this.#isEnded) return;
      await new Promise<void>((resolve) => this.#wake = resolve);
    }
  }

  #took(size: number): void {
    this.#heldSize -= size;
    if (!this.#isPaused || this.#heldSize > PEER_SNAPSHOT_HELD_LOW) return;
    this.#isPaused = false;
    this.#exchange.resume();
  }
}
