/** A byte stream between two threads, through one ring in shared memory for each direction. */

import { SharedRing, sharedRingMemory } from "../../base/memory/shared_ring.ts";
import type { ByteStream, ByteStreamListener, StreamSecurity } from "../net.ts";
import type { Waker } from "../threads.ts";

/** A ring holds several batches of a busy leader. The system provides its pages on first use. */
const STREAM_RING_SIZE = 1024 * 1024;
/** The most bytes in one call of `onData`. The writer can use their space again after each such call. */
const DELIVERED_SIZE_MAX = 256 * 1024;

/** The cells of an end's signals. The other end increments the first to wake it, and sets the second in `end`. */
const BELL = 0;
const HAS_INPUT_ENDED = 1;
const SIGNALS_SIZE = 64;

/** The shared memory of one end of a stream. It can be sent to another thread. */
export interface SharedStreamEnd {
  readonly input: SharedArrayBuffer;
  readonly output: SharedArrayBuffer;
  readonly ownSignals: Int32Array;
  readonly otherSignals: Int32Array;
}

export function sharedStreamEnds(ringSize: number = STREAM_RING_SIZE): [SharedStreamEnd, SharedStreamEnd] {
  const input = sharedRingMemory(ringSize);
  const output = sharedRingMemory(ringSize);
  const [ownSignals, otherSignals] = [0, 1].map(() => new Int32Array(new SharedArrayBuffer(SIGNALS_SIZE)));
  return [
    { input, output, ownSignals, otherSignals },
    { input: output, output: input, ownSignals: otherSignals, otherSignals: ownSignals },
  ];
}

export interface SharedStreamParts {
  readonly end: SharedStreamEnd;
  readonly waker: Waker;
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
    parts.waker.wait(parts.end.ownSignals, 0, this.#onWake);
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  listen(listener: ByteStreamListener): void {
    const isFirst = this.#listener === undefined;
    this.#listener = listener;
    if (!isFirst) return;
    if (this.#isClosed) this.#tellClose();
    else this.#wake(this.#parts.end.ownSignals);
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

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#wake(this.#parts.end.ownSignals);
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
      this.#wake(this.#parts.end.otherSignals);
    }
    this.#rest = size === rest.length ? undefined : rest.subarray(size);
    return this.#rest === undefined;
  }

  #sendEnd(): void {
    const { otherSignals } = this.#parts.end;
    Atomics.store(otherSignals, HAS_INPUT_ENDED, 1);
    this.#wake(otherSignals);
  }

  #wake(signals: Int32Array): void {
    Atomics.add(signals, BELL, 1);
    this.#parts.waker.wake(signals);
  }

  readonly #onWake = (): void => {
    if (this.#isClosed) return;
    const { end: { ownSignals }, waker } = this.#parts;
    // The bell is read before the rings. A later change rings it again, so the wait below cannot miss that change.
    const heard = Atomics.load(ownSignals, BELL);
    if (this.#rest !== undefined && this.#writeRest()) {
      if (this.#isEnding) this.#sendEnd();
      this.#listener?.onDrain();
    }
    this.#deliver();
    if (!this.#isClosed) waker.wait(ownSignals, heard, this.#onWake);
  };

  get #isReading(): boolean {
    return this.#listener !== undefined && !this.#isPaused && !this.#isClosed;
  }

  /** Delivers what the ring holds now. Later bytes wait for the next wake-up, so a fast writer cannot keep the thread. */
  #deliver(): void {
    const { ownSignals, otherSignals } = this.#parts.end;
    const input = this.#input;
    // The end is read before the ring, so that no byte can arrive after it.
    const hasEnded = Atomics.load(ownSignals, HAS_INPUT_ENDED) === 1;
    let left = input.size - input.room;
    while (left > 0 && this.#isReading) {
      const bytes = input.peek(Math.min(left, DELIVERED_SIZE_MAX));
      this.#listener!.onData(bytes);
      input.release(bytes.length);
      left -= bytes.length;
      if (input.takeRoomWish()) this.#wake(otherSignals);
    }
    if (!hasEnded || left > 0 || this.#hasToldEnd || !this.#isReading) return;
    this.#hasToldEnd = true;
    this.#listener!.onEnd();
  }

  #close(): void {
    this.#isClosed = true;
    this.#rest = undefined;
    // The pending wait would keep this stream and its rings in memory.
    this.#wake(this.#parts.end.ownSignals);
    if (this.#listener !== undefined) this.#tellClose();
  }

  #tellClose(): void {
    queueMicrotask(() => this.#listener!.onClose(this.#closeError));
  }
}
