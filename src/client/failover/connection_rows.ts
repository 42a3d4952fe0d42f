/**
 * The rows of the decision tables (decide.ts) for a connection. A "suspect" is a connection that may have failed. A
 * "rival" is another connection that could take over its calls. A "trial" is an extra connection, opened to find a
 * rival.
 */

import {
  ELECTION_MS,
  IDLE_MS,
  type Link,
  MARGIN,
  RECENT_MS,
  STEP_MS,
  type Suspect,
  SUSPICION_MS,
  type View,
} from "./facts.ts";
import { expiredCalls, isOverdue, strayCalls } from "./patience.ts";
import { act, nextToProbe, type Row, stateOf } from "./row.ts";

export const closeUselessTrial: Row<Link> = (link, { links }) => {
  const isUseless = link.lastProbe.outcome !== "serving" || !links.some((each) => each.suspicion);
  return act("close", link.role === "trial" && isUseless && link);
};

export const closeDrained: Row<Link> = (link) => act("close", link.role === "retired" && link.calls.size === 0 && link);

export const suspectOverdue: Row<Link> = (link, view) => act("suspect", isOverdue(link, view) && link);

/** Requests heartbeats once the only endpoint is idle, so that the next write need not wait for a probe. */
export const askForHeartbeats: Row<Link> = (link, { endpoints, nowMs }) => {
  const isIdle = link.calls.size === 0 && link.askedMs === Infinity &&
    nowMs >= Math.max(link.usedMs, link.lastProbe.endedMs) + ELECTION_MS;
  return act(
    "listen",
    link.role === "endpoint" && endpoints.length === 1 && isIdle && link.transport.canListen && link,
  );
};

export const keepServing: Row<Suspect> = (link, view) =>
  stateOf(link, link.suspicion.sinceMs) === "serving" ? act("keep", link, strayCalls(link, view)) : undefined;

export const keepUnused: Row<Suspect> = (link, { nowMs }) =>
  act("keep", link.calls.size === 0 && nowMs >= link.usedMs + RECENT_MS && link);

/**
 * Once a rival has served a probe, both it and the suspect are probed again. The first result is not enough: it may
 * have waited for a handshake, or for an election after which the suspect also serves.
 */
export const challengeByRival: Row<Suspect> = (link, view) => act("challenge", servingRivals(link, view)[0]);

/** Leaves an unreachable member for one that refuses probes, since that one still serves serializable reads. */
export const leaveForRefusing: Row<Suspect> = (link, view) => {
  const { sinceMs } = link.suspicion;
  const others = othersOf(link, view);
  const isLost = stateOf(link, sinceMs) === "unreachable" && others.every((other) => stateOf(other, sinceMs));
  const refusing = isLost && others.find((other) => stateOf(other, sinceMs) === "refusing");
  return refusing ? act("leave", refusing, expiredCalls(link, view)) : undefined;
};

export const probeInTurn: Row<Suspect> = (link, view) => {
  const { sinceMs, usualMs } = link.suspicion;
  const links = [link, ...othersOf(link, view)];
  return act("probe", nextToProbe(links, sinceMs, view.nowMs, Math.max(STEP_MS, 2 * usualMs), SUSPICION_MS));
};

/**
 * Opens a trial connection once an election would have ended. A load balancer may not have noticed the failure yet, so
 * trials are repeated at a growing interval.
 */
export const openTrial: Row<Suspect> = ({ suspicion: { sinceMs, usualMs, trialCount, trialMs } }, view) => {
  const { endpoints, nowMs } = view;
  const intervalMs = trialCount === 0 ? ELECTION_MS : Math.min(IDLE_MS, SUSPICION_MS + (nowMs - sinceMs) / 8);
  const isDue = nowMs >= trialMs + Math.max(intervalMs, MARGIN * usualMs);
  return act("connect", isDue && endpoints[trialCount % endpoints.length]);
};

/** Waits for the rival's second probe, since the whole cluster may have stopped serving. */
export const awaitSecondProbe: Row<Suspect> = ({ suspicion: { challenge } }) =>
  challenge!.rival.lastProbe === challenge!.probe ? "wait" : undefined;

/** Gives the suspect's probe extra time, since the suspect may merely be slower than its rival. */
export const awaitMargin: Row<Suspect> = ({ suspicion: { challenge, usualMs } }, { nowMs }) => {
  const { rival, sinceMs } = challenge!;
  return nowMs < sinceMs + STEP_MS + MARGIN * Math.max(rival.lastProbe.latencyMs, usualMs) ? "wait" : undefined;
};

/** Keeps a suspect on which data still arrives, since its probe may only be queued behind that data. */
export const keepReading: Row<Suspect> = (link) => {
  const { sinceMs, challenge } = link.suspicion;
  return act("keep", stateOf(link, sinceMs) !== "refusing" && link.readCount > challenge!.readCount && link);
};

export const leaveForRival: Row<Suspect> = (link, view) =>
  act("leave", link.suspicion.challenge!.rival, expiredCalls(link, view));

function othersOf(link: Link, { endpoints }: View): Link[] {
  return endpoints.filter((other) => other !== link);
}

/**
 * Returns the connections that could replace the suspect `link`: those to other endpoints, and trial connections, that
 * have passed a health check since `link` became suspect.
 */
export function servingRivals(link: Suspect, view: View): Link[] {
  return [...othersOf(link, view), ...view.links.filter(({ role }) => role === "trial")]
    .filter((rival) => stateOf(rival, link.suspicion.sinceMs) === "serving");
}
