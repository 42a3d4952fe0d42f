/**
 * Frames of a WebSocket (RFC 6455), from and to a client. No extensions.
 *
 *     FIN 0 0 0 opcode | MASK length | [length 16 or 64 bit] | [mask 4 bytes] | payload
 */

import { concatBytes, EMPTY_BYTES, uint64Bytes } from "../../../base/bytes.ts";
import { STREAMED_JSON_SIZE_MAX } from "../json/mod.ts";
import type { Reservation } from "../../../transport/admission/mod.ts";

/** First allocation for a message that arrives in pieces; it doubles as bytes arrive. */
const WEBSOCKET_MESSAGE_BUFFER_FIRST = 1024;

// Opcodes and close codes (frozen).
export const Opcode = { CONTINUATION: 0x0, TEXT: 0x1, BINARY: 0x2, CLOSE: 0x8, PING: 0x9, PONG: 0xa } as const;
export const CloseCode = { NORMAL: 1000, PROTOCOL_ERROR: 1002, TOO_BIG: 1009, TRY_AGAIN_LATER: 1013 } as const;

const CONTROL_SIZE_MAX = 125;
/** Size of a header with the longest length and a mask. */
const HEADER_SIZE_MAX = 14;
const MASK_SIZE = 4;

/** The last frame header is cached, because one event is sent to many watchers in a row, in frames of the same size. */
let lastHead = { opcode: -1, size: 0, bytes: EMPTY_BYTES };

/** The header of a message of one frame. A server never masks. */
export function frameHead(opcode: number, size: number): Uint8Array {
  if (lastHead.opcode === opcode && lastHead.size === size) return lastHead.bytes;
  const first = 0x80 | opcode;
  const bytes = size <= CONTROL_SIZE_MAX
    ? Uint8Array.of(first, size)
    : size < 0x10000
    ? Uint8Array.of(first, 126, size >> 8, size)
    : concatBytes([Uint8Array.of(first, 127), uint64Bytes(size)]);
  lastHead = { opcode, size, bytes };
  return bytes;
}

export function frame(opcode: number, payload: Uint8Array): Uint8Array {
  return concatBytes([frameHead(opcode, payload.length), payload]);
}

export function closeFrame(code: number): Uint8Array {
  return frame(Opcode.CLOSE, Uint8Array.of(code >> 8, code & 0xff));
}

export interface FrameListener {
  /**
   * Receives a whole message, text or binary. The listener may keep `payload`. When done with it, the listener releases
   * `heldSize` bytes of the connection's memory reservation.
   */
  message(payload: Uint8Array, heldSize: number): void;
  ping(payload: Uint8Array): void;
  /**
   * Called when the client closes the WebSocket or violates the protocol. The listener responds with the close code
   * `code`. No more events follow.
   */
  close(code: number): void;
}

/**
 * Reads a client's frames in pieces of any size. It looks at each byte once, and takes memory only for bytes that have
 * arrived, whatever length a frame announces.
 */
export class FrameReader {
  readonly #listener: FrameListener;
  readonly #reservation: Reservation;
  #isClosed = false;

  // The state of the frame being read: first its header, then its payload.
  readonly #header = new Uint8Array(HEADER_SIZE_MAX);
  #headerSize = 0;
  #isInPayload = false;
  #maskStart = 0;
  #payloadRead = 0;
  #payloadLeft = 0;

  #control: Uint8Array = EMPTY_BYTES;
  /** The message assembled from data frames so far, in a buffer that doubles when needed. */
  #message: Uint8Array = EMPTY_BYTES;
  #messageSize = 0;
  #isInMessage = false;

  /** The memory for messages is counted in `reservation`. */
  constructor(listener: FrameListener, reservation: Reservation) {
    this.#listener = listener;
    this.#reservation = reservation;
  }

  feed(bytes: Uint8Array): void {
    let offset = 0;
    while (!this.#isClosed) {
      if (!this.#isInPayload) {
        if (offset === bytes.length) return;
        this.#header[this.#headerSize++] = bytes[offset++];
        this.#readHeader();
        continue;
      }
      const size = Math.min(this.#payloadLeft, bytes.length - offset);
      if (size > 0 && !this.#readPayload(bytes, offset, size)) return;
      offset += size;
      if (this.#payloadLeft > 0) return;
      this.#endFrame();
    }
  }

  get #opcode(): number {
    return this.#header[0] & 0x0f;
  }

  get #isControl(): boolean {
    return this.#opcode >= Opcode.CLOSE;
  }

  get #isFinal(): boolean {
    return (this.#header[0] & 0x80) !== 0;
  }

  /** Parses the header as far as it has arrived. It is called after each header byte. */
  #readHeader(): void {
    const header = this.#header;
    if (this.#headerSize < 2) return;
    if (this.#headerSize === 2 && !this.#isValid()) return this.#close(CloseCode.PROTOCOL_ERROR);
    const length = header[1] & 0x7f;
    this.#maskStart = length === 127 ? 10 : length === 126 ? 4 : 2;
    if (this.#headerSize < this.#maskStart + MASK_SIZE) return;
    let size = length < 126 ? length : 0;
    for (let i = 2; i < this.#maskStart; i++) size = size * 256 + header[i];
    if (!this.#isControl && this.#messageSize + size > STREAMED_JSON_SIZE_MAX) return this.#close(CloseCode.TOO_BIG);
    if (this.#isControl) this.#control = new Uint8Array(size);
    this.#isInPayload = true;
    this.#payloadRead = 0;
    this.#payloadLeft = size;
  }

  /** Whether the first two bytes of the header are allowed. */
  #isValid(): boolean {
    const [first, second] = this.#header;
    const opcode = this.#opcode;
    if ((first & 0x70) !== 0) return false;
    // Section 5.1: a client must mask its frames.
    if ((second & 0x80) === 0) return false;
    // Section 5.5: control frames must be short and unfragmented.
    if (this.#isControl) return opcode <= Opcode.PONG && this.#isFinal && (second & 0x7f) <= CONTROL_SIZE_MAX;
    // Section 5.4: a message's first frame is TEXT or BINARY, and all later ones are CONTINUATION.
    return opcode <= Opcode.BINARY && (opcode === Opcode.CONTINUATION) === this.#isInMessage;
  }

  /** Returns false if memory for the payload was refused, in which case the connection is closed. */
  #readPayload(bytes: Uint8Array, offset: number, size: number): boolean {
    let target: Uint8Array = this.#control;
    let start = this.#payloadRead;
    if (!this.#isControl) {
      if (!this.#makeRoom(this.#messageSize + size)) {
        this.#close(CloseCode.TRY_AGAIN_LATER);
        return false;
      }
      target = this.#message;
      start = this.#messageSize;
      this.#messageSize += size;
    }
    const header = this.#header;
    const maskStart = this.#maskStart;
    const read = this.#payloadRead;
    for (let i = 0; i < size; i++) target[start + i] = bytes[offset + i] ^ header[maskStart + ((read + i) & 3)];
    this.#payloadRead += size;
    this.#payloadLeft -= size;
    return true;
  }

  /** Grows the message buffer to at least `size` bytes. Returns false if the client's memory budget refuses that. */
  #makeRoom(size: number): boolean {
    const held = this.#message.length;
    if (size <= held) return true;
    const isWhole = held === 0 && this.#isFinal && size === this.#payloadLeft;
    const capacity = isWhole
      ? size
      : Math.min(Math.max(size, 2 * held, WEBSOCKET_MESSAGE_BUFFER_FIRST), STREAMED_JSON_SIZE_MAX);
    if (!this.#reservation.tryHold(capacity - held)) return false;
    const grown = new Uint8Array(capacity);
    if (held > 0) grown.set(this.#message.subarray(0, this.#messageSize));
    this.#message = grown;
    return true;
  }

  #endFrame(): void {
    this.#headerSize = 0;
    this.#isInPayload = false;
    if (this.#isControl) {
      if (this.#opcode === Opcode.CLOSE) this.#close(CloseCode.NORMAL);
      else if (this.#opcode === Opcode.PING) this.#listener.ping(this.#control);
      return;
    }
    this.#isInMessage = !this.#isFinal;
    if (!this.#isFinal) return;
    const message = this.#message;
    const size = this.#messageSize;
    this.#message = EMPTY_BYTES;
    this.#messageSize = 0;
    this.#listener.message(size === message.length ? message : message.subarray(0, size), message.length);
  }

  #close(code: number): void {
    this.#isClosed = true;
    this.#message = EMPTY_BYTES;
    this.#listener.close(code);
  }
}
