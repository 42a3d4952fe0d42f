/** How a call over HTTP waits for memory. */

import { BudgetShare, type Holding, type MemoryBudget, Reservation, Use } from "../../transport/admission/mod.ts";
import {
  CALL_EVICTED,
  type LocalMessage,
  NO_BUFFER_SPACE,
  ownError,
  type RpcError,
} from "../../transport/rpc/call/mod.ts";
import type { HttpRequest, Lifetime } from "../exchange/mod.ts";
import { WATCH_PATHS } from "./calls.ts";
import { sizeOf } from "./pieces.ts";

/** What a response that is sent in pieces counts: four pieces of a unary response. */
const PIECED_RESPONSE_COST = 256 * 1024;
/** How many times a message counts while it is converted whole: read, converted, encoded and framed. */
const CONVERSION_COPIES = 4;

/** Holds `size` more bytes, and returns a promise if it has to wait for them. Fails with `error` if the wait is ended. */
function hold(reservation: Reservation, size: number, error: RpcError): Promise<void> | undefined {
  const take = (): undefined => {
    if (!reservation.tryHold(size)) throw error;
  };
  return reservation.expect(size)?.then(take) ?? take();
}

/**
 * Space for a request that is read whole. While it waits, the body is not read, which holds the client back. A body of unknown
 * length counts as far as it has arrived: a generous guess would make a burst exceed its client's share although it fits.
 */
export class RequestRoom extends Reservation {
  /** The largest body that the reader accepts. */
  readonly limit: number;
  /** 0 if it is not known. */
  readonly announcedSize: number;
  #receivedSize = 0;
  #grantedSize = 0;

  /** It ends with the request at the latest. */
  constructor(request: HttpRequest, limit: number) {
    super(request.budget, Use.REQUEST);
    this.limit = limit;
    this.announcedSize = Number(request.headers.get("content-length")) || 0;
    request.keep({ close: () => this.end() });
  }

  /** Counts bytes of the request. Returns a promise if they have to wait for space. */
  add(size: number): Promise<void> | undefined {
    const received = this.#receivedSize += size;
    if (received <= this.#grantedSize) return;
    const total = Math.max(received, Math.min(this.announcedSize, this.limit));
    const more = total - this.#grantedSize;
    this.#grantedSize = total;
    return hold(this, more, NO_BUFFER_SPACE);
  }
}

/** Space for the response that is being converted and sent. */
export class ConversionRoom extends Reservation {
  readonly #budget: MemoryBudget;
  readonly #sizeMax: number;
  #size = 0;

  /**
   * `path` is the method's. A watcher must get a revision of any size; the client of a range can ask for less. The room ends with
   * `lifetime` at the latest.
   */
  constructor(budget: MemoryBudget, path: string, lifetime?: Lifetime) {
    super(budget, Use.CONVERSION);
    this.#budget = budget;
    lifetime?.keep({ close: () => this.end() });
    this.#sizeMax = budget instanceof BudgetShare && !WATCH_PATHS.has(path) ? budget.resultSizeMax : Infinity;
  }

  /** Waits for space to convert `message` whole. Closes the message if it rejects. */
  holdWhole(message: LocalMessage): Promise<void> {
    return this.#hold(message, CONVERSION_COPIES * sizeOf(message));
  }

  /** The same for a message that is converted in pieces while the client reads. */
  holdPieces(message: LocalMessage): Promise<void> {
    return this.#hold(message, PIECED_RESPONSE_COST);
  }

  /** Holds more memory for work that is optional, but only while other calls are far from needing it. */
  tryHoldSpare(size: number): boolean {
    return !this.#budget.isCrowded && !this.#budget.isTight && this.tryHold(size);
  }

  /** Exchanges this space for `size` unsent bytes of `owner`, which count until the end, so that no call waits for a paused client. */
  exchange(owner: object, size: number, onStall: () => void): Holding | undefined {
    const unsent = this.#budget.holdUnsent?.(onStall);
    unsent?.keep(owner, size);
    this.give(this.#size);
    this.keep({ close: () => unsent?.end() });
    return unsent;
  }

  async #hold(message: LocalMessage, size: number): Promise<void> {
    const budget = this.#budget instanceof BudgetShare ? this.#budget : undefined;
    // A body is counted by its owner.
    const waitingSize = message instanceof Uint8Array ? message.length : 0;
    budget?.reserve(waitingSize);
    try {
      if (size > this.#sizeMax) {
        budget?.noteRefusal();
        throw ownError("RESPONSE_TOO_LARGE");
      }
      await hold(this, size, CALL_EVICTED);
      this.#size = size;
    } catch (reason) {
      if (!(message instanceof Uint8Array)) message.close();
      throw reason;
    } finally {
      budget?.release(waitingSize);
    }
  }
}
