/** A large response on the core thread, from which a front thread fetches pieces. */

import { assert } from "../../../base/assert.ts";
import { type MessageBody, statusOfFault } from "../call/mod.ts";
import type { Lane } from "./lane.ts";
import { RELAY_PIECES_SIZE } from "./limits.ts";
import type { Mirror } from "./mirror.ts";
import { type BodyOffer, encodeStatus, ToFront } from "./records.ts";

/** The shared buffer into which the next piece of a large response is read. */
const piece = new Uint8Array(RELAY_PIECES_SIZE);

export class CoreBody {
  readonly id: number;
  /** Whether the body counts as an open call until it is closed. */
  readonly isCall: boolean;
  readonly #body: MessageBody;
  readonly #lane: Lane;
  /** The bytes that have been read from the body, and the offset at which the next piece begins. */
  #readSize = 0;
  #position = 0;
  #isClosed = false;

  constructor(id: number, body: MessageBody, isCall: boolean, lane: Lane) {
    this.id = id;
    this.#body = body;
    this.isCall = isCall;
    this.#lane = lane;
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

  sendPiece(size: number): void {
    this.#fill(piece.subarray(0, size));
  }

  close(): void {
    this.#isClosed = true;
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

  /** Skips to the position, fills `target` and sends it. The part of it that was read before a wait is kept. */
  #fill(target: Uint8Array): void {
    const end = this.#position + target.length;
    try {
      while (this.#readSize < end) {
        const filledSize = this.#readSize - this.#position;
        const read = this.#body.read(filledSize < 0 ? piece.subarray(0, -filledSize) : target.subarray(filledSize));
        this.#readSize += read;
        if (read === 0) return this.#fillLater(target);
      }
    } catch (fault) {
      return this.#lane.send(ToFront.PIECE_FAILED, this.id, ...encodeStatus(statusOfFault(fault)));
    }
    this.#position = end;
    this.#lane.send(ToFront.PIECE, this.id, 0, target);
  }

  #fillLater(target: Uint8Array): void {
    assert(this.#body.whenReadable !== undefined, "a body must produce what is left of it");
    // Copy the shared buffer, which other bodies use during the wait. The front thread has already charged these bytes
    // to the memory budget.
    const own = target.buffer === piece.buffer ? target.slice() : target;
    void this.#body.whenReadable().then(() => {
      if (!this.#isClosed) this.#fill(own);
    });
  }
}
