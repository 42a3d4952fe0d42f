/** A large message as a sequence of pieces, each of which is made in a time slice of its own. */

import { assert } from "../../base/assert.ts";
import { CANCELED, type LocalMessage, type MessageBody } from "../../transport/rpc/call/mod.ts";
import type { HttpRequest, Piece } from "../exchange/mod.ts";

export function sizeOf(message: LocalMessage): number {
  return message instanceof Uint8Array ? message.length : message.size;
}

/** Returns the promise that a generator must yield after `body.read` has returned 0. */
export function whenReadable(body: MessageBody | undefined): Promise<void> {
  assert(body?.whenReadable !== undefined, "a body that makes its reader wait says for how long");
  return body.whenReadable();
}

/** Yields the bytes of a message in pieces. No buffer is reused, so the consumer may keep each piece. */
export function* messagePieces(body: LocalMessage, pieceSize: number): Generator<Piece> {
  if (body instanceof Uint8Array) {
    for (let at = 0; at < body.length; at += pieceSize) yield body.subarray(at, at + pieceSize);
    return;
  }
  for (let left = body.size; left > 0;) {
    const piece = new Uint8Array(Math.min(left, pieceSize));
    for (let filled = 0; filled < piece.length;) {
      const size = body.read(piece.subarray(filled));
      if (size === 0) yield whenReadable(body);
      filled += size;
    }
    left -= piece.length;
    yield piece;
  }
}

export function* mapPieces<Other>(
  pieces: Iterable<Uint8Array | Other>,
  convert: (bytes: Uint8Array) => Uint8Array,
): Generator<Uint8Array | Other> {
  for (const piece of pieces) yield piece instanceof Uint8Array && piece.length > 0 ? convert(piece) : piece;
}

/**
 * Produces all pieces, one per scheduler step, to learn their total size. `mayHold` is called with each piece's size,
 * and says whether there is memory to buffer it. Once it returns false, the rest are produced lazily, and the size is
 * undefined. Rejects if the request ends.
 */
export async function collectPieces(
  source: Iterable<Piece>,
  request: Pick<HttpRequest, "wait" | "isOver">,
  mayHold: (size: number) => boolean = () => true,
): Promise<{ readonly pieces: Iterable<Piece>; readonly size: number | undefined }> {
  const pieces: Piece[] = [];
  const iterator = source[Symbol.iterator]();
  for (let size = 0;;) {
    await request.wait();
    if (request.isOver) throw CANCELED;
    const { done, value } = iterator.next();
    if (done) return { pieces, size };
    if (value instanceof Promise) await value;
    else {
      pieces.push(value);
      size += value.length;
      if (!mayHold(value.length)) {
        return { pieces: chain(pieces, { [Symbol.iterator]: () => iterator }), size: undefined };
      }
    }
  }
}

export function* chain(...parts: Iterable<Piece>[]): Generator<Piece> {
  for (const part of parts) yield* part;
}
