/**
 * What the two ends of a lane tell each other. Both run the same program, so nothing here is frozen.
 *
 *     size of the bytes (4)  kind (4)  id of a call or a body (4)  number (8)  bytes
 */
import { concatBytes, EMPTY_BYTES, utf8, utf8Text } from "../../../base/bytes.ts";
import type { Code } from "../call/mod.ts";

/** What a message counts in those windows beside its bytes. */
const RELAY_MESSAGE_COST = 64;
/** Metadata up to this size belongs to what any connection and any call costs. */
const RELAY_METADATA_FREE_SIZE = 512;

export const RECORD_HEAD_SIZE = 20;

/** From a front. */
export const ToCore = {
  /** The metadata of the following calls, as JSON, and its cost. Most clients send the same with every call. */
  METADATA: 0,
  /** The certificate of the following calls; empty for none. */
  CERTIFICATE: 1,
  MESSAGE: 2,
  HALF_CLOSE: 3,
  /** With a status. */
  CANCEL: 4,
  /** The transport has taken messages of this cost. */
  CREDIT: 5,
  /** Asks for so many bytes of a body. */
  FETCH: 6,
  CLOSE_BODY: 7,
  REWIND_BODY: 8,
  /** The RequestPart of the next call, if that has this id: its `PartFlag`s, and the lease's key. */
  PART: 9,
  /** The window of a stream's responses, if it is not the usual one. */
  WINDOW: 10,
  /** Asks for a PONG. */
  PING: 11,
  /** Plus the position of the method: a call, with its request if it has only one, and the milliseconds that it has. */
  CALL: 12,
} as const;

/** From the core thread. */
export const ToFront = {
  /** The response of a unary call, or a message of a stream. */
  MESSAGE: 0,
  /** The same for a body of this size; the bytes are the body's id, in decimal, and negative if it can be rewound. */
  BODY: 1,
  HEADERS: 2,
  END: 3,
  /** With a status. */
  FAIL: 4,
  /** The handler has taken messages of this cost. */
  CREDIT: 5,
  /** The response to a FETCH: the bytes, or a status. */
  PIECE: 6,
  PIECE_FAILED: 7,
  /** So many more bytes of the lane's records have been handled. */
  TAKEN: 8,
  /** The user for whom the connection counts; empty for none. */
  USER: 9,
  /** The tenant for which the connection counts; empty for none. */
  TENANT: 10,
  /** The records before the PING have been handled. */
  PONG: 11,
} as const;

/** A receiver reports what it has taken once that is this part of a window. To report each message would double the wake-ups. */
export const REPORTED_FRACTION = 1 / 4;

/** What a message of `size` bytes takes of its stream's window. */
export function costOf(size: number): number {
  return RELAY_MESSAGE_COST + size;
}

/** What metadata counts while it is kept: `size` bytes of JSON, with so many fields. */
export function metadataCost(size: number, fieldCount: number): number {
  return size <= RELAY_METADATA_FREE_SIZE ? 0 : 2 * size + RELAY_MESSAGE_COST * fieldCount;
}

/** The id after `id` that is not in use. Ids wrap, since a connection may make billions of calls. */
export function nextId(id: number, used: { has(id: number): boolean }): number {
  do id = id + 1 & 0x3fff_ffff; while (used.has(id));
  return id;
}

export interface Status {
  readonly code: Code;
  readonly message: string;
  readonly details: Uint8Array | undefined;
}

/** A status as the number and the bytes of a record: the size of the text; then code, text and details. */
export function encodeStatus({ code, message, details }: Status): [number, Uint8Array] {
  const text = utf8(message);
  return [text.length, concatBytes([Uint8Array.of(code), text, details ?? EMPTY_BYTES])];
}

export function decodeStatus(textSize: number, bytes: Uint8Array): [code: Code, message: string, details?: Uint8Array] {
  const end = 1 + textSize;
  return [bytes[0] as Code, utf8Text(bytes.subarray(1, end)), end < bytes.length ? bytes.slice(end) : undefined];
}

/** The bits in the number of `ToCore.PART`. */
export const PartFlag = { FOLLOW_UP: 1, RENEWAL: 2 } as const;
