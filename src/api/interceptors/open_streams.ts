import type { StreamCall } from "../../transport/rpc/call/mod.ts";
import type { ApiError } from "../errors.ts";

/** The number of streams at which closed ones are first pruned. Later they are pruned whenever the set has doubled. */
const OPEN_STREAMS_PRUNED_AT_MIN = 64;

/** A set of streams that can be aborted together. */
export class OpenStreams {
  readonly #calls = new Set<StreamCall>();
  /** The size at which the set is next scanned for closed calls, since it is not notified when a call ends. */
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
