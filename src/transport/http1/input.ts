import { concatBytes } from "../../base/bytes.ts";
import type { ByteStream } from "../../io/net.ts";

/** Pausing is a system call, and hides a client that leaves, so this much input may wait without it. */
const UNPAUSED_SIZE_MAX = 1024;

/** The reader of a connection's input. */
export interface InputReader {
  /** Whether it takes input now. */
  readonly isReading: boolean;
  /** Takes input from `at` on, and returns the position reached: before the end if it stopped reading. */
  take(bytes: Uint8Array, at: number): number;
  /** It has been given what was held, and has taken as much as it wanted. */
  onResumed?(): void;
}

/** Hands a connection's input to a reader that may stop in the middle of it. The rest is held, and the stream paused. */
export class Input {
  readonly #stream: ByteStream;
  readonly #reader: InputReader;
  #rest: Uint8Array | undefined = undefined;
  #isPaused = false;
  #isScheduled = false;

  constructor(stream: ByteStream, reader: InputReader) {
    this.#stream = stream;
    this.#reader = reader;
  }

  /** Whether the reader has taken all that has arrived. */
  get isEmpty(): boolean {
    return this.#rest === undefined;
  }

  /** The memory that the waiting input takes. */
  get heldSize(): number {
    return this.#rest === undefined ? 0 : this.#rest.byteOffset + this.#rest.length;
  }

  /** Drops the waiting input. */
  clear(): void {
    this.#rest = undefined;
  }

  /** From `ByteStreamListener.onData`. */
  receive(bytes: Uint8Array): void {
    if (this.#rest !== undefined) this.#rest = concatBytes([this.#rest, bytes]);
    else {
      const end = this.#reader.isReading ? this.#reader.take(bytes, 0) : 0;
      if (end === bytes.length) return;
      this.#rest = new Uint8Array(bytes.subarray(end));
      // The reader may have resumed meanwhile, when there was nothing to give it yet.
      if (this.#reader.isReading) this.resume();
    }
    if (this.#rest.length > UNPAUSED_SIZE_MAX) this.pause();
  }

  /** The reader takes no more for now. */
  pause(): void {
    this.#isPaused = true;
    this.#stream.pause();
  }

  /** Lets the reader take input again. It gets what was held, but not from inside this call. */
  resume(): void {
    if (this.#isScheduled || this.#rest === undefined && !this.#isPaused) return;
    this.#isScheduled = true;
    queueMicrotask(() => {
      this.#isScheduled = false;
      this.#proceed();
    });
  }

  #proceed(): void {
    const rest = this.#rest;
    if (rest !== undefined) {
      const end = this.#reader.take(rest, 0);
      this.#rest = end < rest.length ? rest.subarray(end) : undefined;
    }
    if (this.#isPaused && (this.#rest?.length ?? 0) <= UNPAUSED_SIZE_MAX) {
      this.#isPaused = false;
      this.#stream.resume();
    }
    this.#reader.onResumed?.();
  }
}
