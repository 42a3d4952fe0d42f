import type { Member } from "../../member/mod.ts";
import type { StreamCall } from "../../transport/rpc/call/mod.ts";
import { ApiError } from "../errors.ts";

/** The number of streams at which closed ones are first pruned. Later they are pruned whenever the set has doubled. */
const OPEN_STREAMS_PRUNED_AT_MIN = 64;

type OpenCall = Pick<StreamCall, "isClosed" | "abort">;

/** A set of streams that can be aborted together. */
export class OpenStreams {
  readonly #calls = new Set<OpenCall>();
  /** The size at which the set is next scanned for closed calls, since it is not notified when a call ends. */
  #pruneAt = OPEN_STREAMS_PRUNED_AT_MIN;

  add(call: OpenCall): void {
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

/** Returns a set whose calls end when the member goes out of service. Later calls are refused, and never get here. */
export function endedByOutage({ impairments }: Member): OpenStreams {
  const calls = new OpenStreams();
  impairments.onOutage((isNew) =>
    isNew && impairments.outage?.servesOnly && calls.endAll(ApiError[impairments.outage.error])
  );
  return calls;
}
