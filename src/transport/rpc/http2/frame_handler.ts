import { EMPTY_BYTES, readUint32 } from "../../../base/bytes.ts";
import { ConnectionError } from "./connection_error.ts";
import type { HeaderList } from "./field.ts";
import { HeaderBlock } from "./header_block.ts";
import { HpackDecoder } from "./hpack.ts";
import type { Pings } from "./pings.ts";
import {
  DEFAULT_FRAME_SIZE,
  DEFAULT_HEADER_TABLE_SIZE,
  DEFAULT_WINDOW_SIZE,
  ErrorCode,
  Flag,
  FrameType,
  MAX_FRAME_SIZE,
  MAX_WINDOW_SIZE,
  readId,
  Setting,
} from "../common/mod.ts";
import { ResetLimit } from "./reset_limit.ts";
import type { Shared } from "./shared.ts";
import { Http2Stream, type StreamTable } from "./stream.ts";

/** The minimum memory counted for an open stream, besides its buffers. This also limits the number of streams. */
export const HTTP2_STREAM_COST = 1024;
/** The memory counted for each header field that was allocated for one stream alone. Five short fields take 1 KB. */
export const HTTP2_FIELD_COST = 224;
/**
 * httpx enlarges the connection's window by this before its first request, whereas other clients round the sum. Its
 * User-Agent would not identify it, because proxies forward that header and programs replace it.
 */
const HTTPX_FIRST_INCREMENT = 2 ** 24;

/**
 * Handles each frame of a client (RFC 9113, section 6): checks it and passes it on to its stream, the windows or the
 * pings. Stream errors are handled here; connection errors are thrown.
 */
export class FrameHandler {
  /** Whether the client has sent its first SETTINGS. */
  hasSettings = false;
  readonly #shared: Shared;
  readonly #streams: StreamTable;
  readonly #pings: Pings;
  readonly #resets: ResetLimit;
  readonly #onDrainResponse: () => void;
  readonly #decoder: HpackDecoder;
  readonly #block: HeaderBlock;
  #receiveWindow: number;
  #consumedSize = 0;
  /** SETTINGS_INITIAL_WINDOW_SIZE of the client. */
  #streamWindow = DEFAULT_WINDOW_SIZE;

  /** `onDrainResponse` runs when the client acknowledges the ping that follows the first GOAWAY of a drain. */
  constructor(shared: Shared, streams: StreamTable, pings: Pings, onDrainResponse: () => void) {
    this.#shared = shared;
    this.#receiveWindow = shared.connectionWindow;
    this.#streams = streams;
    this.#pings = pings;
    this.#onDrainResponse = onDrainResponse;
    this.#resets = new ResetLimit(shared.clock);
    this.#decoder = new HpackDecoder(DEFAULT_HEADER_TABLE_SIZE, shared.headerListSizeMax);
    this.#block = new HeaderBlock(streams.budget.unreadInput(() => streams.connection.evict()));
  }

  /** Discards any incomplete header block. Call it when no more frames will arrive. */
  close(): void {
    this.#block.clear();
  }

  /** Handles one frame, whose payload is `bytes[start, start + length)`. */
  take(bytes: Uint8Array, start: number, length: number, type: number, flags: number, id: number): void {
    if (!this.hasSettings) {
      if (type !== FrameType.SETTINGS || (flags & Flag.ACK) !== 0) {
        throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, "the first frame is not SETTINGS");
      }
      this.hasSettings = true;
    }
    if (this.#block.streamId !== 0 && (type !== FrameType.CONTINUATION || id !== this.#block.streamId)) {
      throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, "a header block is not complete");
    }
    switch (type) {
      case FrameType.DATA:
        return this.#takeData(bytes, start, length, flags, id);
      case FrameType.HEADERS:
        return this.#takeHeaders(bytes, start, length, flags, id);
      case FrameType.PRIORITY:
        return this.#takePriority(bytes, start, length, id);
      case FrameType.RST_STREAM:
        return this.#takeReset(length, id);
      case FrameType.SETTINGS:
        return this.#takeSettings(bytes, start, length, flags, id);
      case FrameType.PUSH_PROMISE:
        throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, "PUSH_PROMISE from a client");
      case FrameType.PING:
        return this.#takePing(bytes, start, length, flags, id);
      case FrameType.GOAWAY:
        if (id !== 0) throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, "GOAWAY on a stream");
        if (length < 8) throw new ConnectionError(ErrorCode.FRAME_SIZE_ERROR, "GOAWAY too short");
        return;
      case FrameType.WINDOW_UPDATE:
        return this.#takeWindowUpdate(bytes, start, length, id);
      case FrameType.CONTINUATION:
        return this.#takeContinuation(bytes, start, length, flags);
      default:
        // Section 4.1: unknown types are ignored.
        return;
    }
  }

  // --- Requests.

  #takeData(bytes: Uint8Array, start: number, length: number, flags: number, id: number): void {
    if (id === 0) throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, "DATA on stream 0");
    let end = start + length;
    let dataStart = start;
    if (flags & Flag.PADDED) {
      end -= paddingSize(bytes, start, length);
      dataStart++;
    }
    this.#receiveWindow -= length;
    if (this.#receiveWindow < 0) throw new ConnectionError(ErrorCode.FLOW_CONTROL_ERROR, "connection window exceeded");
    // As in grpc-go, the connection's window is returned on receipt, so that a paused stream does not block the others.
    // The stream's own window limits what it may send, and the budget limits what is buffered.
    this.#consumedSize += length;
    if (this.#consumedSize >= this.#shared.connectionWindow / 4) {
      this.#streams.writer.windowUpdate(0, this.#consumedSize);
      this.#receiveWindow += this.#consumedSize;
      this.#consumedSize = 0;
    }

    const stream = this.#streams.get(id);
    if (stream === undefined) return this.#takeForClosed(id, "DATA");
    const isEnd = (flags & Flag.END_STREAM) !== 0;
    const size = end - dataStart;
    if (stream.isRemoteEnded) return this.#failStream(stream, ErrorCode.STREAM_CLOSED);
    stream.receiveWindow -= length;
    if (stream.receiveWindow < 0 && length > 0 && stream.receiveWindow < -this.#streams.windowSlack) {
      return this.#failStream(stream, ErrorCode.FLOW_CONTROL_ERROR);
    }
    stream.receivedSize += size;
    const contentLength = stream.headers.contentLength;
    if (contentLength >= 0 && (stream.receivedSize > contentLength || (isEnd && stream.receivedSize < contentLength))) {
      return this.#failStream(stream, ErrorCode.PROTOCOL_ERROR);
    }
    if (isEnd) stream.isRemoteEnded = true;
    if (size > 0) stream.deliver(bytes, dataStart, end);
    else stream.refillWindow();
    if (isEnd && !stream.isClosed) stream.deliverEnd();
  }

  #takeHeaders(bytes: Uint8Array, start: number, length: number, flags: number, id: number): void {
    if (id === 0 || (id & 1) === 0) throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, "HEADERS on an invalid stream");
    let end = start + length;
    let dependsOn = 0;
    if (flags & Flag.PADDED) {
      end -= paddingSize(bytes, start, length);
      start++;
    }
    if (flags & Flag.PRIORITY) {
      if (end - start < 5) throw new ConnectionError(ErrorCode.FRAME_SIZE_ERROR, "HEADERS too short");
      dependsOn = readId(bytes, start);
      start += 5;
    }
    if (flags & Flag.END_HEADERS) return this.#takeBlock(bytes, start, end, flags, id, dependsOn);
    this.#block.begin(id, flags, dependsOn);
    this.#block.add(bytes, start, end);
  }

  #takeContinuation(bytes: Uint8Array, start: number, length: number, flags: number): void {
    const { streamId, flags: firstFlags, dependsOn } = this.#block;
    if (streamId === 0) throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, "CONTINUATION without HEADERS");
    this.#block.add(bytes, start, start + length);
    if ((flags & Flag.END_HEADERS) === 0) return;
    const block = this.#block.take();
    this.#takeBlock(block, 0, block.length, firstFlags, streamId, dependsOn);
  }

  #takeBlock(bytes: Uint8Array, start: number, end: number, flags: number, id: number, dependsOn: number): void {
    // The block must be decoded whatever becomes of the stream, because the header table belongs to the connection.
    const headers = this.#decoder.decode(bytes, start, end);
    const streams = this.#streams;
    const isEnd = (flags & Flag.END_STREAM) !== 0;
    if (id <= streams.lastId) {
      const stream = streams.get(id);
      if (stream === undefined) this.#takeForClosed(id, "HEADERS");
      else this.#takeTrailers(stream, headers, isEnd);
      return;
    }
    if (streams.isFinal) return;
    streams.lastId = id;
    if (dependsOn === id || headers.requestFlaw() !== "") return this.#refuse(id, isEnd, ErrorCode.PROTOCOL_ERROR);
    if (headers.isTooLarge) return this.#refuse(id, isEnd, ErrorCode.FRAME_SIZE_ERROR);
    if (isEnd && headers.contentLength > 0) return this.#refuse(id, isEnd, ErrorCode.PROTOCOL_ERROR);
    // Most header lists are small and shared. For a large or new one, more is charged to the client's memory budget.
    const cost = Math.max(HTTP2_STREAM_COST, headers.size) + headers.ownFieldCount * HTTP2_FIELD_COST;
    if (streams.size >= this.#shared.concurrentStreamsMax || !streams.budget.tryBeginCall(cost)) {
      return this.#refuse(id, isEnd, ErrorCode.REFUSED_STREAM);
    }
    const stream = new Http2Stream(streams, id, headers, cost, this.#streamWindow, isEnd);
    streams.add(stream);
    this.#shared.application.accept(stream);
    if (isEnd && !stream.isClosed) stream.deliverEnd();
  }

  #takeTrailers(stream: Http2Stream, headers: HeaderList, isEnd: boolean): void {
    if (stream.isRemoteEnded) return this.#failStream(stream, ErrorCode.STREAM_CLOSED);
    if (!isEnd || headers.trailersFlaw() !== "") return this.#failStream(stream, ErrorCode.PROTOCOL_ERROR);
    if (headers.isTooLarge) return this.#failStream(stream, ErrorCode.FRAME_SIZE_ERROR);
    if (stream.headers.contentLength >= 0 && stream.receivedSize !== stream.headers.contentLength) {
      return this.#failStream(stream, ErrorCode.PROTOCOL_ERROR);
    }
    stream.isRemoteEnded = true;
    stream.deliverEnd();
  }

  #takeReset(length: number, id: number): void {
    if (id === 0) throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, "RST_STREAM on stream 0");
    if (length !== 4) throw new ConnectionError(ErrorCode.FRAME_SIZE_ERROR, "RST_STREAM of wrong size");
    if (id > this.#streams.lastId && !this.#streams.isFinal) {
      throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, "RST_STREAM on an idle stream");
    }
    const stream = this.#streams.get(id);
    if (stream === undefined) return;
    if (!stream.areHeadersSent) this.#resets.count();
    this.#streams.close(stream, false);
    stream.handler!.onAbort("reset");
  }

  /**
   * Handles a frame for a stream that is not open. If we ended the stream, the frame is just late. If the client ended
   * it, or never opened it, the frame is a connection error.
   */
  #takeForClosed(id: number, frame: string): void {
    if (id > this.#streams.lastId) {
      // After the final GOAWAY, the client's new streams are not opened. Their frames are ignored, and are no error.
      if (this.#streams.isFinal && (id & 1) === 1) return;
      throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, `${frame} on an idle stream`);
    }
    const end = this.#streams.endOf(id);
    if (end === "by_client") throw new ConnectionError(ErrorCode.STREAM_CLOSED, `${frame} on a closed stream`);
    if (end === "forgotten" && frame === "HEADERS") {
      throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, "stream id not increasing");
    }
  }

  /** Resets an open stream with a stream error, and notifies its handler. */
  #failStream(stream: Http2Stream, code: ErrorCode): void {
    if (!stream.areHeadersSent) this.#resets.count();
    stream.abort(code);
  }

  /** Resets a new stream before it has a handler. */
  #refuse(id: number, isEnd: boolean, code: ErrorCode): void {
    this.#streams.writer.reset(id, code);
    this.#streams.rememberClosed(id, !isEnd);
  }

  // --- Windows, settings and pings.

  #takeWindowUpdate(bytes: Uint8Array, start: number, length: number, id: number): void {
    if (length !== 4) throw new ConnectionError(ErrorCode.FRAME_SIZE_ERROR, "WINDOW_UPDATE of wrong size");
    const increment = readId(bytes, start);
    const { turns } = this.#streams;
    if (id === 0) {
      if (increment === 0) throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, "WINDOW_UPDATE by 0");
      if (this.#streams.lastId === 0) this.#streams.isHttpx = increment === HTTPX_FIRST_INCREMENT;
      turns.window += increment;
      if (turns.window > MAX_WINDOW_SIZE) {
        throw new ConnectionError(ErrorCode.FLOW_CONTROL_ERROR, "connection window too large");
      }
      return;
    }
    const stream = this.#streams.get(id);
    if (stream === undefined) {
      if (id > this.#streams.lastId && !this.#streams.isFinal) {
        throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, "WINDOW_UPDATE on an idle stream");
      }
      return;
    }
    if (increment === 0) return this.#failStream(stream, ErrorCode.PROTOCOL_ERROR);
    stream.sendWindow += increment;
    if (stream.sendWindow > MAX_WINDOW_SIZE) return this.#failStream(stream, ErrorCode.FLOW_CONTROL_ERROR);
    if (stream.hasQueue) turns.add(stream);
  }

  #takeSettings(bytes: Uint8Array, start: number, length: number, flags: number, id: number): void {
    if (id !== 0) throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, "SETTINGS on a stream");
    if (flags & Flag.ACK) {
      if (length !== 0) throw new ConnectionError(ErrorCode.FRAME_SIZE_ERROR, "SETTINGS acknowledgement with content");
      return;
    }
    if (length % 6 !== 0) throw new ConnectionError(ErrorCode.FRAME_SIZE_ERROR, "SETTINGS of wrong size");
    // A frame may repeat the window setting thousands of times. Only the last value is applied to the streams.
    let streamWindow = this.#streamWindow;
    for (let position = start; position < start + length; position += 6) {
      const setting = bytes[position] << 8 | bytes[position + 1];
      const value = readUint32(bytes, position + 2);
      if (setting === Setting.INITIAL_WINDOW_SIZE) streamWindow = checkedWindow(value);
      else this.#applySetting(setting, value);
    }
    if (streamWindow !== this.#streamWindow) this.#resizeStreamWindows(streamWindow);
    this.#streams.writer.frame(FrameType.SETTINGS, Flag.ACK, 0, EMPTY_BYTES);
  }

  #applySetting(setting: number, value: number): void {
    const { writer } = this.#streams;
    switch (setting) {
      case Setting.HEADER_TABLE_SIZE:
        writer.encoder.limitTable(value);
        break;
      case Setting.ENABLE_PUSH:
        if (value > 1) throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, "invalid ENABLE_PUSH");
        break;
      case Setting.MAX_FRAME_SIZE:
        if (value < DEFAULT_FRAME_SIZE || value > MAX_FRAME_SIZE) {
          throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, "invalid MAX_FRAME_SIZE");
        }
        writer.frameSizeMax = value;
        break;
    }
  }

  /** Adjusts the windows of open streams by the difference, which may make them negative (section 6.9.2). */
  #resizeStreamWindows(size: number): void {
    const difference = size - this.#streamWindow;
    this.#streamWindow = size;
    for (const stream of this.#streams.values()) {
      stream.sendWindow += difference;
      if (stream.sendWindow > MAX_WINDOW_SIZE) {
        throw new ConnectionError(ErrorCode.FLOW_CONTROL_ERROR, "stream window too large");
      }
      if (stream.hasQueue) this.#streams.turns.add(stream);
    }
  }

  #takePing(bytes: Uint8Array, start: number, length: number, flags: number, id: number): void {
    if (id !== 0) throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, "PING on a stream");
    if (length !== 8) throw new ConnectionError(ErrorCode.FRAME_SIZE_ERROR, "PING of wrong size");
    if ((flags & Flag.ACK) === 0) this.#pings.respond(bytes, start);
    else if (this.#pings.isDrainResponse(bytes, start)) this.#onDrainResponse();
    else this.#pings.continueWake(bytes, start, () => this.#streams.values().some(({ isUploading }) => isUploading));
  }

  /** Priorities are not used (deprecated by RFC 9113), only checked. */
  #takePriority(bytes: Uint8Array, start: number, length: number, id: number): void {
    if (id === 0) throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, "PRIORITY on stream 0");
    if (length === 5 && readId(bytes, start) !== id) return;
    const code = length === 5 ? ErrorCode.PROTOCOL_ERROR : ErrorCode.FRAME_SIZE_ERROR;
    const stream = this.#streams.get(id);
    if (stream !== undefined) return this.#failStream(stream, code);
    this.#streams.writer.reset(id, code);
  }
}

/** The size of a frame's padding, which its first byte tells (section 6.1). */
function paddingSize(bytes: Uint8Array, start: number, length: number): number {
  if (length === 0 || bytes[start] >= length) throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, "padding too long");
  return bytes[start];
}

function checkedWindow(size: number): number {
  if (size > MAX_WINDOW_SIZE) throw new ConnectionError(ErrorCode.FLOW_CONTROL_ERROR, "invalid INITIAL_WINDOW_SIZE");
  return size;
}
