import type { StreamCall } from "../../transport/rpc/call/mod.ts";
import type { ApiError } from "../errors.ts";

/** Streams to be ended together; closed ones among them are let go of when there are so many, and then at twice what is left. */
const OPEN_STREAMS_PRUNED_AT_MIN = 64;

/** Streams that all have to end when something happens to this member. */
export class OpenStreams {
  readonly #calls = new Set<StreamCall>();
  /** Calls that end are not reported, so closed ones are looked for when there are so many. */
  #pruneAt = OPEN_STREAMS_PRUNED_AT_MIN;

  add(call: StreamCall): void {
    if (this.#calls.size >= this.#pruneAt) this.#prune();
    this.#calls.add(call);
  }

  endAll(error: ApiError): void {
    const calls = [...this.#calls];
    this.#calls.clear();
    for (const call of calls) call.abort(error);
  }

  #prune(): void {
    for (const call of this.#calls) if (call.isClosed) this.#calls.delete(call);
    this.#pruneAt = Math.max(OPEN_STREAMS_PRUNED_AT_MIN, 2 * this.#calls.size);
  }
}
