import type { IdMap } from "../../../base/id_map.ts";
import { BufferPool } from "../../../base/memory/buffer_pool.ts";
import { copyBytes } from "../../../base/memory/native_bytes.ts";
import { RELAY_PIECE_SIZE_MIN, RELAY_PIECES_SIZE, RELAY_WHOLE_SIZE_MAX } from "./limits.ts";
import { CANCELED, type MessageBody, type RpcError } from "../call/mod.ts";
import type { Lane } from "./lane.ts";
import type { Mirror } from "./mirror.ts";
import type { PieceBuffers } from "./piece_buffers.ts";
import { type BodyOffer, ToCore } from "./records.ts";

/** The first `size` bytes of a buffer, which is from the pool or is shared with the core thread. */
interface Piece {
  readonly buffer: Uint8Array;
  readonly size: number;
  readonly isPooled: boolean;
}

const buffers = new BufferPool();
/** The buffer that `tryTakeWhole` returns. */
let whole: Uint8Array | undefined;

/**
 * A large response that stays on the core thread. It is read from the mirror as long as that has it, and is otherwise
 * fetched in pieces. Nothing is fetched before the transport's first read, so a client that grants no flow-control
 * window costs no memory here. After that, the next piece is prefetched while the transport sends the current one.
 */
export class FrontBody implements MessageBody {
  readonly id: number;
  readonly size: number;
  readonly rewind: (() => void) | undefined;
  pieceSizeMax = Infinity;
  readonly #lane: Lane;
  readonly #open: IdMap<FrontBody>;
  readonly #mirror: Mirror;
  /** It is dropped once the mirror has lost the tail. */
  #mirrored: BodyOffer["mirrored"];
  readonly #pieces: Piece[] = [];
  /** The read offset within the first of `#pieces`. */
  #position = 0;
  /** The bytes that have been neither requested from the core thread nor read from the mirror. */
  #unfetchedSize: number;
  /** The bytes of the response that are buffered on this thread, or are being fetched from the core thread. */
  #heldSize = 0;
  /** The size of the piece that is being fetched, or 0. */
  #fetchingSize = 0;
  #failure: RpcError | undefined = undefined;
  #onReadable: (() => void) | undefined = undefined;

  /** `open` is the lane's map of bodies. This body adds itself, and stays there until it is closed. */
  constructor(
    { id, canRewind, mirrored }: BodyOffer,
    size: number,
    lane: Lane,
    open: IdMap<FrontBody>,
    mirror: Mirror,
  ) {
    this.id = id;
    this.size = this.#unfetchedSize = size;
    this.#lane = lane;
    this.#open = open;
    this.#mirror = mirror;
    this.#mirrored = mirrored;
    open.add(this);
    this.rewind = canRewind ? this.#rewind : undefined;
    if (!canRewind) lane.share.remoteBodyCount++;
  }

  /**
   * Returns the whole message and closes the body, if the message is small enough and in the mirror. The bytes are valid
   * until the next call.
   */
  tryTakeWhole(): Uint8Array | undefined {
    if (this.#mirrored === undefined || this.size > RELAY_WHOLE_SIZE_MAX) return undefined;
    const { head, place } = this.#mirrored;
    const message = (whole ??= new Uint8Array(RELAY_WHOLE_SIZE_MAX)).subarray(0, this.size);
    if (!this.#mirror.tryRead(place, 0, message.subarray(head.length))) return undefined;
    message.set(head);
    this.close();
    return message;
  }

  read(target: Uint8Array): number {
    if (this.#failure !== undefined) throw this.#failure;
    return this.#readMirrored(target) ?? this.#readFetched(target);
  }

  #readMirrored(target: Uint8Array): number | undefined {
    if (this.#mirrored === undefined) return undefined;
    const { head, place } = this.#mirrored;
    const offset = this.size - this.#unfetchedSize;
    const size = Math.min(target.length, offset < head.length ? head.length - offset : this.#unfetchedSize);
    if (offset < head.length) copyBytes(head, offset, offset + size, target, 0);
    else if (!this.#mirror.tryRead(place, offset - head.length, target.subarray(0, size))) {
      this.#mirrored = undefined;
      this.#lane.send(ToCore.SEEK_BODY, this.id, offset);
      return undefined;
    }
    this.#unfetchedSize -= size;
    return size;
  }

  #readFetched(target: Uint8Array): number {
    if (this.#fetchingSize === 0 && this.#unfetchedSize > 0) this.#fetch(target.length);
    const [piece] = this.#pieces;
    if (piece === undefined) return 0;
    const size = Math.min(target.length, piece.size - this.#position);
    copyBytes(piece.buffer, this.#position, this.#position + size, target, 0);
    this.#position += size;
    if (this.#position === piece.size) {
      this.#position = 0;
      this.#pieces.shift();
      if (piece.isPooled) buffers.give(piece.buffer);
      this.#release(piece.size);
    }
    return size;
  }

  whenReadable(): Promise<void> {
    return new Promise((resolve) => this.#onReadable = resolve);
  }

  close(): void {
    this.fail(CANCELED);
  }

  /** Takes a fetched piece. */
  add(bytes: Uint8Array): void {
    const buffer = buffers.take(bytes.length);
    buffer.set(bytes);
    this.#addPiece({ buffer, size: bytes.length, isPooled: true });
  }

  /** Takes a fetched piece that the core thread has written to a shared buffer. */
  addShared(shared: PieceBuffers, number: number): void {
    const size = this.#fetchingSize;
    this.#addPiece({ buffer: shared.bytesOf(number, size), size, isPooled: false });
  }

  #addPiece(piece: Piece): void {
    this.#fetchingSize = 0;
    this.#pieces.push(piece);
    this.#onReadable?.();
  }

  /** Releases the body on both threads. Further reads throw `reason`. */
  fail(reason: RpcError): void {
    if (this.#failure !== undefined) return;
    this.#failure = reason;
    this.#open.delete(this.id);
    if (this.rewind === undefined) this.#lane.share.remoteBodyCount--;
    this.#pieces.length = 0;
    this.#release(this.#heldSize);
    this.#lane.send(ToCore.CLOSE_BODY, this.id);
    this.#onReadable?.();
  }

  #rewind(): void {
    if (this.#failure !== undefined) return;
    this.#unfetchedSize = this.size;
    if (this.#mirrored === undefined) this.#lane.send(ToCore.SEEK_BODY, this.id, 0);
  }

  /**
   * Requests the next piece if one is due. While memory is tight, nothing is fetched ahead, and no more than the
   * `wantedSize` bytes that the transport can send now, since its client may pause. A response that has begun is never
   * refused: if the client's share of the memory budget is full, the piece is tiny.
   */
  #fetch(wantedSize: number): void {
    const { share } = this.#lane;
    const { isTight } = share;
    // A third piece would overwrite the shared buffer of the first.
    if (this.#pieces.length > (isTight ? 0 : 1)) return;
    const fairSize = Math.max(RELAY_PIECE_SIZE_MIN, Math.floor(RELAY_PIECES_SIZE / this.#open.size));
    let size = Math.min(this.#unfetchedSize, fairSize, this.pieceSizeMax);
    if (isTight) size = Math.min(size, Math.max(wantedSize, RELAY_PIECE_SIZE_MIN));
    if (!share.hasRoomFor(size)) size = Math.min(size, RELAY_PIECE_SIZE_MIN);
    share.reserve(size);
    this.#heldSize += size;
    this.#unfetchedSize -= size;
    this.#fetchingSize = size;
    this.#lane.send(ToCore.FETCH, this.id, size);
  }

  #release(size: number): void {
    this.#heldSize -= size;
    this.#lane.share.release(size);
  }
}
