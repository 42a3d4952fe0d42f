import type { Output } from "../../../transport/http1/mod.ts";
import type { HttpBodySource } from "./call.ts";

/** The size of the blocks in which a request body is read. Two buffers of this size are used alternately. */
export const PEER_HTTP_BLOCK_SIZE = 512 * 1024;

const CHUNK_TAIL_SIZE = 2;

/** Sends a body from its source. It reads one block while the previous one is sent. */
export class BodySender {
  readonly #source: HttpBodySource;
  readonly #output: Output;
  /** Two read buffers that are used alternately. Each is allocated on first use, because most bodies fit into one. */
  readonly #blocks: Uint8Array[] = [];
  #position = 0;
  #isStopped = false;
  #wake: (() => void) | undefined;

  constructor(source: HttpBodySource, output: Output) {
    this.#source = source;
    this.#output = output;
  }

  /**
   * Copies the body from its source to the connection's output. Resolves with true once all of it is queued there, or
   * with false if sending was stopped. Rejects if reading the source fails.
   */
  async run(): Promise<boolean> {
    const size = this.#source.size ?? Infinity;
    const isChunked = size === Infinity;
    for (let turn = 0; this.#position < size; turn ^= 1) {
      const buffer = this.#blocks[turn] ??= new Uint8Array(Math.min(PEER_HTTP_BLOCK_SIZE, size - this.#position));
      const block = buffer.subarray(0, Math.min(buffer.length, size - this.#position));
      const count = await this.#source.read(block, this.#position);
      if (this.#isStopped) return false;
      if (isChunked && count === 0) {
        this.#output.text("0\r\n\r\n");
        return true;
      }
      if (!(count >= 1 && count <= block.length)) {
        throw new Error(`the body ends after ${this.#position} of ${size} bytes`);
      }
      this.#position += count;
      if (isChunked) this.#output.text(`${count.toString(16)}\r\n`);
      this.#output.give(block.subarray(0, count));
      if (isChunked) this.#output.text("\r\n");
      const ownSize = isChunked ? count + CHUNK_TAIL_SIZE : count;
      // Wait until the previous block has been sent, because the next read reuses its buffer.
      if (this.#output.pendingSize > ownSize) await this.#drain(ownSize);
      if (this.#isStopped) return false;
    }
    return true;
  }

  /** Called when the output has drained to the size that `#drain` waits for. */
  onDrained(): void {
    this.#wake?.();
  }

  stop(): void {
    this.#isStopped = true;
    this.#wake?.();
  }

  #drain(size: number): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
      this.#output.awaitDrain(size);
    });
  }
}
