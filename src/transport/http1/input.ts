import { concatBytes } from "../../base/bytes.ts";
import type { ByteStream } from "../../io/net.ts";

/** This much input is buffered without pausing the socket. Pausing costs a system call, and hides a disconnect. */
const UNPAUSED_SIZE_MAX = 1024;

/** The reader of a connection's input. */
export interface InputReader {
  /** Whether the reader accepts input now. */
  readonly isReading: boolean;
  /** Consumes input from `at`, and returns the position reached. That is before the end if the reader has stopped. */
  take(bytes: Uint8Array, at: number): number;
  /** Called after `resume`, once the reader has consumed as much of the buffered input as it wants. */
  onResumed?(): void;
}

/**
 * Hands a connection's input to a reader that may stop in the middle of it. The rest is held, and the stream paused.
 */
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

  /** Takes the bytes that `ByteStreamListener.onData` has received. */
  receive(bytes: Uint8Array): void {
    if (this.#rest !== undefined) this.#rest = concatBytes([this.#rest, bytes]);
    else {
      const end = this.#reader.isReading ? this.#reader.take(bytes, 0) : 0;
      if (end === bytes.length) return;
      this.#rest = new Uint8Array(bytes.subarray(end));
      // The reader may have stopped and resumed during `take`, before `#rest` was set. It must still get the rest.
      if (this.#reader.isReading) this.resume();
    }
    if (this.#rest.length > UNPAUSED_SIZE_MAX) this.pause();
  }

  /** Pauses the stream until `resume`. */
  pause(): void {
    this.#isPaused = true;
    this.#stream.pause();
  }

  /** Lets the reader take input again. Buffered input is delivered in a microtask, never from within this call. */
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
