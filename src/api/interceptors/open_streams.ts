import type { Member } from "../../member/mod.ts";
import type { StreamCall } from "../../transport/rpc/call/mod.ts";
import { ApiError } from "../errors.ts";

/** The number of streams at which closed ones are first pruned. Later they are pruned whenever the set has doubled. */
const OPEN_STREAMS_PRUNED_AT_MIN = 64;

type OpenCall = Pick<StreamCall, "isClosed" | "abort">;

/** A set of streams that can be aborted together. */
class OpenStreams {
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

/**
 * How a lasting call depends on a leader:
 * - "none": it stays open without one, as etcd's streams do.
 * - "required": it ends when the leader is lost, as etcd's streams with `hasleader` do.
 * - "turn": it waits for a lock or an election, and holds up those behind it. It ends with every outage, since the member
 *   would not learn that its turn has come. An ordinary election is no outage, and a lost leader always is one.
 */
export type LeaderNeed = "none" | "required" | "turn";

/** Returns a function that adds a lasting call, which then ends when the member can no longer serve it. */
export function endedByOutage(member: Member): (call: OpenCall, need: LeaderNeed) => void {
  const { impairments } = member;
  const calls = { none: new OpenStreams(), required: new OpenStreams(), turn: new OpenStreams() };
  // Only open calls have to be ended. Later ones are refused, or time out.
  impairments.onOutage((isNew) => {
    const { outage } = impairments;
    if (!isNew || outage === undefined) return;
    for (const ended of outage.servesOnly ? Object.values(calls) : [calls.turn]) ended.endAll(ApiError[outage.error]);
  });
  member.onLeaderLost(() => calls.required.endAll(ApiError.NO_LEADER));
  return (call, need) => calls[need].add(call);
}
