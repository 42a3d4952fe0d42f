import type { IdMap } from "../../../base/id_map.ts";
import { RELAY_PIECE_SIZE_MIN, RELAY_PIECES_SIZE } from "./limits.ts";
import { CANCELED, type MessageBody, type RpcError } from "../call/mod.ts";
import type { Lane } from "./lane.ts";
import { ToCore } from "./records.ts";

/**
 * A large response that stays on the core thread, and is fetched in pieces. Nothing is fetched before the transport's
 * first read, so a client that grants no flow-control window costs no memory here. After that, the next piece is
 * prefetched while the transport sends the current one.
 */
export class FrontBody implements MessageBody {
  readonly id: number;
  readonly size: number;
  readonly rewind: (() => void) | undefined;
  pieceSizeMax = Infinity;
  readonly #lane: Lane;
  readonly #open: IdMap<FrontBody>;
  readonly #pieces: Uint8Array[] = [];
  /** The read offset within the first buffer of `#pieces`. */
  #position = 0;
  #unfetchedSize: number;
  /** The bytes of the response that are buffered on this thread, or are being fetched from the core thread. */
  #heldSize = 0;
  #isFetching = false;
  #failure: RpcError | undefined = undefined;
  #onReadable: (() => void) | undefined = undefined;

  /** `open` is the lane's map of bodies. This body adds itself, and stays there until it is closed. */
  constructor(id: number, size: number, canRewind: boolean, lane: Lane, open: IdMap<FrontBody>) {
    this.id = id;
    this.size = this.#unfetchedSize = size;
    this.#lane = lane;
    this.#open = open;
    open.add(this);
    this.rewind = canRewind ? this.#rewind : undefined;
    if (!canRewind) lane.share.remoteBodyCount++;
  }

  read(target: Uint8Array): number {
    if (this.#failure !== undefined) throw this.#failure;
    if (!this.#isFetching && this.#unfetchedSize > 0) this.#fetch(target.length);
    const [piece] = this.#pieces;
    if (piece === undefined) return 0;
    const part = piece.subarray(this.#position, this.#position + target.length);
    target.set(part);
    this.#position += part.length;
    if (this.#position === piece.length) {
      this.#position = 0;
      this.#release(this.#pieces.shift()!.length);
    }
    return part.length;
  }

  whenReadable(): Promise<void> {
    return new Promise((resolve) => this.#onReadable = resolve);
  }

  close(): void {
    this.fail(CANCELED);
  }

  /** Takes a fetched piece. */
  add(piece: Uint8Array): void {
    this.#isFetching = false;
    this.#pieces.push(piece.slice());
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
    this.#lane.send(ToCore.REWIND_BODY, this.id);
  }

  /**
   * Requests the next piece if one is due. While memory is tight, nothing is fetched ahead, and no more than the
   * `wantedSize` bytes that the transport can send now, since its client may pause. A response that has begun is never
   * refused: if the client's share of the memory budget is full, the piece is tiny.
   */
  #fetch(wantedSize: number): void {
    const { share } = this.#lane;
    const { isTight } = share;
    if (this.#pieces.length > (isTight ? 0 : 1)) return;
    const fairSize = Math.max(RELAY_PIECE_SIZE_MIN, Math.floor(RELAY_PIECES_SIZE / this.#open.size));
    let size = Math.min(this.#unfetchedSize, fairSize, this.pieceSizeMax);
    if (isTight) size = Math.min(size, Math.max(wantedSize, RELAY_PIECE_SIZE_MIN));
    if (!share.hasRoomFor(size)) size = Math.min(size, RELAY_PIECE_SIZE_MIN);
    share.reserve(size);
    this.#heldSize += size;
    this.#unfetchedSize -= size;
    this.#isFetching = true;
    this.#lane.send(ToCore.FETCH, this.id, size);
  }

  #release(size: number): void {
    this.#heldSize -= size;
    this.#lane.share.release(size);
  }
}
