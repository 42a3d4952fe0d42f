import type { BudgetShare, Holding } from "../../admission/mod.ts";
import { EMPTY_BYTES, utf8, writeUint32 } from "../../../base/bytes.ts";
import type { Clock } from "../../../io/clock.ts";
import type { ByteStream, HttpField } from "../../../io/net.ts";
import type { BufferPool } from "../../../base/memory/buffer_pool.ts";
import { HTTP2_OUTPUT_BUFFER_SIZE } from "./limits.ts";
import { HeaderTemplate, HpackEncoder } from "./encoder.ts";
import type { FlushQueue } from "./flush_queue.ts";
import { DEFAULT_FRAME_SIZE, type ErrorCode, Flag, FRAME_HEADER_SIZE, FrameType } from "../common/mod.ts";

/**
 * The first buffer is small, because one event may go to a thousand connections, whose buffers must fit into the pool.
 */
const FIRST_BUFFER_SIZE = 2 * 1024;

/**
 * The output of a connection. Frames are gathered in one buffer, which is sent with one write when the connection is
 * flushed. Until the socket has accepted that write, further frames accumulate in the next buffer.
 */
export class FrameWriter {
  readonly encoder: HpackEncoder = new HpackEncoder();
  /** SETTINGS_MAX_FRAME_SIZE of the client. */
  frameSizeMax = DEFAULT_FRAME_SIZE;
  /** Set when HEADERS or DATA are sent. The client's next ping then does not count as excessive (see pings.ts). */
  hasServed = false;
  /** True while the caller is certain to flush afterwards, so that writes need not schedule a flush. */
  isFlushCertain = false;
  /**
   * The connection carries streams whose client may stop reading it for as long as it likes. See
   * `Http2Stream.tryWriteNow`.
   */
  mayPause = false;

  readonly #socket: ByteStream;
  readonly #buffers: BufferPool;
  readonly #budget: BudgetShare;
  readonly #clock: Clock;
  readonly #flushes: FlushQueue;
  readonly #flush: () => void;
  #isFlushScheduled = false;
  #isClosed = false;

  #out: Uint8Array | undefined = undefined;
  #outSize = 0;
  /** The buffer that the socket has not taken in full yet. */
  #inFlight: Uint8Array | undefined = undefined;
  #inFlightSinceMs = 0;
  /** The bytes reserved in the budget for `#inFlight`, and for `#out` while the socket is blocked. */
  #cost = 0;
  /**
   * With `mayPause`, this charges a blocked write to the memory budget's pool for unsent output. The write is then not
   * part of `#cost`.
   */
  #unsent: Holding | undefined = undefined;

  /** Creates the frame writer for `socket`. After frames were buffered, `flush` is called in a microtask. */
  constructor(
    socket: ByteStream,
    buffers: BufferPool,
    budget: BudgetShare,
    clock: Clock,
    flushes: FlushQueue,
    flush: () => void,
  ) {
    this.#socket = socket;
    this.#buffers = buffers;
    this.#budget = budget;
    this.#clock = clock;
    this.#flushes = flushes;
    this.#flush = () => {
      this.#isFlushScheduled = false;
      flush();
    };
  }

  /** Bytes written and not yet handed to the socket. */
  get waitingSize(): number {
    return this.#outSize;
  }

  /** The socket has not taken the last write in full. */
  get isBlocked(): boolean {
    return this.#inFlight !== undefined;
  }

  /** Returns how long the socket has been blocked, or 0 if it is not. */
  blockedMs(nowMs: number): number {
    return this.#inFlight === undefined ? 0 : nowMs - this.#inFlightSinceMs;
  }

  // --- Frames.

  headers(id: number, headers: HeaderTemplate | readonly HttpField[], isEnd: boolean): void {
    const block = headers instanceof HeaderTemplate
      ? this.encoder.encodeTemplate(headers)
      : this.encoder.encode(headers);
    this.hasServed = true;
    const flags = isEnd ? Flag.END_STREAM : 0;
    if (block.length <= this.frameSizeMax) {
      this.frame(FrameType.HEADERS, flags | Flag.END_HEADERS, id, block);
      return;
    }
    for (let start = 0; start < block.length; start += this.frameSizeMax) {
      const end = Math.min(start + this.frameSizeMax, block.length);
      this.frame(
        start === 0 ? FrameType.HEADERS : FrameType.CONTINUATION,
        (start === 0 ? flags : 0) | (end === block.length ? Flag.END_HEADERS : 0),
        id,
        block.subarray(start, end),
      );
    }
  }

  /** Writes `head` followed by `body` as DATA frames. */
  data(id: number, head: Uint8Array, body: Uint8Array): void {
    this.hasServed = true;
    const size = head.length + body.length;
    if (size <= DEFAULT_FRAME_SIZE) {
      const out = this.#reserve(FRAME_HEADER_SIZE + size);
      let position = this.#frameHeader(out, size, FrameType.DATA, 0, id);
      for (let i = 0; i < head.length; i++) out[position++] = head[i];
      out.set(body, position);
      this.#outSize = position + body.length;
      return;
    }
    let sent = -head.length;
    while (sent < body.length) {
      const first = sent < 0 ? head : EMPTY_BYTES;
      const start = sent < 0 ? 0 : sent;
      const end = Math.min(body.length, start + DEFAULT_FRAME_SIZE - first.length);
      const out = this.#reserve(FRAME_HEADER_SIZE + DEFAULT_FRAME_SIZE);
      const position = this.#frameHeader(out, first.length + end - start, FrameType.DATA, 0, id);
      out.set(first, position);
      out.set(body.subarray(start, end), position + first.length);
      this.#outSize = position + first.length + end - start;
      sent = end;
    }
  }

  /**
   * Writes one DATA frame, whose payload of at most `sizeMax` bytes comes from `source.fill`. Returns the payload size.
   */
  filledData(
    id: number,
    sizeMax: number,
    source: { fill(target: Uint8Array, offset: number, sizeMax: number): number },
  ): number {
    const out = this.#reserve(FRAME_HEADER_SIZE + sizeMax);
    const size = source.fill(out, this.#outSize + FRAME_HEADER_SIZE, sizeMax);
    if (size === 0) {
      this.#giveBackIfEmpty(out);
      return 0;
    }
    this.hasServed = true;
    this.#outSize = this.#frameHeader(out, size, FrameType.DATA, 0, id) + size;
    return size;
  }

  endOfData(id: number): void {
    this.hasServed = true;
    this.frame(FrameType.DATA, Flag.END_STREAM, id, EMPTY_BYTES);
  }

  reset(id: number, code: ErrorCode): void {
    this.#number(FrameType.RST_STREAM, id, code);
  }

  windowUpdate(id: number, increment: number): void {
    this.#number(FrameType.WINDOW_UPDATE, id, increment);
  }

  settings(settings: readonly (readonly [setting: number, value: number])[]): void {
    const payload = new Uint8Array(settings.length * 6);
    let position = 0;
    for (const [setting, value] of settings) {
      payload[position + 1] = setting;
      position = writeUint32(payload, position + 2, value);
    }
    this.frame(FrameType.SETTINGS, 0, 0, payload);
  }

  goaway(lastStreamId: number, code: ErrorCode, text: string): void {
    const debug = utf8(text);
    const payload = new Uint8Array(8 + debug.length);
    payload.set(debug, writeUint32(payload, writeUint32(payload, 0, lastStreamId), code));
    this.frame(FrameType.GOAWAY, 0, 0, payload);
  }

  frame(type: number, flags: number, id: number, payload: Uint8Array): void {
    const out = this.#reserve(FRAME_HEADER_SIZE + payload.length);
    let position = this.#frameHeader(out, payload.length, type, flags, id);
    // Most payloads are a few bytes, for which a loop is faster than set().
    for (let i = 0; i < payload.length; i++) out[position++] = payload[i];
    this.#outSize = position;
  }

  #number(type: number, id: number, value: number): void {
    const out = this.#reserve(FRAME_HEADER_SIZE + 4);
    this.#outSize = writeUint32(out, this.#frameHeader(out, 4, type, 0, id), value);
  }

  #frameHeader(out: Uint8Array, length: number, type: number, flags: number, id: number): number {
    const position = this.#outSize;
    out[position] = length >> 16;
    out[position + 1] = length >> 8;
    out[position + 2] = length;
    out[position + 3] = type;
    out[position + 4] = flags;
    out[position + 5] = id >> 24;
    out[position + 6] = id >> 16;
    out[position + 7] = id >> 8;
    out[position + 8] = id;
    return position + FRAME_HEADER_SIZE;
  }

  // --- The buffer and the socket.

  /** The output buffer, with space for `size` more bytes at #outSize. */
  #reserve(size: number): Uint8Array {
    let out = this.#out;
    if (out !== undefined && this.#outSize + size <= out.length) return out;
    if (out !== undefined && this.#inFlight === undefined && out.length >= HTTP2_OUTPUT_BUFFER_SIZE) {
      this.write();
      out = this.#out;
    }
    if (out === undefined) {
      // If a flush is certain, take a full-size buffer: it returns to the pool before another connection needs one.
      const isSmall = size <= FIRST_BUFFER_SIZE && !this.isFlushCertain;
      out = this.#buffers.take(isSmall ? FIRST_BUFFER_SIZE : Math.max(size, HTTP2_OUTPUT_BUFFER_SIZE));
      this.#outSize = 0;
    } else if (this.#outSize + size > out.length) {
      const grown = this.#buffers.take(Math.max(out.length * 2, HTTP2_OUTPUT_BUFFER_SIZE, this.#outSize + size));
      grown.set(out.subarray(0, this.#outSize));
      this.#buffers.give(out);
      out = grown;
    }
    this.#out = out;
    if (this.#inFlight !== undefined) this.#charge(this.#inFlight.length + out.length);
    this.scheduleFlush();
    return out;
  }

  /** Returns an empty buffer to the pool. A flush would skip it, so an idle connection would keep it indefinitely. */
  #giveBackIfEmpty(out: Uint8Array): void {
    if (this.#outSize > 0) return;
    this.#out = undefined;
    this.#buffers.give(out);
  }

  /** Schedules a flush for the end of the current event. */
  scheduleFlush(): void {
    if (this.isFlushCertain || this.#isFlushScheduled || this.#isClosed) return;
    this.#isFlushScheduled = true;
    this.#flushes.add(this.#flush);
  }

  /** Writes the buffered frames to the socket, unless the previous write is still in flight. */
  write(): void {
    if (this.#inFlight !== undefined || this.#out === undefined || this.#outSize === 0) return;
    const out = this.#out;
    const size = this.#outSize;
    this.#out = undefined;
    this.#outSize = 0;
    if (this.#socket.write(out.subarray(0, size))) return void this.#buffers.give(out);
    this.#inFlight = out;
    this.#inFlightSinceMs = this.#clock.monotonicMs();
    if (!this.mayPause) return this.#charge(out.length);
    const copySize = this.#socket.keepCopy?.();
    this.#unsent = this.#budget.holdUnsent(() => this.#socket.destroy());
    this.#unsent.keep(this, copySize ?? out.length);
    if (copySize === undefined) return;
    this.#buffers.give(out);
    this.#inFlight = EMPTY_BYTES;
  }

  /**
   * Writes the buffer if another full frame would not fit. With `mayPause` it writes after each frame's worth of bytes,
   * since whatever the socket does not accept has to be kept.
   */
  writeIfFull(): void {
    const fullSize = this.mayPause
      ? DEFAULT_FRAME_SIZE
      : HTTP2_OUTPUT_BUFFER_SIZE - FRAME_HEADER_SIZE - DEFAULT_FRAME_SIZE;
    if (this.#outSize >= fullSize) this.write();
  }

  /** Releases the buffer of the last write. Call it when the socket has accepted all of that write. */
  taken(): void {
    if (this.#inFlight === undefined) return;
    this.#buffers.give(this.#inFlight);
    this.#inFlight = undefined;
    this.#unsent = this.#unsent?.end();
    this.#charge(0);
  }

  /** Discards all unsent output and releases its memory. Call it when the socket has closed. */
  close(): void {
    this.#isClosed = true;
    this.#inFlight = undefined;
    this.#out = undefined;
    this.#outSize = 0;
    this.#unsent = this.#unsent?.end();
    this.#charge(0);
  }

  #charge(cost: number): void {
    this.#budget.reserve(cost - this.#cost);
    this.#cost = cost;
  }
}
