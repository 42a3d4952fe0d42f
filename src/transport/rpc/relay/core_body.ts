/** A large response on the core thread, from which a front thread fetches pieces. */

import { assert } from "../../../base/assert.ts";
import { type MessageBody, statusOfFault } from "../call/mod.ts";
import type { Lane } from "./lane.ts";
import { RELAY_NARROW_PIECE_SIZE, RELAY_PIECES_SIZE } from "./limits.ts";
import type { Mirror } from "./mirror.ts";
import { otherOfPair, type PieceBuffers } from "./piece_buffers.ts";
import { type BodyOffer, encodeStatus, ToFront } from "./records.ts";

/** The buffer into which all bodies read the pieces that go through the ring. */
const piece = new Uint8Array(RELAY_PIECES_SIZE);

export class CoreBody {
  readonly id: number;
  /** Whether the body counts as an open call until it is closed. */
  readonly isCall: boolean;
  readonly #body: MessageBody;
  readonly #lane: Lane;
  readonly #buffers: PieceBuffers;
  /** The shared buffer that was filled last, if this body has a pair of them. */
  #bufferNumber: number | undefined = undefined;
  /** The bytes that have been read from the body, and the offset at which the next piece begins. */
  #readSize = 0;
  #position = 0;
  #isClosed = false;

  constructor(id: number, body: MessageBody, isCall: boolean, lane: Lane, buffers: PieceBuffers) {
    this.id = id;
    this.#body = body;
    this.isCall = isCall;
    this.#lane = lane;
    this.#buffers = buffers;
  }

  /** Puts the body's tail into the mirror if it can. The front then fetches only what it does not find there. */
  offer(mirror: Mirror): BodyOffer {
    const { size, tail, rewind } = this.#body;
    const place = tail && mirror.placeOf(tail);
    const mirrored = place && { head: this.#readHead(size - tail!.size), place };
    return { id: this.id, canRewind: rewind !== undefined, mirrored };
  }

  /** A front seeks backwards only after it has fetched the last byte, as `MessageBody.rewind` requires. */
  seek(position: number): void {
    this.#position = position;
    if (position >= this.#readSize) return;
    this.#body.rewind!();
    this.#readSize = 0;
  }

  /** Small pieces go through the ring. They are for clients that may pause, which would keep their shared buffers. */
  sendPiece(size: number): void {
    const number = size > RELAY_NARROW_PIECE_SIZE ? this.#nextBuffer() : undefined;
    this.#fill(number === undefined ? piece.subarray(0, size) : this.#buffers.bytesOf(number, size), number);
  }

  #nextBuffer(): number | undefined {
    const last = this.#bufferNumber;
    return this.#bufferNumber = last === undefined ? this.#buffers.tryTakePair() : otherOfPair(last);
  }

  close(): void {
    this.#isClosed = true;
    if (this.#bufferNumber !== undefined) this.#buffers.givePair(this.#bufferNumber);
    this.#body.close();
  }

  #readHead(size: number): Uint8Array {
    const head = new Uint8Array(size);
    while (this.#readSize < size) {
      const read = this.#body.read(head.subarray(this.#readSize));
      assert(read > 0, "the bytes before a tail are in memory");
      this.#readSize += read;
    }
    return head;
  }

  /**
   * Skips to the position, fills `target` and sends it. The part of it that was read before a wait is kept.
   * `bufferNumber` is set if `target` is a shared buffer.
   */
  #fill(target: Uint8Array, bufferNumber: number | undefined): void {
    const end = this.#position + target.length;
    try {
      while (this.#readSize < end) {
        const filledSize = this.#readSize - this.#position;
        const read = this.#body.read(filledSize < 0 ? piece.subarray(0, -filledSize) : target.subarray(filledSize));
        this.#readSize += read;
        if (read === 0) return this.#fillLater(target, bufferNumber);
      }
    } catch (fault) {
      return this.#lane.send(ToFront.PIECE_FAILED, this.id, ...encodeStatus(statusOfFault(fault)));
    }
    this.#position = end;
    if (bufferNumber === undefined) this.#lane.send(ToFront.PIECE, this.id, 0, target);
    else this.#lane.send(ToFront.SHARED_PIECE, this.id, bufferNumber);
  }

  #fillLater(target: Uint8Array, bufferNumber: number | undefined): void {
    assert(this.#body.whenReadable !== undefined, "a body must produce what is left of it");
    // Copy `piece`, which other bodies use during the wait. The front thread has already charged these bytes to the
    // memory budget.
    const own = target.buffer === piece.buffer ? target.slice() : target;
    void this.#body.whenReadable().then(() => {
      if (!this.#isClosed) this.#fill(own, bufferNumber);
    });
  }
}
