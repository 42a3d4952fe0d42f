/** Computes how long open calls wait for a silent member: their patience. The functions are pure, like `decide`. */

import { ELECTION_MS, IDLE_MS, type Link, MARGIN, type OpenCall, RECENT_MS, SUSPICION_MS, type View } from "./facts.ts";

/** How long a non-repeatable call waits for a silent member, which may only have paused and still complete it. */
const PATIENCE_MS = 15_000;
/** Matches the paths of RPCs that respond within seconds. Others, such as Defragment, may take any time. */
export const PROMPT = /\.(KV|Lease|Auth|Watch)\/(?!Compact)/;

export function usualLatencyMs({ lastProbe }: Link, nowMs: number): number {
  return nowMs < lastProbe.endedMs + 2 * RECENT_MS ? lastProbe.usualMs : 0;
}

export function slowestLatencyMs({ slowest }: Link, atMs: number): number {
  return atMs < slowest.endedMs + 2 * RECENT_MS ? slowest.latencyMs : 0;
}

/**
 * Whether a response or heartbeat is overdue. Each call is checked separately, because a member without a leader, or
 * with a stalled disk, may respond to only some calls.
 */
export function isOverdue(link: Link, { nowMs, expectsHeartbeats }: View): boolean {
  const slowMs = 2 * usualLatencyMs(link, nowMs);
  const dueMs = Math.max(SUSPICION_MS, slowMs);
  const idleMs = expectsHeartbeats ? IDLE_MS + slowMs : Infinity;
  for (const { sinceMs, hasResponded, listener: { silenceMsMax = Infinity } } of link.calls) {
    const isDue = !hasResponded || nowMs >= sinceMs + silenceMsMax;
    if (nowMs >= Math.max(sinceMs, link.checkedMs) + (isDue ? dueMs : idleMs)) return true;
  }
  return nowMs >= link.owedMs + dueMs;
}

/**
 * Returns the calls to abandon when failover leaves `link`: unsent ones, and ones that have exceeded their patience.
 */
export function expiredCalls(link: Link, { nowMs, endpoints }: View): OpenCall[] {
  const longMs = longPatience(link);
  const isBalanced = link.transport.isSpread && endpoints.length === 1;
  return [...link.calls].filter((open) => {
    const { call, sinceMs, uploadMs, listener: { patienceMs = longMs(open), silenceMsMax } } = open;
    // Behind a load balancer, a stream that still gets heartbeats is kept. It must be connected to a different member
    // than the silent calls of the same connection pool.
    return call.isUnsent?.() || nowMs >= sinceMs + uploadMs + (isBalanced && silenceMsMax ? IDLE_MS : patienceMs);
  });
}

/**
 * Returns the calls that are still very late although a probe has succeeded. On a connection pool they may have reached
 * a different, silent member. On any other connection, only a stream whose heartbeats stay overdue counts: a proxy that
 * does not reveal itself may have lost it.
 */
export function strayCalls(link: Link, { nowMs, endpoints }: View): OpenCall[] {
  const longMs = longPatience(link);
  const { isSpread } = link.transport;
  return [...link.calls].filter((open) => {
    const { path, sinceMs, listener: { patienceMs = longMs(open), silenceMsMax = Infinity } } = open;
    const sentMs = Math.max(sinceMs, open.hedgedMs);
    const silentMs = nowMs - sentMs - open.uploadMs - MARGIN * link.lastProbe.latencyMs;
    if (!PROMPT.test(path) || !(isSpread || open.hasResponded)) return false;
    // For a stream, count only its silence before the connection came under suspicion. After an election, heartbeats
    // resume at about the time when the probe succeeds. Without a sign of a proxy, wait twice as long, so that the
    // silence has outlasted an earlier successful probe too.
    if (open.hasResponded) return silentMs - (nowMs - link.suspicion!.sinceMs) >= (isSpread ? 1 : 2) * silenceMsMax;
    // With several URLs, each is most likely a single member, so the call is merely slow and waits at least its
    // `longPatience`. So does a lease keep-alive, because `Lease` itself sends another one if the response is late.
    if (endpoints.length > 1 || path.endsWith("KeepAlive")) return silentMs >= Math.max(longMs(open), patienceMs);
    // Each hedged copy waits longer than the previous one.
    return silentMs >= Math.max(ELECTION_MS + (sentMs - sinceMs) / 3, patienceMs, 2 * slowestLatencyMs(link, sentMs));
  });
}

/**
 * Computes how long each non-repeatable call waits. It adds time for the other traffic that may be queued before it.
 */
function longPatience(link: Link): (open: OpenCall) => number {
  let ms = PATIENCE_MS;
  for (const open of link.calls) ms += open.uploadMs;
  return (open) => ms - open.uploadMs + slowestLatencyMs(link, open.sinceMs);
}
