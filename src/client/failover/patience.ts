/** How long open calls wait for a silent member. Pure, as part of `decide`. */

import { ELECTION_MS, IDLE_MS, type Link, MARGIN, type OpenCall, RECENT_MS, SUSPICION_MS, type View } from "./facts.ts";

/** The patience of a call that cannot be made elsewhere. A member that has only paused may still complete it. */
const PATIENCE_MS = 15_000;
/** The methods that respond within seconds. Others, such as a defragmentation, may take any time. */
export const PROMPT = /\.(KV|Lease|Auth|Watch)\/(?!Compact)/;

export function usualLatencyMs({ lastProbe }: Link, nowMs: number): number {
  return nowMs < lastProbe.endedMs + 2 * RECENT_MS ? lastProbe.usualMs : 0;
}

export function slowestLatencyMs({ slowest }: Link, atMs: number): number {
  return atMs < slowest.endedMs + 2 * RECENT_MS ? slowest.latencyMs : 0;
}

/** A member without a leader, or with a stalled disk, may respond to only some calls, so each counts by itself. */
export function isOverdue(link: Link, { nowMs, expectsHeartbeats }: View): boolean {
  const slowMs = 2 * usualLatencyMs(link, nowMs), dueMs = Math.max(SUSPICION_MS, slowMs);
  const idleMs = expectsHeartbeats ? IDLE_MS + slowMs : Infinity;
  for (const { sinceMs, hasResponded, listener: { silenceMsMax = Infinity } } of link.calls) {
    const isDue = !hasResponded || nowMs >= sinceMs + silenceMsMax;
    if (nowMs >= Math.max(sinceMs, link.checkedMs) + (isDue ? dueMs : idleMs)) return true;
  }
  return nowMs >= link.owedMs + dueMs;
}

/** Another connection serves: the calls that have waited here for longer than their patience, or were never sent. */
export function expiredCalls(link: Link, { nowMs, endpoints }: View): OpenCall[] {
  const longMs = longPatience(link), isBalanced = link.transport.isSpread && endpoints.length === 1;
  return [...link.calls].filter((open) => {
    const { call, sinceMs, uploadMs, listener: { patienceMs = longMs(open), silenceMsMax } } = open;
    // A stream whose heartbeats arrive is at another member than the silent calls of its pool.
    return call.isUnsent?.() || nowMs >= sinceMs + uploadMs + (isBalanced && silenceMsMax ? IDLE_MS : patienceMs);
  });
}

/** A probe through a pool has succeeded: the calls that are so late that they may have reached another, silent member. */
export function strayCalls(link: Link, { nowMs, endpoints }: View): OpenCall[] {
  const longMs = longPatience(link);
  return [...link.transport.isSpread ? link.calls : []].filter((open) => {
    const { path, sinceMs, listener: { patienceMs = longMs(open), silenceMsMax = Infinity } } = open;
    const sentMs = Math.max(sinceMs, open.hedgedMs);
    const silentMs = nowMs - sentMs - open.uploadMs - MARGIN * link.lastProbe.latencyMs;
    if (!PROMPT.test(path)) return false;
    // After an election, heartbeats resume at about the time at which the probe succeeds.
    if (open.hasResponded) return silentMs - (nowMs - link.suspicion!.sinceMs) >= silenceMsMax;
    // Each of several URLs is most likely one member, where the call is only slow. A lease hedges its renewals itself.
    if (endpoints.length > 1 || path.endsWith("KeepAlive")) return silentMs >= Math.max(longMs(open), patienceMs);
    // Each copy waits longer than the one before.
    return silentMs >= Math.max(ELECTION_MS + (sentMs - sinceMs) / 3, patienceMs, 2 * slowestLatencyMs(link, sentMs));
  });
}

/** The patience of the calls that cannot be made elsewhere. Each may wait behind all other requests and responses. */
function longPatience(link: Link): (open: OpenCall) => number {
  let ms = PATIENCE_MS;
  for (const open of link.calls) ms += open.uploadMs;
  return (open) => ms - open.uploadMs + slowestLatencyMs(link, open.sinceMs);
}
