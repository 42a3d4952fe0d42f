/** How Connect and the JSON gateway wait for memory. */

import { BudgetShare, type MemoryBudget, Reservation, Use } from "../../transport/admission/mod.ts";
import { Code, type LocalMessage, RESULT_TOO_LARGE, RpcError } from "../../transport/rpc/call/mod.ts";
import { PIECED_RESPONSE_COST } from "./limits.ts";

/** How many times a message counts while it is converted whole: read, converted, encoded and framed. */
const CONVERSION_COPIES = 4;
/** Beyond this size, a body of unknown length gets space for a large request at once: its client is about to send one. */
const SMALL_BODY_SIZE_MAX = 16 * 1024;
const LARGE_BODY_SIZE = 1024 * 1024;

export const CANCELED: RpcError = new RpcError(Code.CANCELED, "context canceled");

/** Holds `size` more bytes, and returns a promise if it has to wait for them. That rejects if the client leaves first. */
function hold(reservation: Reservation, size: number, gone: AbortSignal): Promise<void> | undefined {
  const take = (): undefined => {
    if (!reservation.tryHold(size)) throw CANCELED;
  };
  const wait = reservation.expect(size);
  if (wait === undefined) return take();
  const end = (): void => reservation.end();
  if (gone.aborted) end();
  gone.addEventListener("abort", end, { once: true });
  return wait.finally(() => gone.removeEventListener("abort", end)).then(take);
}

/** Space for a request that is read whole. While it waits, the body is not read, which holds the client back. */
export class RequestRoom extends Reservation {
  readonly #gone: AbortSignal;
  /** 0 if it is not known. */
  readonly #announcedSize: number;
  #receivedSize = 0;
  #grantedSize = 0;

  constructor(budget: MemoryBudget, { headers, signal }: Pick<Request, "headers" | "signal">, sizeMax: number) {
    super(budget, Use.REQUEST);
    this.#gone = signal;
    this.#announcedSize = Math.min(Number(headers.get("content-length")) || 0, sizeMax);
  }

  /** Counts bytes of the request. Returns a promise if they have to wait for space. */
  add(size: number): Promise<void> | undefined {
    const received = this.#receivedSize += size;
    if (received <= this.#grantedSize) return;
    const isSized = received <= this.#announcedSize || received <= SMALL_BODY_SIZE_MAX;
    const total = isSized ? Math.max(received, this.#announcedSize) : received + LARGE_BODY_SIZE;
    const more = total - this.#grantedSize;
    this.#grantedSize = total;
    return hold(this, more, this.#gone);
  }
}

/** Space for the response that is being converted. */
export class ConversionRoom extends Reservation {
  readonly #budget: MemoryBudget;
  readonly #gone: AbortSignal;
  readonly #sizeMax: number;

  /** `path` is the method's. A watcher must get a revision of any size; the client of a range can ask for less. */
  constructor(budget: MemoryBudget, path: string, gone: AbortSignal) {
    super(budget, Use.CONVERSION);
    this.#budget = budget;
    this.#gone = gone;
    this.#sizeMax = budget instanceof BudgetShare && !path.endsWith("/Watch") ? budget.resultSizeMax : Infinity;
  }

  /** Waits for space to convert `message` whole, and returns what is held for it. Closes the message if it rejects. */
  async holdWhole(message: LocalMessage): Promise<number> {
    const size = CONVERSION_COPIES * (message instanceof Uint8Array ? message.length : message.size);
    await this.#hold(message, size);
    return size;
  }

  /** The same for a message that is converted in pieces while the client reads. */
  holdPieces(message: LocalMessage): Promise<void> {
    return this.#hold(message, PIECED_RESPONSE_COST);
  }

  async #hold(message: LocalMessage, size: number): Promise<void> {
    const budget = this.#budget instanceof BudgetShare ? this.#budget : undefined;
    // A body is counted by its owner.
    const waitingSize = message instanceof Uint8Array ? message.length : 0;
    budget?.reserve(waitingSize);
    try {
      if (size <= this.#sizeMax) return await hold(this, size, this.#gone);
      budget!.noteRefusal();
      throw RESULT_TOO_LARGE;
    } catch (reason) {
      if (!(message instanceof Uint8Array)) message.close();
      throw reason;
    } finally {
      budget?.release(waitingSize);
    }
  }
}
