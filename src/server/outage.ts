/** Tells the HTTP server of outages, so that it moves its clients to another member. */

import { type ApiError, outageOf, type WatchedMember } from "../api/mod.ts";
import type { Outage } from "../http/mod.ts";
import type { Clock } from "../io/clock.ts";

const POLL_MS = 100;

/** Calls `onChange` when an outage begins, has another cause, or ends. */
export function watchOutages(
  clock: Clock,
  member: WatchedMember,
  electionTimeoutMs: number,
  onChange: (outage: Outage | undefined) => void,
): void {
  let last: ApiError | undefined;
  clock.every(POLL_MS, () => {
    const error = outageOf(member, electionTimeoutMs);
    const unableMs = member.leaderlessMs;
    if (error !== last) onChange(error && { message: error.message, details: error.details, unableMs });
    last = error;
  });
}
