/** The memory reservations of a call over HTTP: one for its request, and one for converting its response. */

import { BudgetShare, type Holding, type MemoryBudget, Reservation, Use } from "../../transport/admission/mod.ts";
import { callEvicted, type LocalMessage, noBufferSpace, ownError } from "../../transport/rpc/call/mod.ts";
import type { HttpRequest, Lifetime } from "../exchange/mod.ts";
import { WATCH_PATHS } from "./calls.ts";
import { sizeOf } from "./pieces.ts";

/** The memory reserved for a response that is sent in pieces: four times UNARY_PIECE_SIZE. */
const PIECED_RESPONSE_COST = 256 * 1024;
/** The copies that exist of a message while it is converted whole: read, converted, encoded and framed. */
const CONVERSION_COPIES = 4;

/**
 * Adds `size` bytes of memory to `reservation`, and returns a promise if it has to wait for them. Fails with `errorOf` if
 * the reservation ends first.
 */
function hold(reservation: Reservation, size: number, errorOf: typeof noBufferSpace): Promise<void> | undefined {
  const take = (): undefined => {
    if (!reservation.tryHold(size)) throw errorOf(reservation);
  };
  return reservation.expect(size)?.then(take) ?? take();
}

/**
 * The memory reservation for a request that is read whole. While it waits for memory, the body is not read, which
 * applies backpressure. For a body of unknown length, memory is reserved as the bytes arrive. Reserving a generous
 * estimate instead could push a burst of requests over its client's memory limit, although the actual bodies fit.
 */
export class RequestRoom extends Reservation {
  /** The largest body that the reader accepts. */
  readonly limit: number;
  /** The request's Content-Length, or 0 if it has none. */
  readonly announcedSize: number;
  #receivedSize = 0;
  #grantedSize = 0;

  /** The reservation ends with the request at the latest. */
  constructor(request: HttpRequest, limit: number) {
    super(request.budget, Use.REQUEST);
    this.limit = limit;
    this.announcedSize = Number(request.headers.get("content-length")) || 0;
    request.keep({ close: () => this.end() });
  }

  /** Makes sure that memory is reserved for `size` more bytes of the request. Returns a promise if it has to wait. */
  add(size: number): Promise<void> | undefined {
    const received = this.#receivedSize += size;
    if (received <= this.#grantedSize) return;
    const total = Math.max(received, Math.min(this.announcedSize, this.limit));
    const more = total - this.#grantedSize;
    this.#grantedSize = total;
    return hold(this, more, noBufferSpace);
  }
}

/** The memory reservation for a response while it is converted and sent. */
export class ConversionRoom extends Reservation {
  readonly #budget: MemoryBudget;
  readonly #sizeMax: number;
  #size = 0;

  /**
   * `path` is the RPC path. Watches have no size limit, since a watcher must get a revision of any size, whereas the
   * client of a range can ask for less. The reservation ends with `lifetime` at the latest.
   */
  constructor(budget: MemoryBudget, path: string, lifetime?: Lifetime) {
    super(budget, Use.CONVERSION);
    this.#budget = budget;
    lifetime?.keep({ close: () => this.end() });
    this.#sizeMax = budget instanceof BudgetShare && !WATCH_PATHS.has(path) ? budget.resultSizeMax : Infinity;
  }

  /** Waits for the memory to convert `message` whole. Closes the message if it rejects. */
  holdWhole(message: LocalMessage): Promise<void> {
    return this.#hold(message, CONVERSION_COPIES * sizeOf(message));
  }

  /** Like `holdWhole`, for a message that is converted in pieces while the client reads. */
  holdPieces(message: LocalMessage): Promise<void> {
    return this.#hold(message, PIECED_RESPONSE_COST);
  }

  /** Reserves memory for optional work. Returns false if the server or this client already uses much of its budget. */
  tryHoldSpare(size: number): boolean {
    return !this.#budget.isCrowded && !this.#budget.isTight && this.tryHold(size);
  }

  /**
   * Releases the reserved memory, so that no other call waits for memory that a paused client holds. Instead, `size`
   * bytes are counted in the pool for unsent output until the reservation ends. `owner` is the object that holds these
   * bytes. `onStall` is called if that pool evicts the client.
   */
  exchange(owner: object, size: number, onStall: () => void): Holding | undefined {
    const unsent = this.#budget.holdUnsent?.(onStall);
    unsent?.keep(owner, size);
    this.give(this.#size);
    this.keep({ close: () => unsent?.end() });
    return unsent;
  }

  async #hold(message: LocalMessage, size: number): Promise<void> {
    const budget = this.#budget instanceof BudgetShare ? this.#budget : undefined;
    // Plain bytes are counted during the wait. A `MessageBody` is already counted by its producer.
    const waitingSize = message instanceof Uint8Array ? message.length : 0;
    budget?.reserve(waitingSize);
    try {
      if (size > this.#sizeMax) {
        budget?.noteRefusal();
        throw ownError("RESPONSE_TOO_LARGE");
      }
      await hold(this, size, callEvicted);
      this.#size = size;
    } catch (reason) {
      if (!(message instanceof Uint8Array)) message.close();
      throw reason;
    } finally {
      budget?.release(waitingSize);
    }
  }
}
