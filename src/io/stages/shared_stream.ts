/** A byte stream between two threads, through one ring in shared memory for each direction. */

import { SharedRing, sharedRingMemory } from "../../base/memory/shared_ring.ts";
import type { ByteStream, ByteStreamListener, StreamSecurity } from "../net.ts";
import type { Bell } from "./bell.ts";

/** A ring holds several batches of a busy leader. The system provides its pages on first use. */
const STREAM_RING_SIZE = 1024 * 1024;
/** The most bytes in one call of `onData`. The writer can use their space again after each such call. */
const DELIVERED_SIZE_MAX = 256 * 1024;

/** The shared memory of one end of a stream. It can be sent to another thread. */
export interface SharedStreamEnd {
  readonly input: SharedArrayBuffer;
  readonly output: SharedArrayBuffer;
  /** One integer each, which the writer sets to 1 after its last byte. */
  readonly hasInputEnded: Int32Array;
  readonly hasOutputEnded: Int32Array;
}

export function sharedStreamEnds(ringSize: number = STREAM_RING_SIZE): [SharedStreamEnd, SharedStreamEnd] {
  const input = sharedRingMemory(ringSize);
  const output = sharedRingMemory(ringSize);
  const [hasInputEnded, hasOutputEnded] = [0, 1].map(() => new Int32Array(new SharedArrayBuffer(4)));
  return [
    { input, output, hasInputEnded, hasOutputEnded },
    { input: output, output: input, hasInputEnded: hasOutputEnded, hasOutputEnded: hasInputEnded },
  ];
}

export interface SharedStreamParts {
  readonly end: SharedStreamEnd;
  readonly bell: Bell;
  readonly remoteAddress: string;
  readonly security?: StreamSecurity;
  /** Called once if this end is destroyed. The owner must then have `onOtherClosed` called at the other end. */
  readonly onDestroyed: () => void;
}

export class SharedStream implements ByteStream {
  readonly remoteAddress: string;
  readonly security: StreamSecurity | undefined;
  readonly #parts: SharedStreamParts;
  readonly #input: SharedRing;
  readonly #output: SharedRing;
  #listener: ByteStreamListener | undefined = undefined;
  /** The part of the last write that did not fit into the ring. */
  #rest: Uint8Array | undefined = undefined;
  #isEnding = false;
  #isPaused = false;
  #hasToldEnd = false;
  #isClosed = false;
  #closeError: Error | undefined = undefined;

  constructor(parts: SharedStreamParts) {
    this.remoteAddress = parts.remoteAddress;
    this.security = parts.security;
    this.#parts = parts;
    this.#input = new SharedRing(parts.end.input);
    this.#output = new SharedRing(parts.end.output);
    parts.bell.listeners.add(this.#onRing);
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  listen(listener: ByteStreamListener): void {
    const isFirst = this.#listener === undefined;
    this.#listener = listener;
    if (!isFirst) return;
    if (this.#isClosed) this.#tellClose();
    else this.#parts.bell.ringOwn();
  }

  write(bytes: Uint8Array): boolean {
    if (this.#isClosed || this.#isEnding) return true;
    this.#rest = bytes;
    return this.#writeRest();
  }

  keepCopy(): number {
    this.#rest = this.#rest!.slice();
    return this.#rest.length;
  }

  end(): void {
    if (this.#isClosed || this.#isEnding) return;
    this.#isEnding = true;
    if (this.#rest === undefined) this.#sendEnd();
  }

  destroy(): void {
    if (this.#isClosed) return;
    this.#close();
    this.#parts.onDestroyed();
  }

  /** Like `destroy`, but the listener is told the reason. */
  fail(error: Error): void {
    if (this.#isClosed) return;
    this.#closeError = error;
    this.destroy();
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#parts.bell.ringOwn();
  }

  /** Closes this end because the other has closed. A listener that is reading first gets what the ring still holds. */
  onOtherClosed(error: Error | undefined): void {
    this.#deliver();
    if (this.#isClosed) return;
    this.#closeError = error;
    this.#close();
  }

  /** Copies as much of the last write as the ring takes. Returns whether that was all. */
  #writeRest(): boolean {
    const output = this.#output;
    const rest = this.#rest!;
    // The space is read again after the request for a wake-up, because the reader may have emptied the ring before it.
    if (output.room < rest.length) output.awaitRoom();
    const size = Math.min(output.room, rest.length);
    if (size > 0) {
      output.write(rest, size);
      this.#parts.bell.ringOther();
    }
    this.#rest = size === rest.length ? undefined : rest.subarray(size);
    return this.#rest === undefined;
  }

  #sendEnd(): void {
    Atomics.store(this.#parts.end.hasOutputEnded, 0, 1);
    this.#parts.bell.ringOther();
  }

  readonly #onRing = (): void => {
    if (this.#rest !== undefined && this.#writeRest()) {
      if (this.#isEnding) this.#sendEnd();
      this.#listener?.onDrain();
    }
    this.#deliver();
  };

  get #isReading(): boolean {
    return this.#listener !== undefined && !this.#isPaused && !this.#isClosed;
  }

  /** Delivers what the ring holds now. Later bytes wait for the next wake-up, so a fast writer cannot keep the thread. */
  #deliver(): void {
    const input = this.#input;
    // The end is read before the ring, so that no byte can arrive after it.
    const hasEnded = Atomics.load(this.#parts.end.hasInputEnded, 0) === 1;
    let left = input.size - input.room;
    while (left > 0 && this.#isReading) {
      const bytes = input.peek(Math.min(left, DELIVERED_SIZE_MAX));
      this.#listener!.onData(bytes);
      input.release(bytes.length);
      left -= bytes.length;
      if (input.takeRoomWish()) this.#parts.bell.ringOther();
    }
    if (!hasEnded || left > 0 || this.#hasToldEnd || !this.#isReading) return;
    this.#hasToldEnd = true;
    this.#listener!.onEnd();
  }

  #close(): void {
    this.#isClosed = true;
    this.#rest = undefined;
    this.#parts.bell.listeners.delete(this.#onRing);
    if (this.#listener !== undefined) this.#tellClose();
  }

  #tellClose(): void {
    queueMicrotask(() => this.#listener!.onClose(this.#closeError));
  }
}
