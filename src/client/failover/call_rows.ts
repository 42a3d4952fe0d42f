/** The rows of the decision tables (decide.ts) for a call that waits to be sent. */

import { ELECTION_MS, STEP_MS, type WaitingCall } from "./facts.ts";
import { act, isLate, nextToProbe, type Row, stateOf } from "./row.ts";

/**
 * Delays a read while an earlier write waits for a health probe. If the read overtook that write, a program that starts
 * a write, awaits a read and starts another write would have both writes in flight together.
 */
export const waitBehindProbe: Row<WaitingCall> = (_, { current, nowMs }) => {
  const isProbing = current.askedMs < Infinity && current.lastProbe.outcome === "serving" && !isLate(current, nowMs);
  return isProbing ? "wait" : undefined;
};

export const sendToCurrent: Row<WaitingCall> = (_, { current }) => act("send", current);

/**
 * Sends at once where waiting for a healthy member does not help: a repeatable call can fail over later, and a browser
 * cannot pick a connection.
 */
export const sendIfWaitingIsUseless: Row<WaitingCall> = ({ need }, { current }) =>
  act("send", (need === "connection" || current.transport.isInPage) && current);

/** Marks a gRPC connection as possibly failed ("suspected") if it has had no recent response or heartbeat. */
export const suspectQuietConnection: Row<WaitingCall> = (_, { current }) =>
  act("suspect", !current.suspicion && current.transport.isConnected && !current.isTrusted && current);

export const sendToUnsuspected: Row<WaitingCall> = (_, { current }) => act("send", !current.suspicion && current);

/** Sends to the suspected member anyway if no other has been found behind the URL in the time of two elections. */
export const sendAfterTwoElections: Row<WaitingCall> = ({ sinceMs }, { current, nowMs }) =>
  act("send", nowMs >= Math.min(sinceMs, current.suspicion!.sinceMs) + 2 * ELECTION_MS && current);

/** Holds a write back from a silent member, which could neither execute nor refuse it, whatever its options are. */
export const holdWhileSilent: Row<WaitingCall> = (call, view) => {
  const { current, nowMs } = view;
  const { sinceMs, wasQuiet } = current.suspicion!;
  const isSilent = !stateOf(current, sinceMs) && ((wasQuiet && !current.isTrusted) || isLate(current, nowMs));
  return isSilent ? probeNextEndpoint(call, view) ?? "wait" : undefined;
};

/**
 * Holds a write back from a member without a leader. That member may be partitioned, and a load balancer may route a
 * new connection to a healthy one.
 */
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
 * Sends to a member that at least responds, once no pending probe is worth waiting for. A write cannot fail over later,
 * so it waits even for late probes: a distant member that serves is better than a near one that lets it time out.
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

/** Gives up if no endpoint is reachable. `Endpoints` still lets the call wait until its connect timeout expires. */
export const giveUpIfAllUnreachable: Row<WaitingCall> = ({ sinceMs }, { current, endpoints }) =>
  act("give_up", endpoints.every((link) => stateOf(link, sinceMs) === "unreachable") && current);
