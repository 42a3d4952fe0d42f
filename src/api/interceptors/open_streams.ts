import type { Call, StreamCall } from "../../transport/rpc/call/mod.ts";
import type { ApiError } from "../errors.ts";

/** Closed calls are dropped when the list has this length, and then at twice what is left. */
const PRUNED_AT_MIN = 64;

/** A list of the calls that have not ended. */
export class OpenCalls<Own extends Call> {
  readonly #calls = new Set<Own>();
  /** Calls that end are not reported, so closed ones are looked for when there are so many. */
  #pruneAt = PRUNED_AT_MIN;

  add(call: Own): void {
    if (this.#calls.size >= this.#pruneAt) this.#prune();
    this.#calls.add(call);
  }

  [Symbol.iterator](): Iterator<Own> {
    this.#prune();
    return this.#calls.values();
  }

  #prune(): void {
    for (const call of this.#calls) if (call.isClosed) this.#calls.delete(call);
    this.#pruneAt = Math.max(PRUNED_AT_MIN, 2 * this.#calls.size);
  }
}

/** Streams that have to end when something happens to this member. */
export class OpenStreams extends OpenCalls<StreamCall> {
  endAll(error: ApiError, isChosen: (call: StreamCall) => boolean = () => true): void {
    for (const call of [...this].filter(isChosen)) call.abort(error);
  }
}
