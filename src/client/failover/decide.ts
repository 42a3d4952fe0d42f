/**
 * What failover does next for a waiting call or a connection: a pure function of the facts and the time. The first row that
 * applies counts. Without one, nothing happens.
 *
 *     a call with    if                                                                     action
 *     any URLs       it is a read behind a write that waits for a probe                     wait, unless that is late
 *     one URL        it needs no quorum                                                     send
 *                    its gRPC connection has had neither a response nor a heartbeat         suspect that
 *                    the suspect is silent, or has no leader                                wait, for up to two elections
 *                    otherwise                                                              send
 *     several URLs   the current connection is trusted, or any one serves                   send there
 *                    no probe is worth waiting for, and a member has responded              send there
 *                    the probe of the current connection is late                            suspect that
 *                    it is the turn of an endpoint                                          probe that
 *                    all are unreachable                                                    give up, once its time is over
 *
 *     a connection   if                                                                     action
 *     on trial       it has failed, or nothing is suspected                                 close
 *     retired        it has no calls                                                        close
 *     unsuspected    a response or heartbeat is overdue                                     suspect
 *                    it is the only one, and has become idle                                ask for heartbeats
 *     suspected      it serves                                                              keep, and repeat stray calls
 *                    no call needs it                                                       keep
 *                    a rival serves                                                         challenge: probe both again
 *                    it is unreachable, no rival serves, and one refuses                    leave for that
 *                    it is its turn, or that of a rival                                     probe that
 *                    an election would be over                                              open a connection on trial
 *     challenged     the rival has served again, and the margin has passed                  leave; keep if data arrives
 *
 * A timeout alone cannot tell a failed member from a slow request, a slow link or an election, so only a rival makes calls
 * move. A new connection to the same URL is one too, since a load balancer may pass it to another member.
 */

import {
  ELECTION_MS,
  IDLE_MS,
  type Link,
  MARGIN,
  type OpenCall,
  type Probe,
  RECENT_MS,
  STEP_MS,
  type Suspicion,
  SUSPICION_MS,
  type View,
  type WaitingCall,
} from "./facts.ts";
import { expiredCalls, isOverdue, strayCalls } from "./patience.ts";

export interface Action<Own extends Link> {
  readonly kind:
    | "send"
    | "give_up"
    | "probe"
    | "listen"
    | "suspect"
    | "challenge"
    | "connect"
    | "keep"
    | "leave"
    | "close";
  readonly link: Own;
  /** The open calls that "keep" repeats, or that "leave" ends. */
  readonly calls?: readonly OpenCall[];
}

export function decide<Own extends Link>(subject: WaitingCall | Own, view: View<Own>): Action<Own> | undefined {
  if ("need" in subject) return forCall(subject, view);
  const link = subject, { role, suspicion } = link;
  const isUseless = role === "trial"
    ? link.lastProbe.outcome !== "serving" || !view.links.some((each) => each.suspicion)
    : role === "retired" && link.calls.size === 0;
  if (isUseless) return act("close", link);
  if (suspicion) return forSuspect(link, suspicion, view);
  if (isOverdue(link, view)) return act("suspect", link);
  const isIdle = role === "endpoint" && view.endpoints.length === 1 && link.calls.size === 0 &&
    link.askedMs === Infinity &&
    view.nowMs >= Math.max(link.usedMs, link.lastProbe.endedMs) + ELECTION_MS;
  return act("listen", isIdle && link.transport.canListen && link);
}

function forCall<Own extends Link>(
  { need, isFollowing, sinceMs }: WaitingCall,
  view: View<Own>,
): Action<Own> | undefined {
  const { current, endpoints, nowMs } = view, { transport, suspicion, isTrusted } = current;
  // A program that awaits a read between two writes would otherwise have both writes in flight together.
  const isProbing = current.askedMs < Infinity && current.lastProbe.outcome === "serving" && !isLate(current, nowMs);
  if (isFollowing) return act("send", !isProbing && current);
  const first = (state: Probe["outcome"]) => endpoints.find((link) => stateOf(link, sinceMs) === state);
  const probe = act("probe", nextToProbe(endpoints, sinceMs, nowMs, STEP_MS, STEP_MS));
  if (endpoints.length === 1 && (need === "connection" || transport.trustMs === undefined)) {
    if (need !== "quorum" || transport.isInPage) return act("send", current);
    if (!suspicion) return act(transport.isConnected && !isTrusted ? "suspect" : "send", current);
    const isRisky = stateOf(current, suspicion.sinceMs)
      ? current.lastProbe.error?.reason === "NO_LEADER"
      : (suspicion.wasQuiet && !isTrusted) || isLate(current, nowMs);
    return isRisky && nowMs < Math.min(sinceMs, suspicion.sinceMs) + 2 * ELECTION_MS ? probe : act("send", current);
  }
  if (isTrusted && transport.isConnected !== false) return act("send", current);
  // A write cannot move later, so it prefers a distant member that serves to a near one that would let it time out.
  const isSettled = endpoints.every((link) => stateOf(link, sinceMs) || (need !== "quorum" && isLate(link, nowMs)));
  const responding = first("refusing") ?? endpoints.find((link) => need === "connection" && link.transport.isConnected);
  return act("send", first("serving") ?? (isSettled && responding)) ??
    act("suspect", !suspicion && isLate(current, nowMs) && current) ?? probe ??
    act("give_up", endpoints.every((link) => stateOf(link, sinceMs) === "unreachable") && current);
}

function forSuspect<Own extends Link>(link: Own, suspicion: Suspicion, view: View<Own>): Action<Own> | undefined {
  const { nowMs, endpoints, links } = view, { sinceMs, usualMs, challenge, trialCount, trialMs } = suspicion;
  const state = stateOf(link, sinceMs), others = endpoints.filter((other) => other !== link);
  if (state === "serving") return act("keep", link, strayCalls(link, view));
  if (link.calls.size === 0 && nowMs >= link.usedMs + RECENT_MS) return act("keep", link);

  const rivals = [...others, ...links.filter(({ role }) => role === "trial")];
  const serving = rivals.filter((rival) => stateOf(rival, sinceMs) === "serving");
  const rival = serving.find((each) => each === challenge?.rival);
  if (challenge && rival) {
    const marginMs = STEP_MS + MARGIN * Math.max(rival.lastProbe.latencyMs, usualMs);
    if (rival.lastProbe === challenge.probe || nowMs < challenge.sinceMs + marginMs) return undefined;
    const isReading = state !== "refusing" && link.readCount > challenge.readCount;
    return isReading ? act("keep", link) : act("leave", rival, expiredCalls(link, view));
  }
  // The rival's probe may have waited for a handshake, or for an election that has also cured the suspect.
  if (serving.length > 0) return act("challenge", serving[0]);

  // Without a quorum, a member that refuses still serves serializable reads.
  const isLost = state === "unreachable" && others.every((other) => stateOf(other, sinceMs));
  const refusing = isLost && others.find((other) => stateOf(other, sinceMs) === "refusing");
  if (refusing) return act("leave", refusing, expiredCalls(link, view));

  // A load balancer may not have noticed the failure yet, so trials are repeated, at a growing interval.
  const intervalMs = trialCount === 0 ? ELECTION_MS : Math.min(IDLE_MS, SUSPICION_MS + (nowMs - sinceMs) / 8);
  const isTrialDue = nowMs >= trialMs + Math.max(intervalMs, MARGIN * usualMs);
  return act("probe", nextToProbe([link, ...others], sinceMs, nowMs, Math.max(STEP_MS, 2 * usualMs), SUSPICION_MS)) ??
    act("connect", isTrialDue && endpoints[trialCount % endpoints.length]);
}

function act<Own extends Link>(
  kind: Action<Own>["kind"],
  link: Own | false | undefined,
  calls?: OpenCall[],
): Action<Own> | undefined {
  return link ? { kind, link, calls } : undefined;
}

/** What a probe has shown since `sinceMs`, if anything. */
function stateOf({ lastProbe }: Link, sinceMs: number): Probe["outcome"] | undefined {
  return lastProbe.endedMs >= sinceMs ? lastProbe.outcome : undefined;
}

export function isLate({ askedMs, isTrusted }: Link, nowMs: number): boolean {
  return nowMs >= askedMs + SUSPICION_MS && !isTrusted;
}

/** Each has a head start on the next, unless it fails sooner. One that has failed is probed again after `againMs`. */
function nextToProbe<Own extends Link>(
  links: readonly Own[],
  sinceMs: number,
  nowMs: number,
  headStartMs: number,
  againMs: number,
): Own | undefined {
  let turnMs = sinceMs;
  for (const link of links) {
    const state = stateOf(link, sinceMs);
    if (link.askedMs === Infinity && nowMs >= (state ? link.lastProbe.endedMs + againMs : turnMs)) return link;
    if (!state && !isLate(link, nowMs)) turnMs += headStartMs;
  }
  return undefined;
}
