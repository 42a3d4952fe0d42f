/**
 * Shares one encoding of a large message among the streams that are sending it. A stream that converts the message by
 * itself holds only a few pieces, whereas a shared encoding is as large as the message. So one is made only when the
 * pieces of all those streams would take more memory.
 */

import { createHash } from "node:crypto";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { Reservation } from "../../transport/admission/mod.ts";
import type { MessageBody } from "../../transport/rpc/call/mod.ts";
import type { Piece } from "../exchange/mod.ts";
import { whenReadable } from "./pieces.ts";
import { STREAMED_MESSAGE_COST, type StreamFormat } from "./stream_format.ts";

/** Larger messages are not shared, because a shared encoding is made in one step, during which nothing else runs. */
const SHARED_MESSAGE_SIZE_MAX = 4 * 1024 * 1024;
/** Bytes that are hashed or sent in one step. A socket would copy smaller writes. */
const STEP_SIZE = 64 * 1024;

/** The streams that are currently sending the same large message in the same format, and can share its encoding. */
interface Group {
  streamCount: number;
  /** The reservation of the stream that is currently producing `bytes`. */
  encoder?: Reservation;
  bytes?: Uint8Array;
}

/** The groups of each format, by the digest of their message. */
const groupsByFormat = new WeakMap<StreamFormat, Map<string, Group>>();
const hashed = new Uint8Array(STEP_SIZE);

/**
 * Like `format.pieces`, for a body that can rewind. If the pieces are views of a shared encoding, `onShared` is first
 * called with that encoding. The stream stays in its group until `room` ends, and must request no piece after that.
 */
export function* sharedPieces(
  format: StreamFormat,
  body: MessageBody,
  room: Reservation,
  onShared: (bytes: Uint8Array) => void,
): Generator<Piece | number> {
  if (body.size > SHARED_MESSAGE_SIZE_MAX) return yield* format.pieces(body);
  const countMin = body.size / STREAMED_MESSAGE_COST;
  const group = join(format, yield* digestOf(body), room, countMin);
  if (group.bytes === undefined && group.streamCount >= countMin && (group.encoder?.isOver ?? true)) {
    group.encoder = room;
    group.bytes = yield* encodingOf(format, body);
    group.encoder = undefined;
  }
  const { bytes } = group;
  if (bytes === undefined) return yield* format.pieces(body);
  if (bytes.length === 0) return;
  onShared(bytes);
  yield bytes.length;
  // The short piece goes first. A WebSocket drops a line's final line feed, and if that byte were a piece by itself, it
  // would begin a new frame.
  for (let end = bytes.length % STEP_SIZE || STEP_SIZE; end <= bytes.length; end += STEP_SIZE) {
    yield bytes.subarray(Math.max(0, end - STEP_SIZE), end);
  }
}

function join(format: StreamFormat, digest: string, room: Reservation, countMin: number): Group {
  const groups = groupsByFormat.get(format) ?? new Map<string, Group>();
  const group = groups.get(digest) ?? { streamCount: 0 };
  groupsByFormat.set(format, groups.set(digest, group));
  group.streamCount++;
  room.keep({
    close() {
      // Drop the shared encoding when few streams remain. Its memory is charged only to the streams that send it, so if
      // they have all ended, no budget would account for it.
      if (--group.streamCount < countMin / 2) group.bytes = undefined;
      if (group.streamCount === 0) groups.delete(digest);
    },
  });
  return group;
}

/**
 * Returns the SHA-256 of `body`, and rewinds it. Streams with equal digests send the same message, so sharing its
 * encoding reveals nothing to their clients.
 */
function* digestOf(body: MessageBody): Generator<Piece, string> {
  const hash = createHash("sha256");
  for (let left = body.size; left > 0;) {
    const size = body.read(hashed.subarray(0, left));
    hash.update(hashed.subarray(0, size));
    left -= size;
    yield size === 0 ? whenReadable(body) : EMPTY_BYTES;
  }
  body.rewind!();
  return hash.digest("base64");
}

function* encodingOf(format: StreamFormat, body: MessageBody): Generator<Piece, Uint8Array> {
  const message = new Uint8Array(body.size);
  for (let offset = 0; offset < message.length;) {
    const size = body.read(message.subarray(offset));
    if (size === 0) yield whenReadable(body);
    offset += size;
  }
  return format.encode(message);
}
