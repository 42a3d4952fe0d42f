/** The rows of decide.ts for a call that waits for a connection. */

import { ELECTION_MS, STEP_MS, type WaitingCall } from "./facts.ts";
import { act, isLate, nextToProbe, type Row, stateOf } from "./row.ts";

/** A program that awaits a read between two writes would otherwise have both writes in flight together. */
export const waitBehindProbe: Row<WaitingCall> = (_, { current, nowMs }) => {
  const isProbing = current.askedMs < Infinity && current.lastProbe.outcome === "serving" && !isLate(current, nowMs);
  return isProbing ? "wait" : undefined;
};

export const sendToCurrent: Row<WaitingCall> = (_, { current }) => act("send", current);

/** A repeatable call can move later, and a page cannot choose another connection to the same URL. */
export const sendIfWaitingIsUseless: Row<WaitingCall> = ({ need }, { current }) =>
  act("send", (need === "connection" || current.transport.isInPage) && current);

/** The gRPC connection has had neither a response nor a heartbeat lately. */
export const suspectQuietConnection: Row<WaitingCall> = (_, { current }) =>
  act("suspect", !current.suspicion && current.transport.isConnected && !current.isTrusted && current);

export const sendToUnsuspected: Row<WaitingCall> = (_, { current }) => act("send", !current.suspicion && current);

/** No other member has been found behind the URL, so this one decides the call's outcome. */
export const sendAfterTwoElections: Row<WaitingCall> = ({ sinceMs }, { current, nowMs }) =>
  act("send", nowMs >= Math.min(sinceMs, current.suspicion!.sinceMs) + 2 * ELECTION_MS && current);

/** A silent member can neither execute a write nor refuse it, whatever the write's options are. */
export const holdWhileSilent: Row<WaitingCall> = (call, view) => {
  const { current, nowMs } = view, { sinceMs, wasQuiet } = current.suspicion!;
  const isSilent = !stateOf(current, sinceMs) && ((wasQuiet && !current.isTrusted) || isLate(current, nowMs));
  return isSilent ? probeNextEndpoint(call, view) ?? "wait" : undefined;
};

/** The member may be cut off, and a load balancer may then pass a new connection to one that serves. */
export const holdWithoutLeader: Row<WaitingCall> = (call, view) => {
  const { current } = view;
  const isLeaderless = stateOf(current, current.suspicion!.sinceMs) && current.lastProbe.error?.reason === "NO_LEADER";
  return isLeaderless && call.need === "quorum" ? probeNextEndpoint(call, view) ?? "wait" : undefined;
};

export const sendToTrusted: Row<WaitingCall> = (_, { current }) =>
  act("send", current.isTrusted && current.transport.isConnected !== false && current);

export const sendToServing: Row<WaitingCall> = ({ sinceMs }, { endpoints }) =>
  act("send", endpoints.find((link) => stateOf(link, sinceMs) === "serving"));

/**
 * No probe is worth waiting for. A write cannot move later, so it prefers a distant member that serves to a near one that
 * would let it time out.
 */
export const sendToResponding: Row<WaitingCall> = ({ need, sinceMs }, { endpoints, nowMs }) => {
  const isSettled = endpoints.every((link) => stateOf(link, sinceMs) || (need !== "quorum" && isLate(link, nowMs)));
  const responding = endpoints.find((link) => stateOf(link, sinceMs) === "refusing") ??
    endpoints.find((link) => need === "connection" && link.transport.isConnected);
  return act("send", isSettled && responding);
};

export const suspectLateCurrent: Row<WaitingCall> = (_, { current, nowMs }) =>
  act("suspect", !current.suspicion && isLate(current, nowMs) && current);

export const probeNextEndpoint: Row<WaitingCall> = ({ sinceMs }, { endpoints, nowMs }) =>
  act("probe", nextToProbe(endpoints, sinceMs, nowMs, STEP_MS, STEP_MS));

/** The call fails only once its time is over. */
export const giveUpIfAllUnreachable: Row<WaitingCall> = ({ sinceMs }, { current, endpoints }) =>
  act("give_up", endpoints.every((link) => stateOf(link, sinceMs) === "unreachable") && current);
