import type { BudgetShare, Scheduler, UnreadInput } from "../../admission/mod.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { copyBytes, uninitializedBytes } from "../../../base/memory/native_bytes.ts";
import { ConnectionError } from "./connection_error.ts";
import type { FrameHandler } from "./frame_handler.ts";
import { CLIENT_PREFACE, DEFAULT_FRAME_SIZE, ErrorCode, FRAME_HEADER_SIZE, FrameType, readId } from "../common/mod.ts";

/** Less input than this waits without pausing the socket, which would cost two system calls. */
const HTTP2_READ_AHEAD_SIZE = 16 * 1024;

/** Splits the input of a connection into frames, and yields when the client's time slice ends. */
export class FrameReader {
  /** Whether received input has been set aside for `readRest` to process later. */
  isDeferred = false;
  readonly #handler: FrameHandler;
  readonly #budget: BudgetShare;
  readonly #scheduler: Scheduler;
  #prefaceSize = 0;
  /** Input that is not processed yet: a partial frame, or frames that were deferred. */
  #rest: Uint8Array = EMPTY_BYTES;
  #restSize = 0;
  /** The size of the whole buffer of which `#rest` is a view. */
  #heldSize = 0;
  readonly #unread: UnreadInput;
  #isStopped = false;

  /** `onEvict` is called if the memory budget evicts the buffered input. It must end the connection. */
  constructor(handler: FrameHandler, budget: BudgetShare, scheduler: Scheduler, onEvict: () => void) {
    this.#unread = budget.unreadInput(onEvict);
    this.#handler = handler;
    this.#budget = budget;
    this.#scheduler = scheduler;
  }

  read(bytes: Uint8Array): void {
    let position = 0;
    if (this.#prefaceSize < CLIENT_PREFACE.length) position = this.#readPreface(bytes);
    if (this.#restSize > 0) position = this.#completeRest(bytes, position);
    if (position < bytes.length) {
      position = this.#readFrames(bytes, position, bytes.length);
      if (position < bytes.length && !this.#isStopped) this.keep(bytes, position);
    }
    // Free the reassembly buffer, since the connection may now be idle for a long time.
    if (this.#restSize === 0 && this.#rest.length > 0) this.#setRest(EMPTY_BYTES);
  }

  /** Processes the deferred input. */
  readRest(): void {
    this.isDeferred = false;
    const rest = this.#rest.subarray(0, this.#restSize);
    const heldSize = this.#heldSize;
    this.#setRest(EMPTY_BYTES);
    this.#restSize = 0;
    const start = this.#prefaceSize < CLIENT_PREFACE.length ? this.#readPreface(rest) : 0;
    const position = this.#readFrames(rest, start, rest.length);
    if (position === rest.length || this.#isStopped) return;
    if (!this.isDeferred) return this.keep(rest, position);
    // Keep a view. Copying the rest in each time slice could turn one read into a hundred megabytes of garbage.
    this.#setRest(rest.subarray(position), heldSize);
    this.#restSize = rest.length - position;
  }

  /** Whether so much input waits that the socket has to be paused. */
  get isFull(): boolean {
    return this.#restSize >= HTTP2_READ_AHEAD_SIZE;
  }

  /** Keeps input for later. */
  keep(bytes: Uint8Array, position: number): void {
    const size = bytes.length - position;
    this.#makeRoom(this.#restSize + size);
    copyBytes(bytes, position, bytes.length, this.#rest, this.#restSize);
    this.#restSize += size;
  }

  /** Stops reading, and discards the buffered input. */
  stop(): void {
    this.#isStopped = true;
    this.#setRest(EMPTY_BYTES);
    this.#restSize = 0;
  }

  #readPreface(bytes: Uint8Array): number {
    const size = Math.min(bytes.length, CLIENT_PREFACE.length - this.#prefaceSize);
    for (let i = 0; i < size; i++) {
      if (bytes[i] !== CLIENT_PREFACE[this.#prefaceSize++]) {
        throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, "bogus greeting");
      }
    }
    return size;
  }

  /** Adds to the kept part of a frame until it is whole, processes it, and returns where `bytes` continues. */
  #completeRest(bytes: Uint8Array, position: number): number {
    while (true) {
      let wanted = FRAME_HEADER_SIZE;
      if (this.#restSize >= FRAME_HEADER_SIZE) wanted += frameLength(this.#rest, 0);
      if (this.#restSize === wanted) break;
      if (position === bytes.length) return position;
      const size = Math.min(wanted - this.#restSize, bytes.length - position);
      this.#makeRoom(this.#restSize + size);
      copyBytes(bytes, position, position + size, this.#rest, this.#restSize);
      this.#restSize += size;
      position += size;
    }
    const size = this.#restSize;
    this.#restSize = 0;
    this.#readFrames(this.#rest, 0, size);
    return position;
  }

  /**
   * Grows the buffer of unprocessed input to at least `size` bytes. It grows as bytes arrive, regardless of the length
   * that a frame announces.
   */
  #makeRoom(size: number): void {
    if (this.#rest.length >= size) return;
    const grown = uninitializedBytes(Math.max(size, this.#rest.length * 2));
    copyBytes(this.#rest, 0, this.#restSize, grown, 0);
    this.#setRest(grown);
  }

  #setRest(rest: Uint8Array, heldSize = rest.length): void {
    this.#unread.set(heldSize - this.#budget.reservedSize);
    this.#heldSize = heldSize;
    this.#rest = rest;
  }

  /** Processes whole frames; returns the position after the last. */
  #readFrames(bytes: Uint8Array, position: number, end: number): number {
    while (end - position >= FRAME_HEADER_SIZE && !this.#isStopped) {
      const length = frameLength(bytes, position);
      const start = position + FRAME_HEADER_SIZE;
      const next = start + length;
      if (next > end) break;
      const type = bytes[position + 3];
      this.#handler.take(bytes, start, length, type, bytes[position + 4], readId(bytes, position + 5));
      position = next;
      // Skip the time check between a request's HEADERS and DATA frames, which saves reading the clock.
      if (type === FrameType.HEADERS && position + 3 < end && bytes[position + 3] === FrameType.DATA) continue;
      if (position < end && this.#scheduler.isTimeUp()) {
        this.isDeferred = true;
        break;
      }
    }
    return position;
  }
}

function frameLength(bytes: Uint8Array, position: number): number {
  const length = bytes[position] << 16 | bytes[position + 1] << 8 | bytes[position + 2];
  if (length > DEFAULT_FRAME_SIZE) throw new ConnectionError(ErrorCode.FRAME_SIZE_ERROR, "frame too large");
  return length;
}
