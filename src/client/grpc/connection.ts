/**
 * The client's side of HTTP/2 (RFC 9113), as far as gRPC needs it. node:http2 could do it, but takes 10 ms to load and
 * connect, as long as the whole of `etcdctl get`; this implementation takes 1 ms.
 */

import { timerDelay } from "../../base/time/timers.ts";
import { concatBytes, readUint32 } from "../../base/bytes.ts";
import { CLIENT_CONNECT_MS } from "../../base/limits.ts";
import { CLIENT_WINDOW_SIZE } from "./limits.ts";
import {
  DEFAULT_FRAME_SIZE,
  DEFAULT_WINDOW_SIZE,
  ErrorCode,
  Flag,
  FRAME_HEADER_SIZE,
  FrameType,
  Setting,
} from "../../transport/rpc/common/mod.ts";
import type { Headers } from "../transport.ts";
import { frameBytes, greetingBytes, resetName, uint32, unpadded } from "./frames.ts";
import { encodeHeaders, HeaderDecoder } from "./header_block.ts";
import { openSocket, type Socket } from "./socket.ts";
import { Http2ClientStream, type StreamEnd, type StreamListener } from "./stream.ts";
import type { Target } from "./target.ts";

/**
 * A socket read of at least this many bytes counts as progress of a large transfer. The size is less than a full TCP
 * segment, and more than the pings and short responses that a stalled member still sends.
 */
const BULK_READ_SIZE = 1000;

/** Size of a header block that a server may send; a larger one ends the connection. */
const CLIENT_HEADERS_SIZE_MAX = 64 * 1024;
/** The maximum number of RPC paths whose encoded headers a connection caches. etcd has 50. */
const CLIENT_PATHS_MAX = 100;
/** The minimum interval between keepalive pings (the same as grpc-go's), and the default timeout of a ping. */
const CLIENT_PING_MS = 10_000;
const CLIENT_PING_TIMEOUT_MS = 6000;

/** The heartbeat stream is opened only if this many streams are free, so that it does not displace a call. */
const BACKGROUND_STREAMS_MIN = 100;

/** Stream IDs have 31 bits. A client uses the odd ones. */
const STREAM_ID_MAX = 2 ** 31 - 1;

export interface ConnectionOptions {
  /** @internal Whether to send `Setting.SOLE_ENDPOINT`. Default: false. */
  readonly isSoleEndpoint?: boolean;
  /** HTTP/2 keepalive pings, sent while a request waits or always. Default: every 10 s, with a timeout of 6 s. */
  readonly pings?: { readonly intervalMs?: number; readonly timeoutMs?: number; readonly isAlways?: boolean };
  /** Milliseconds that connecting may take, including the handshake. */
  readonly connectTimeoutMs?: number;
  /** The initial flow-control window of each call, in bytes. Default and maximum: 4 MiB. */
  readonly firstWindowSize?: number;
  /** @internal Makes `close` cancel a pending connect, which on Bun would otherwise keep the process alive. */
  readonly isCancelable?: boolean;
}

export class Http2ClientConnection {
  readonly #socket: Socket;
  readonly #authority: string;
  readonly #scheme: string;
  /** The headers that every call sends. */
  readonly #constantHeaders: Headers;
  /** A cache of the encoded common headers, by RPC path. */
  readonly #blocks = new Map<string, Uint8Array>();
  readonly #onClosed: () => void;
  readonly #headers = new HeaderDecoder();
  readonly #streams = new Map<number, Http2ClientStream>();
  /** Streams that wait for the server's stream limit. None of their bytes was sent, so they are safe to retry. */
  readonly #queued = new Set<Http2ClientStream>();
  /**
   * The server's stream limit. It is 0 until SETTINGS arrives, since only that proves that the server speaks HTTP/2.
   */
  #streamsMax = 0;
  #nextId = 1;
  /** The ID of the heartbeat stream, which does not count as a call. It is 0 until that opens, and is never cleared. */
  #backgroundId = 0;
  /** Frames that the next microtask writes with a single system call. */
  #outbox: Uint8Array[] = [];
  #isReady = false;
  #sendWindow = DEFAULT_WINDOW_SIZE;
  #initialWindow = DEFAULT_WINDOW_SIZE;
  #frameSizeMax = DEFAULT_FRAME_SIZE;
  #owed = 0;
  /** The start of an incomplete frame from the previous read. */
  #rest: Uint8Array = new Uint8Array(0);
  /** A header block that awaits CONTINUATION frames. */
  #block: { readonly id: number; readonly isLast: boolean; bytes: Uint8Array } | undefined;
  readonly #pingMs: number;
  readonly #pingTimeoutMs: number;
  readonly #isAlwaysWatched: boolean;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #hasHeard = false;
  /**
   * True if nothing has arrived since the last call began. Keepalive pings then continue even after the call has ended,
   * since calls with short deadlines would otherwise hide a dead connection.
   */
  #isResponseDue = false;
  #isClosed = false;
  /** Callers of `established` that wait. */
  readonly #onEstablished: ((error: Error | undefined) => void)[] = [];
  /** Set once the connection takes no new streams, as after a GOAWAY or when it is closed. */
  isEnding = false;
  readCount = 0;
  readonly firstWindowSize: number;

  constructor(target: Target, headers: Headers, options: ConnectionOptions, onClosed: () => void) {
    this.#constantHeaders = headers;
    this.firstWindowSize = Math.min(options.firstWindowSize ?? Infinity, CLIENT_WINDOW_SIZE);
    this.#authority = target.authority;
    this.#scheme = target.tls === undefined ? "http" : "https";
    this.#pingMs = Math.max(CLIENT_PING_MS, options.pings?.intervalMs ?? 0);
    this.#pingTimeoutMs = options.pings?.timeoutMs ?? CLIENT_PING_TIMEOUT_MS;
    this.#isAlwaysWatched = options.pings?.isAlways ?? false;
    const connectTimeoutMs = options.connectTimeoutMs ?? CLIENT_CONNECT_MS;
    this.#timer = setTimeout(
      () => this.#fail(new Error(`no connection within ${connectTimeoutMs} ms`)),
      timerDelay(connectTimeoutMs),
    );
    this.#onClosed = onClosed;
    this.#socket = openSocket(target, {
      onOpen: () => this.#greet(options.isSoleEndpoint),
      onData: (bytes) => this.#read(bytes),
      onClose: (error) => this.#close(error),
    }, options.isCancelable);
  }

  /** Sends the preface. A repeatable first call goes with it, which saves `keelson get` one round trip. */
  #greet(isSoleEndpoint?: boolean): void {
    this.#write(greetingBytes(this.firstWindowSize, isSoleEndpoint));
    const [first] = this.#queued;
    if (first?.isRepeatable !== true) return;
    this.#queued.delete(first);
    this.#begin(first);
  }

  /** Whether the connection is established and takes new calls. */
  get isUsable(): boolean {
    return this.#isReady && !this.isEnding;
  }

  /** Resolves to undefined once the server's SETTINGS frame has arrived, or to the error if connecting fails. */
  established(): Promise<Error | undefined> {
    return this.#isReady ? Promise.resolve(undefined) : new Promise((resolve) => this.#onEstablished.push(resolve));
  }

  /** Begins a POST. With `isRepeatable`, the request is idempotent and may be sent before the server's SETTINGS. */
  open(path: string, headers: Headers, listener: StreamListener, isRepeatable = false): Http2ClientStream {
    const common = this.#commonHeaders(path);
    const block = headers.length === 0 ? common : concatBytes([common, encodeHeaders(headers)]);
    const stream = new Http2ClientStream(listener, block, isRepeatable, this, this.#initialWindow);
    this.#queued.add(stream);
    this.#beginQueued();
    return stream;
  }

  get takesBackgroundStream(): boolean {
    return this.isUsable && this.#backgroundId === 0 && this.#streamsMax - this.#streams.size >= BACKGROUND_STREAMS_MIN;
  }

  /**
   * Opens a stream that does not count as a call in progress. A connection with only this stream is idle: it keeps no
   * process alive, sends no pings, and closes after a GOAWAY.
   */
  openInBackground(path: string, listener: StreamListener): Http2ClientStream {
    this.#backgroundId = this.#nextId;
    const stream = this.open(path, [], listener);
    this.#onStreamEnded();
    return stream;
  }

  get #callCount(): number {
    return this.#streams.size - Number(this.#streams.has(this.#backgroundId));
  }

  #commonHeaders(path: string): Uint8Array {
    const known = this.#blocks.get(path);
    if (known !== undefined) return known;
    const block = encodeHeaders([
      [":method", "POST"],
      [":scheme", this.#scheme],
      [":path", path],
      [":authority", this.#authority],
      ...this.#constantHeaders,
    ]);
    if (this.#blocks.size < CLIENT_PATHS_MAX) this.#blocks.set(path, block);
    return block;
  }

  #beginQueued(): void {
    for (const stream of this.#queued) {
      if (this.#streams.size >= this.#streamsMax) return;
      this.#queued.delete(stream);
      this.#begin(stream);
    }
  }

  #begin(stream: Http2ClientStream): void {
    const { headers } = stream;
    if (this.#callCount === 0) this.#socket.ref();
    stream.id = this.#nextId;
    stream.sendWindow = this.#initialWindow;
    this.#streams.set(stream.id, stream);
    this.#nextId += 2;
    for (let offset = 0; offset < headers.length || offset === 0; offset += DEFAULT_FRAME_SIZE) {
      const isLast = offset + DEFAULT_FRAME_SIZE >= headers.length;
      this.#writeFrame(
        offset === 0 ? FrameType.HEADERS : FrameType.CONTINUATION,
        isLast ? Flag.END_HEADERS : 0,
        stream.id,
        headers.subarray(offset, offset + DEFAULT_FRAME_SIZE),
      );
    }
    this.flush(stream);
    this.#isResponseDue = true;
    this.#schedulePing();
    if (this.#nextId > STREAM_ID_MAX) this.#takeNoMore(new Error("the connection has run out of stream IDs"));
  }

  /** Sends as much of a stream's pending data as the flow-control windows allow. */
  flush(stream: Http2ClientStream): void {
    while (stream.unsent.length > 0 && this.#streams.has(stream.id)) {
      const first = stream.unsent[0];
      const left = first.bytes.length - first.offset;
      const size = Math.min(left, this.#frameSizeMax, this.#sendWindow, stream.sendWindow);
      if (size <= 0 && left > 0) return;
      const isLast = first.isLast && size === left;
      const isWhole = size === first.bytes.length;
      const data = isWhole ? first.bytes : first.bytes.subarray(first.offset, first.offset + size);
      this.#writeFrame(FrameType.DATA, isLast ? Flag.END_STREAM : 0, stream.id, data);
      first.offset += size;
      this.#sendWindow -= size;
      stream.sendWindow -= size;
      if (size === left) stream.unsent.shift();
    }
  }

  /** Cancels a stream. Its listener is not called again. */
  reset(stream: Http2ClientStream, code: number): void {
    if (this.#streams.delete(stream.id)) this.#writeFrame(FrameType.RST_STREAM, 0, stream.id, uint32(code));
    else if (!this.#queued.delete(stream)) return;
    this.#onStreamEnded();
  }

  sendWindowUpdate(id: number, size: number): void {
    this.#writeFrame(FrameType.WINDOW_UPDATE, 0, id, uint32(size));
  }

  close(): void {
    this.#fail(new Error("the client was closed"));
  }

  #writeFrame(type: number, flags: number, id: number, body: Uint8Array): void {
    this.#write(frameBytes(type, flags, id, body));
  }

  #write(bytes: Uint8Array): void {
    if (this.#isClosed) return;
    this.#outbox.push(bytes);
    if (this.#outbox.length > 1) return;
    queueMicrotask(() => {
      const frames = this.#outbox;
      this.#outbox = [];
      if (!this.#isClosed) this.#socket.write(frames.length === 1 ? frames[0] : concatBytes(frames));
    });
  }

  #read(bytes: Uint8Array): void {
    this.#hasHeard = true;
    this.#isResponseDue = false;
    if (bytes.length >= BULK_READ_SIZE) this.readCount++;
    const input = this.#rest.length === 0 ? bytes : concatBytes([this.#rest, bytes]);
    let offset = 0;
    while (!this.#isClosed && input.length - offset >= FRAME_HEADER_SIZE) {
      const size = (input[offset] << 16) | (input[offset + 1] << 8) | input[offset + 2];
      if (size > DEFAULT_FRAME_SIZE) return this.#fail(new Error("the endpoint does not speak HTTP/2"));
      const end = offset + FRAME_HEADER_SIZE + size;
      if (end > input.length) break;
      const id = readUint32(input, offset + 5) & 0x7fff_ffff;
      const body = input.subarray(offset + FRAME_HEADER_SIZE, end);
      try {
        this.#take(input[offset + 3], input[offset + 4], id, body);
      } catch (error) {
        return this.#fail(error as Error);
      }
      offset = end;
    }
    this.#rest = input.slice(offset);
  }

  #take(type: number, flags: number, id: number, body: Uint8Array): void {
    if (this.#block !== undefined && type !== FrameType.CONTINUATION) throw new Error("a header block was cut off");
    switch (type) {
      case FrameType.DATA:
        return this.#takeData(flags, id, body);
      case FrameType.HEADERS: {
        const padded = unpadded(flags, body);
        const bytes = (flags & Flag.PRIORITY) === 0 ? padded : padded.subarray(5);
        this.#block = { id, isLast: (flags & Flag.END_STREAM) !== 0, bytes };
        if ((flags & Flag.END_HEADERS) !== 0) this.#takeHeaders();
        return;
      }
      case FrameType.CONTINUATION:
        if (this.#block?.id !== id) throw new Error("a CONTINUATION frame without HEADERS");
        this.#block.bytes = concatBytes([this.#block.bytes, body]);
        if (this.#block.bytes.length > CLIENT_HEADERS_SIZE_MAX) throw new Error("the server's headers are too large");
        if ((flags & Flag.END_HEADERS) !== 0) this.#takeHeaders();
        return;
      case FrameType.RST_STREAM: {
        const code = readUint32(body, 0);
        const error = new Error(`stream terminated by RST_STREAM with error code: ${resetName(code)}`);
        return this.#end(id, { kind: "reset", isUnseen: code === ErrorCode.REFUSED_STREAM, error });
      }
      case FrameType.SETTINGS:
        if ((flags & Flag.ACK) === 0) this.#takeSettings(body);
        return;
      case FrameType.PING:
        if ((flags & Flag.ACK) === 0) this.#writeFrame(FrameType.PING, Flag.ACK, 0, body);
        return;
      case FrameType.GOAWAY: {
        const last = readUint32(body, 0) & 0x7fff_ffff;
        const error = new Error("the server is closing the connection");
        this.#takeNoMore(error);
        for (const id of [...this.#streams.keys()]) {
          if (id > last) this.#end(id, { kind: "lost", isUnseen: true, error });
        }
        return this.#endIfIdle();
      }
      case FrameType.WINDOW_UPDATE: {
        const size = readUint32(body, 0) & 0x7fff_ffff;
        if (id === 0) {
          this.#sendWindow += size;
          for (const stream of this.#streams.values()) this.flush(stream);
        } else {
          const stream = this.#streams.get(id);
          if (stream === undefined) return;
          stream.sendWindow += size;
          if (size >= BULK_READ_SIZE) stream.listener.onTaken?.();
          this.flush(stream);
        }
      }
    }
  }

  #takeData(flags: number, id: number, body: Uint8Array): void {
    this.#owed += body.length;
    if (this.#owed >= CLIENT_WINDOW_SIZE / 4) {
      this.sendWindowUpdate(0, this.#owed);
      this.#owed = 0;
    }
    const stream = this.#streams.get(id);
    if (stream === undefined) return;
    stream.listener.onData(unpadded(flags, body));
    if ((flags & Flag.END_STREAM) !== 0) this.#end(id, { kind: "complete", isUnseen: false });
    else if (this.#streams.has(id)) stream.took(body.length);
  }

  #takeHeaders(): void {
    const { id, isLast, bytes } = this.#block!;
    this.#block = undefined;
    // Decode the block even if its stream is gone, because it may update the HPACK table that later blocks use.
    const headers = this.#headers.decode(bytes);
    const stream = this.#streams.get(id);
    if (stream === undefined) return;
    stream.listener.onHeaders(headers, isLast);
    if (isLast) this.#end(id, { kind: "complete", isUnseen: false });
  }

  #takeSettings(body: Uint8Array): void {
    let streamsMax = this.#isReady ? this.#streamsMax : Infinity;
    for (let offset = 0; offset + 6 <= body.length; offset += 6) {
      const value = readUint32(body, offset + 2);
      const setting = (body[offset] << 8) | body[offset + 1];
      if (setting === Setting.INITIAL_WINDOW_SIZE) {
        for (const stream of this.#streams.values()) stream.sendWindow += value - this.#initialWindow;
        this.#initialWindow = value;
      } else if (setting === Setting.MAX_FRAME_SIZE) {
        this.#frameSizeMax = value;
      } else if (setting === Setting.MAX_CONCURRENT_STREAMS) {
        streamsMax = value;
      }
    }
    this.#writeFrame(FrameType.SETTINGS, Flag.ACK, 0, new Uint8Array(0));
    // Cancel the connect timeout.
    if (!this.#isReady) this.#stopTimer();
    this.#isReady = true;
    this.#streamsMax = streamsMax;
    if (this.#needsPings) this.#schedulePing();
    for (const stream of this.#streams.values()) this.flush(stream);
    this.#beginQueued();
    if (this.#callCount + this.#queued.size === 0) this.#socket.unref();
    for (const resolve of this.#onEstablished.splice(0)) resolve(undefined);
  }

  #end(id: number, cause: StreamEnd): void {
    const stream = this.#streams.get(id);
    if (stream === undefined) return;
    const isUnfinished = cause.kind === "complete" && stream.unsent.length > 0;
    // The server has responded before the whole request was sent, so reset the stream instead of sending the rest.
    if (isUnfinished) this.#writeFrame(FrameType.RST_STREAM, 0, id, uint32(ErrorCode.NO_ERROR));
    this.#streams.delete(id);
    stream.listener.onClose(cause);
    this.#onStreamEnded();
  }

  #onStreamEnded(): void {
    this.#beginQueued();
    if (this.#callCount + this.#queued.size > 0) return;
    // An idle connection must not keep the process alive.
    if (this.#isReady && !this.#needsPings) this.#stopTimer();
    this.#unrefIdleTimer();
    this.#socket.unref();
    this.#endIfIdle();
  }

  /** Stops taking new streams, and fails the queued ones as unsent, so that they are retried on another connection. */
  #takeNoMore(error: Error): void {
    this.isEnding = true;
    const streams = [...this.#queued];
    this.#queued.clear();
    for (const { listener } of streams) listener.onClose({ kind: "lost", isUnseen: true, error });
  }

  #stopTimer(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  #endIfIdle(): void {
    const isIdle = this.#callCount + this.#queued.size === 0;
    if (isIdle && (this.isEnding || !this.#isReady)) this.#fail(new Error("the connection is no longer needed"));
  }

  get #needsPings(): boolean {
    return this.#callCount > 0 || this.#isAlwaysWatched || this.#isResponseDue;
  }

  /** Schedules a keepalive ping for a silent server, and fails the connection if the ping times out. */
  #schedulePing(): void {
    if (this.#timer !== undefined || this.#isClosed) return;
    this.#hasHeard = false;
    this.#startTimer(this.#pingMs, () => {
      if (!this.#needsPings) return;
      if (this.#hasHeard) return this.#schedulePing();
      this.#writeFrame(FrameType.PING, 0, 0, new Uint8Array(8));
      this.#startTimer(this.#pingTimeoutMs, () => {
        if (this.#hasHeard) this.#schedulePing();
        else this.#fail(new Error("the server does not respond to keepalive pings"));
      });
    });
  }

  #startTimer(delayMs: number, callback: () => void): void {
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      callback();
    }, timerDelay(delayMs));
    this.#unrefIdleTimer();
  }

  #unrefIdleTimer(): void {
    if (this.#callCount === 0) (this.#timer as { unref?(): void } | undefined)?.unref?.();
  }

  #fail(error: Error): void {
    this.#close(error);
    this.#socket.destroy();
  }

  #close(error: Error = new Error("the connection was lost")): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#stopTimer();
    this.#onClosed();
    for (const resolve of this.#onEstablished.splice(0)) resolve(error);
    this.#takeNoMore(error);
    const streams = [...this.#streams.values()];
    this.#streams.clear();
    // Only a repeatable call is sent before the server's SETTINGS, so it is safe to report it as unsent.
    const isUnseen = !this.#isReady;
    for (const { listener } of streams) listener.onClose({ kind: "lost", isUnseen, error });
  }
}
