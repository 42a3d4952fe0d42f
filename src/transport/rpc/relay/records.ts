/**
 * The records that a front thread and the core thread exchange for one client connection (a lane). Both run the same
 * program, so the format is not frozen.
 *
 *     size of the bytes (4)  kind (4)  id of a call or a body (4)  number (8)  bytes
 */
import { concatBytes, EMPTY_BYTES, utf8, utf8Text } from "../../../base/bytes.ts";
import type { Code } from "../call/mod.ts";
import type { Place } from "./mirror.ts";

/** The overhead that each message counts against its stream's window, in addition to its size. */
const RELAY_MESSAGE_COST = 64;
/** Metadata up to this size is not counted, because the fixed costs of a connection and a call cover it. */
const RELAY_METADATA_FREE_SIZE = 512;

export const RECORD_HEAD_SIZE = 20;

/** The kinds of record that a front thread sends to the core thread. */
export const ToCore = {
  /**
   * The metadata of the following calls: `bytes` is its JSON, and `number` the memory to charge for it. It is sent only
   * when it changes, since most clients send the same with every call.
   */
  METADATA: 0,
  /** Sets the client's TLS certificate for the following calls. The record is empty if the client has none. */
  CERTIFICATE: 1,
  MESSAGE: 2,
  HALF_CLOSE: 3,
  /** Cancels a call. The record carries a status (see `encodeStatus`). */
  CANCEL: 4,
  /** Returns `number` bytes of flow-control window, for responses that the transport has taken. */
  CREDIT: 5,
  /** Requests the next `number` bytes of a body. */
  FETCH: 6,
  CLOSE_BODY: 7,
  /** The next FETCH of a body that can be rewound begins at offset `number`. */
  SEEK_BODY: 8,
  /**
   * The `RequestPart` of the next call, which must have this ID. `number` has the `PartFlag`s, and `bytes` its
   * `leaseKey`.
   */
  PART: 9,
  /** Sets the flow-control window for a stream's responses to `number` bytes, instead of the default. */
  WINDOW: 10,
  /** Asks for a PONG. */
  PING: 11,
  /** The client has left. The calls that are still open are those that finish its requests. See `Call.origin`. */
  LEFT: 12,
  /**
   * Starts a call. The kind is CALL plus the method's index, `number` the timeout in ms, and `bytes` the request, if
   * any.
   */
  CALL: 13,
} as const;

/** The kinds of record that the core thread sends to a front thread. */
export const ToFront = {
  /** The response of a unary call, or a message of a stream. */
  MESSAGE: 0,
  /** A large message of `number` bytes. `bytes` is a `BodyOffer`. */
  BODY: 1,
  HEADERS: 2,
  END: 3,
  /** Fails a call. The record carries a status (see `encodeStatus`). */
  FAIL: 4,
  /** Returns `number` bytes of flow-control window, for requests that the handler has taken. */
  CREDIT: 5,
  /** Carries the part of a large response that a FETCH requested. On failure, PIECE_FAILED carries a status instead. */
  PIECE: 6,
  PIECE_FAILED: 7,
  /** Another `number` bytes of the lane's records have been handled. */
  TAKEN: 8,
  /** The user to whose account the connection is charged; empty for none. */
  USER: 9,
  /** The tenant to whose account the connection is charged; empty for none. */
  TENANT: 10,
  /** The records before the PING have been handled. */
  PONG: 11,
  /** Like PIECE, but the bytes are in the shared buffer `number`: see `PieceBuffers`. */
  SHARED_PIECE: 12,
} as const;

/**
 * A receiver sends CREDIT once it has consumed this fraction of the flow-control window. Sending it for each message
 * would double the thread wake-ups.
 */
export const REPORTED_FRACTION = 1 / 4;

/** What a message of `size` bytes takes of its stream's window. */
export function costOf(size: number): number {
  return RELAY_MESSAGE_COST + size;
}

/** The memory counted for retained metadata that has `size` bytes of JSON and `fieldCount` fields. */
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

/** Encodes a status for a record: `number` is the size of the text, and `bytes` holds the code, text and details. */
export function encodeStatus({ code, message, details }: Status): [number, Uint8Array] {
  const text = utf8(message);
  return [text.length, concatBytes([Uint8Array.of(code), text, details ?? EMPTY_BYTES])];
}

export function decodeStatus(textSize: number, bytes: Uint8Array): [code: Code, message: string, details?: Uint8Array] {
  const end = 1 + textSize;
  return [bytes[0] as Code, utf8Text(bytes.subarray(1, end)), end < bytes.length ? bytes.slice(end) : undefined];
}

/**
 * What a front needs to read a large message.
 *
 *     body id (4)  can be rewound (4)  and if it is mirrored:  generation (4)  start (4)  head
 */
export interface BodyOffer {
  readonly id: number;
  readonly canRewind: boolean;
  /** The message is `head`, followed by what the mirror has at `place`. */
  readonly mirrored: { readonly head: Uint8Array; readonly place: Place } | undefined;
}

const OFFER_SIZE = 8;
const MIRRORED_OFFER_SIZE = 16;

export function encodeOffer({ id, canRewind, mirrored }: BodyOffer): Uint8Array {
  const bytes = new Uint8Array(mirrored === undefined ? OFFER_SIZE : MIRRORED_OFFER_SIZE + mirrored.head.length);
  const view = new DataView(bytes.buffer);
  view.setInt32(0, id, true);
  view.setInt32(4, canRewind ? 1 : 0, true);
  if (mirrored === undefined) return bytes;
  view.setInt32(8, mirrored.place.generation, true);
  view.setInt32(12, mirrored.place.start, true);
  bytes.set(mirrored.head, MIRRORED_OFFER_SIZE);
  return bytes;
}

export function decodeOffer(bytes: Uint8Array): BodyOffer {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const mirrored = bytes.length === OFFER_SIZE ? undefined : {
    head: bytes.slice(MIRRORED_OFFER_SIZE),
    place: { generation: view.getInt32(8, true), start: view.getInt32(12, true) },
  };
  return { id: view.getInt32(0, true), canRewind: view.getInt32(4, true) === 1, mirrored };
}

/**
 * The bit flags in a `ToCore.PART` record, which pass a call's `RequestPart.isFollowUp` and `RequestPart.isRenewal` to
 * the core thread.
 */
export const PartFlag = { FOLLOW_UP: 1, RENEWAL: 2 } as const;
