/**
 * The output of a connection. System calls dominate the cost of a response, so small writes are gathered in a buffer,
 * which is flushed in a microtask. All bytes passed to `chunk` until then form one HTTP chunk:
 *
 *     0000a3f1 CRLF   eight digits, filled in when the chunk is complete
 *     ...             whatever was written meanwhile, each piece copied here and nowhere else
 *     CRLF
 *
 * A segment is one write to the stream: a buffer, or bytes that are sent without a copy.
 */

import { assert } from "../../base/assert.ts";
import { BufferPool } from "../../base/memory/buffer_pool.ts";
import { copyBytes } from "../../base/memory/native_bytes.ts";
import type { Clock } from "../../io/clock.ts";
import type { ByteStream, HttpField } from "../../io/net.ts";
import type { Holding } from "../admission/mod.ts";
import { CR, LF, SPACE } from "./head_reader.ts";
import { Watchdog } from "./watchdog.ts";

/** A writer must pause when more than HTTP1_HIGH_WATER bytes are pending, and may continue at LOW_WATER. */
export const HTTP1_HIGH_WATER = 256 * 1024;
const LOW_WATER = 64 * 1024;
/** Bytes gathered for one write; a larger piece gets a buffer of its own. */
const HTTP1_BUFFER_SIZE = 64 * 1024;
/** `Output.share` copies pieces up to this size into the buffer, and sends larger ones without a copy. */
const COPIED_SIZE_MAX = 48 * 1024;
/** Shared bytes are written in segments of at most this size, so that the progress of a slow client is visible. */
const SHARED_SEGMENT_SIZE_MAX = 256 * 1024;
/** How many outputs of a group may buffer at the same time. That is enough for a leader's streams to its peers. */
const GATHERING_COUNT_MAX = 16;

const COLON = 58;
const QUESTION_MARK = 63;
const FIELD_PUNCTUATION_SIZE = 4;
const CHUNK_HEAD_SIZE = 10;
const CHUNK_TAIL_SIZE = 2;
const HEX_DIGITS = new TextEncoder().encode("0123456789abcdef");

/** The events of an `Output`. They are never delivered from within a writer's call to that output. */
export interface OutputListener {
  /** The pending bytes have fallen to the size that was passed to `awaitDrain`. */
  onDrained(): void;
  /** Called when all output has been sent, including the end of the stream. */
  onEnded(): void;
  /** Called when the socket has accepted no output for `Output.writeMs`. */
  onWriteTimeout(): void;
}

interface Segment {
  readonly bytes: Uint8Array;
  /** The pooled buffer that holds `bytes`, if it can be reused once they are sent. */
  buffer: Uint8Array | undefined;
}

const buffers = new BufferPool();

/**
 * The outputs of one server or client, which are flushed together in a microtask. When an event goes to thousands of
 * connections in a row, the earlier outputs are written early, so that a few buffers serve them all.
 */
export class OutputGroup {
  readonly clock: Clock;
  #due: Output[] = [];

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Schedules a flush for an output that has buffered bytes, or that must notify its listener. */
  add(output: Output): void {
    const count = this.#due.push(output);
    if (count === 1) queueMicrotask(this.#flush);
    else if (count > GATHERING_COUNT_MAX) this.#due[count - 1 - GATHERING_COUNT_MAX].writeNow();
  }

  readonly #flush = (): void => {
    const due = this.#due;
    this.#due = [];
    for (const output of due) output.flush();
  };
}

export class Output {
  /** The total number of bytes that the socket has accepted. */
  sentSize = 0;
  /**
   * If set, output that waits for a blocked client is charged to the memory budget, through the `Holding` that this
   * function returns.
   */
  holdUnsent: (() => Holding) | undefined = undefined;
  /** How long a write that begins from now on may stay blocked before `onWriteTimeout` is called. */
  writeMs = Infinity;
  readonly #stream: ByteStream;
  readonly #group: OutputGroup;
  readonly #listener: OutputListener;
  #timeout: Watchdog | undefined = undefined;
  #unsent: Holding | undefined = undefined;

  #buffer: Uint8Array | undefined = undefined;
  #size = 0;
  /** The offset of the open chunk in the buffer, or -1 if no chunk is open. */
  #chunkStart = -1;
  /** Complete segments in order. The stream may still be writing the first one. */
  readonly #segments: Segment[] = [];
  #queuedSize = 0;

  #isBlocked = false;
  #state: "open" | "ending" | "ended" | "closed" = "open";
  /** `onDrained` is called once the unsent bytes have fallen to this size. It is negative if no writer waits. */
  #drainSize = -1;

  constructor(stream: ByteStream, group: OutputGroup, listener: OutputListener) {
    this.#stream = stream;
    this.#group = group;
    this.#listener = listener;
  }

  /** Bytes that the stream has not taken. */
  get pendingSize(): number {
    return this.#queuedSize + this.#size;
  }

  /** Whether the socket accepts no more output until the remote side reads. */
  get isBlocked(): boolean {
    return this.#isBlocked;
  }

  /** Sends ASCII or Latin-1 text; characters beyond become "?". */
  text(text: string): void {
    this.#closeChunk();
    const buffer = this.#reserve(text.length);
    this.#size = putText(buffer, this.#size, text);
  }

  /** Sends header field lines. CR, LF and NUL in a value are replaced by spaces. */
  fields(fields: readonly HttpField[]): void {
    this.#closeChunk();
    let size = 0;
    for (const field of fields) size += field[0].length + field[1].length + FIELD_PUNCTUATION_SIZE;
    const buffer = this.#reserve(size);
    let at = this.#size;
    for (const field of fields) {
      const value = field[1];
      at = putText(buffer, at, field[0]);
      buffer[at++] = COLON;
      buffer[at++] = SPACE;
      for (let i = 0; i < value.length; i++) {
        const code = value.charCodeAt(i);
        buffer[at++] = code > 0xff ? QUESTION_MARK : code === CR || code === LF || code === 0 ? SPACE : code;
      }
      buffer[at++] = CR;
      buffer[at++] = LF;
    }
    this.#size = at;
  }

  /** Copies `bytes` into the output buffer, without chunk framing. */
  bytes(bytes: Uint8Array): void {
    this.#closeChunk();
    this.#reserve(bytes.length).set(bytes, this.#size);
    this.#size += bytes.length;
  }

  /** Copies `bytes` into the output buffer with chunked transfer encoding. Consecutive calls may share one chunk. */
  chunk(bytes: Uint8Array): void {
    if (bytes.length > HTTP1_BUFFER_SIZE) return this.#largeChunk(bytes);
    const size = bytes.length + CHUNK_TAIL_SIZE;
    if (this.#chunkStart < 0 || this.#size + size > this.#buffer!.length) {
      this.#closeChunk();
      this.#reserve(CHUNK_HEAD_SIZE + size);
      this.#chunkStart = this.#size;
      this.#size += CHUNK_HEAD_SIZE;
    }
    this.#buffer!.set(bytes, this.#size);
    this.#size += bytes.length;
  }

  /** Sends the bytes without copying them. They must not change while they are pending. */
  give(bytes: Uint8Array): void {
    this.#closeSegment();
    this.#segments.push({ bytes, buffer: undefined });
    this.#queuedSize += bytes.length;
    this.#flushLater();
  }

  /**
   * Sends immutable bytes, which other outputs may send too. While the socket is blocked, they are queued by reference
   * instead of being copied. Returns false if the writer must stop until `onDrained`.
   */
  share(bytes: Uint8Array): boolean {
    if (this.#size + bytes.length > COPIED_SIZE_MAX) this.writeNow();
    if (!this.#isBlocked && bytes.length <= COPIED_SIZE_MAX) {
      this.bytes(bytes);
      return true;
    }
    for (let at = 0; at < bytes.length; at += SHARED_SEGMENT_SIZE_MAX) {
      this.give(bytes.subarray(at, at + SHARED_SEGMENT_SIZE_MAX));
    }
    this.writeNow();
    if (!this.#isBlocked) return true;
    this.#count(bytes.buffer, bytes.buffer.byteLength);
    this.#drainSize = 0;
    return false;
  }

  /** Requests a call of `onDrained` once at most `size` bytes are pending. */
  awaitDrain(size: number): void {
    this.#drainSize = size;
    this.#flushLater();
  }

  /** Returns true if the writer may continue, or false if so much is unsent that it has to wait for `onDrained`. */
  continueOrAwaitDrain(): boolean {
    if (this.pendingSize <= HTTP1_HIGH_WATER) return true;
    this.#drainSize = LOW_WATER;
    return false;
  }

  /** Ends the stream after what is pending; nothing may follow. */
  end(): void {
    if (this.#state !== "open") return;
    this.#state = "ending";
    this.#flushLater();
  }

  /** Must be called when the stream has finished the write that blocked it. */
  drained(): void {
    if (!this.#isBlocked) return;
    this.#isBlocked = false;
    this.#timeout?.stop();
    this.#unsent?.noteProgress();
    this.#release(this.#segments.shift()!);
    this.flush();
  }

  /** Discards all unsent output and cancels the write timeout. Call it when the connection has closed. */
  close(): void {
    this.#state = "closed";
    this.#isBlocked = false;
    this.#timeout?.stop();
    this.#unsent = this.#unsent?.end();
    this.#segments.length = this.#size = this.#queuedSize = 0;
    this.#chunkStart = -1;
    this.#buffer = undefined;
  }

  /** Writes as much as the stream accepts, without waiting for the group's flush. It does not call the listener. */
  writeNow(): void {
    if (this.#isBlocked) return;
    this.#closeSegment();
    for (const segments = this.#segments; segments.length > 0; this.#release(segments.shift()!)) {
      if (!this.#stream.write(segments[0].bytes)) return this.#block(segments[0]);
    }
    this.#unsent = this.#unsent?.end();
  }

  /** Writes pending bytes and notifies the listener. `OutputGroup` calls it. */
  flush(): void {
    if (this.#state === "closed") return;
    this.writeNow();
    if (this.#state === "ending" && !this.#isBlocked) {
      this.#state = "ended";
      this.#stream.end();
      this.#listener.onEnded();
    }
    if (this.#drainSize < this.pendingSize) return;
    this.#drainSize = -1;
    this.#listener.onDrained();
  }

  /**
   * Writes a chunk one buffer at a time. While the socket keeps up, every piece passes through the same buffer, which
   * stays in the CPU's cache. Copying a leader's batch of entries into a buffer of its own took three times as long.
   */
  #largeChunk(bytes: Uint8Array): void {
    this.text(`${bytes.length.toString(16).padStart(CHUNK_HEAD_SIZE - 2, "0")}\r\n`);
    for (let at = 0; at < bytes.length;) {
      if (this.#size === this.#buffer!.length) this.writeNow();
      const buffer = this.#reserve(1);
      const end = Math.min(bytes.length, at + buffer.length - this.#size);
      copyBytes(bytes, at, end, buffer, this.#size);
      this.#size += end - at;
      at = end;
    }
    this.text("\r\n");
  }

  #flushLater(): void {
    if (!this.#isBlocked) this.#group.add(this);
  }

  #block(segment: Segment): void {
    this.#isBlocked = true;
    if (this.writeMs !== Infinity) {
      (this.#timeout ??= new Watchdog(this.#group.clock, () => this.#listener.onWriteTimeout())).start(this.writeMs);
    }
    if (segment.buffer?.length !== HTTP1_BUFFER_SIZE) return;
    // Let the stream copy the unsent bytes, or thousands of paused clients would each keep a whole buffer.
    const copySize = this.#stream.keepCopy?.();
    this.#count(segment, copySize ?? HTTP1_BUFFER_SIZE);
    if (copySize === undefined) return;
    buffers.give(segment.buffer);
    segment.buffer = undefined;
  }

  #count(owner: object, size: number): void {
    if (this.holdUnsent !== undefined) (this.#unsent ??= this.holdUnsent()).keep(owner, size);
  }

  /** Makes space in the current buffer, or in a new one. */
  #reserve(size: number): Uint8Array {
    assert(this.#state === "open", "nothing is sent after the end");
    if (this.#buffer !== undefined && this.#size + size <= this.#buffer.length) return this.#buffer;
    this.#closeSegment();
    this.#flushLater();
    return this.#buffer = buffers.take(Math.max(size, HTTP1_BUFFER_SIZE));
  }

  #closeChunk(): void {
    const start = this.#chunkStart;
    if (start < 0) return;
    const buffer = this.#buffer!;
    let rest = this.#size - start - CHUNK_HEAD_SIZE;
    for (let i = start + CHUNK_HEAD_SIZE - 3; i >= start; i--) {
      buffer[i] = HEX_DIGITS[rest & 15];
      rest >>>= 4;
    }
    buffer[start + CHUNK_HEAD_SIZE - 2] = CR;
    buffer[start + CHUNK_HEAD_SIZE - 1] = LF;
    buffer[this.#size++] = CR;
    buffer[this.#size++] = LF;
    this.#chunkStart = -1;
  }

  #closeSegment(): void {
    this.#closeChunk();
    const buffer = this.#buffer;
    if (buffer === undefined) return;
    if (this.#size > 0) this.#segments.push({ bytes: buffer.subarray(0, this.#size), buffer });
    this.#queuedSize += this.#size;
    this.#size = 0;
    this.#buffer = undefined;
  }

  #release({ bytes, buffer }: Segment): void {
    this.#queuedSize -= bytes.length;
    this.sentSize += bytes.length;
    if (buffer !== undefined) buffers.give(buffer);
  }
}

/** Returns the position after the text. */
function putText(buffer: Uint8Array, at: number, text: string): number {
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    buffer[at++] = code > 0xff ? QUESTION_MARK : code;
  }
  return at;
}
