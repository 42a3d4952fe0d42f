import { reportFault } from "../call/mod.ts";
import { HTTP2_OUTPUT_BUFFER_SIZE } from "./limits.ts";
import type { FrameWriter } from "./frame_writer.ts";
import { DEFAULT_WINDOW_SIZE } from "../common/mod.ts";
import type { SendQueue } from "./send_queue.ts";

/** One call of `SendTurns.take` stops once it has written this many bytes to the connection. */
export const HTTP2_TURN_WRITE_MAX = 256 * 1024;
/** The bytes that one stream may send before the next stream gets its turn. */
const HTTP2_SLICE_SIZE = 16 * 1024;

/**
 * Tracks a connection's send window, and chooses the stream that sends next. A small message on a stream without a
 * queue goes straight to the output. Streams with a queue send one slice each, round robin, so that a large response
 * does not delay the others.
 */
export class SendTurns {
  /** The connection's flow-control window for sending. */
  window = DEFAULT_WINDOW_SIZE;
  /** The total bytes sent from the streams' queues. */
  sentSize = 0;
  readonly #writer: FrameWriter;
  #first: SendQueue | undefined = undefined;
  #last: SendQueue | undefined = undefined;

  constructor(writer: FrameWriter) {
    this.#writer = writer;
  }

  /** Whether a stream is waiting for its turn, and the window and the socket allow sending. */
  get isWaiting(): boolean {
    return this.#first !== undefined && this.window > 0 && !this.#writer.isBlocked;
  }

  /** Whether a message of `size` may go to the output ahead of the streams that wait for their turn. */
  hasRoomFor(size: number): boolean {
    if (size > this.window) return false;
    if (this.#writer.isBlocked && this.#writer.waitingSize + size > HTTP2_OUTPUT_BUFFER_SIZE) return false;
    // While others wait and window is scarce, every stream waits for its turn, so that none starves.
    return this.#first === undefined || this.window - size >= HTTP2_OUTPUT_BUFFER_SIZE;
  }

  /** Sends a message at once. Only after `hasRoomFor`, and within the stream's own window. */
  send(stream: SendQueue, head: Uint8Array, body: Uint8Array): void {
    const size = head.length + body.length;
    this.window -= size;
    stream.sendWindow -= size;
    this.#writer.data(stream.id, head, body);
  }

  /** Appends a stream to the round-robin list, if it is able to send. */
  add(stream: SendQueue): void {
    if (stream.isInTurn || stream.isAwaitingBody || stream.sendWindow <= 0) return;
    stream.isInTurn = true;
    stream.nextInTurn = undefined;
    if (this.#last === undefined) this.#first = stream;
    else this.#last.nextInTurn = stream;
    this.#last = stream;
    this.#writer.scheduleFlush();
  }

  clear(): void {
    this.#first = this.#last = undefined;
  }

  /**
   * Writes one slice of each waiting stream, round robin, until HTTP2_TURN_WRITE_MAX bytes are written or none can
   * send.
   */
  take(): void {
    const writer = this.#writer;
    const wasFlushCertain = writer.isFlushCertain;
    writer.isFlushCertain = true;
    for (let left = HTTP2_TURN_WRITE_MAX; left > 0 && this.isWaiting;) {
      const stream = this.#first!;
      this.#first = stream.nextInTurn;
      if (this.#first === undefined) this.#last = undefined;
      stream.isInTurn = false;
      stream.nextInTurn = undefined;
      if (!stream.isClosed && stream.hasQueue && stream.sendWindow > 0) left -= this.#sendSlice(stream);
    }
    writer.isFlushCertain = wasFlushCertain;
  }

  #sendSlice(stream: SendQueue): number {
    const writer = this.#writer;
    const sizeMax = Math.min(HTTP2_SLICE_SIZE, writer.frameSizeMax, this.window, stream.sendWindow);
    let size: number;
    try {
      size = writer.filledData(stream.id, sizeMax, stream);
    } catch (error) {
      reportFault(error);
      stream.onBodyFailed();
      return 0;
    }
    this.window -= size;
    this.sentSize += size;
    stream.sendWindow -= size;
    if (stream.queuedSize > 0) this.add(stream);
    stream.onSent();
    writer.writeIfFull();
    return size;
  }
}
