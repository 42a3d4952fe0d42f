import type { BudgetShare, Scheduler, UnreadInput } from "../../admission/mod.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { ConnectionError } from "./connection_error.ts";
import type { FrameHandler } from "./frame_handler.ts";
import { CLIENT_PREFACE, DEFAULT_FRAME_SIZE, ErrorCode, FRAME_HEADER_SIZE, FrameType, readId } from "../common/mod.ts";

/** Less input than this waits without pausing the socket, which would cost two system calls. */
const HTTP2_READ_AHEAD_SIZE = 16 * 1024;

/** Cuts the input of a connection into frames, however its bytes arrive, and stops when its time is up. */
export class FrameReader {
  /** Input is left over for `readRest`. */
  isDeferred = false;
  readonly #handler: FrameHandler;
  readonly #budget: BudgetShare;
  readonly #scheduler: Scheduler;
  #prefaceSize = 0;
  /** Input not yet processed: a part of a frame, or what a turn left over. */
  #rest: Uint8Array = EMPTY_BYTES;
  #restSize = 0;
  /** Bytes of the buffer of which the rest is a part. */
  #heldSize = 0;
  readonly #unread: UnreadInput;
  #isStopped = false;

  /** `onEvict` has to end the connection: see `BudgetShare.unreadInput`. */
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
    // The buffer of a frame is given up again: the connection may now be idle for long.
    if (this.#restSize === 0 && this.#rest.length > 0) this.#setRest(EMPTY_BYTES);
  }

  /** Continues with what the last turn left over. */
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
    // The rest stays where it is. A copy in each turn would make a hundred megabytes of garbage out of one read.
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
    this.#rest.set(position === 0 ? bytes : bytes.subarray(position), this.#restSize);
    this.#restSize += size;
  }

  /** Nothing more is read, not even what is here already. */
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
      this.#rest.set(bytes.subarray(position, position + size), this.#restSize);
      this.#restSize += size;
      position += size;
    }
    const size = this.#restSize;
    this.#restSize = 0;
    this.#readFrames(this.#rest, 0, size);
    return position;
  }

  /** The buffer grows as bytes arrive, whatever length a frame announces. */
  #makeRoom(size: number): void {
    if (this.#rest.length >= size) return;
    const grown = new Uint8Array(Math.max(size, this.#rest.length * 2));
    grown.set(this.#rest.subarray(0, this.#restSize));
    this.#setRest(grown);
  }

  #setRest(rest: Uint8Array, heldSize = rest.length): void {
    this.#unread.set(heldSize - this.#budget.reservedSize);
    this.#heldSize = heldSize;
    this.#rest = rest;
  }

  /** Processes whole frames; returns the position behind the last. */
  #readFrames(bytes: Uint8Array, position: number, end: number): number {
    while (end - position >= FRAME_HEADER_SIZE && !this.#isStopped) {
      const length = frameLength(bytes, position);
      const start = position + FRAME_HEADER_SIZE;
      const next = start + length;
      if (next > end) break;
      const type = bytes[position + 3];
      this.#handler.take(bytes, start, length, type, bytes[position + 4], readId(bytes, position + 5));
      position = next;
      // The clock is read once for the two frames of a request.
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
