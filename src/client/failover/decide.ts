/**
 * Decides what failover does next for a waiting call or a connection, as a pure function of the recorded facts and the
 * time. `tableOf` selects a decision table, and the first row that applies wins. If none applies, nothing happens.
 *
 * A timeout alone cannot tell a failed member from a slow request, a slow link or an election. So calls leave a
 * suspected connection only for a rival: another connection that does serve a probe. A new connection to the same URL
 * can be a rival too, since a load balancer may route it to another member.
 */

import * as call from "./call_rows.ts";
import * as connection from "./connection_rows.ts";
import type { Link, Suspect, View, WaitingCall } from "./facts.ts";
import type { Action, Row } from "./row.ts";

type Table<Subject> = readonly Row<Subject>[];

const FOLLOWING_READ: Table<WaitingCall> = [call.waitBehindProbe, call.sendToCurrent];
const CALL_TO_ONE_URL: Table<WaitingCall> = [
  call.sendIfWaitingIsUseless,
  call.suspectQuietConnection,
  call.sendToUnsuspected,
  call.sendAfterTwoElections,
  call.holdWhileSilent,
  call.holdWithoutLeader,
  call.sendToCurrent,
];
const CALL_WITH_CHOICE: Table<WaitingCall> = [
  call.sendToTrusted,
  call.sendToServing,
  call.sendToResponding,
  call.suspectLateCurrent,
  call.probeNextEndpoint,
  call.giveUpIfAllUnreachable,
];

const ANY_CONNECTION: Table<Link> = [connection.closeUselessTrial, connection.closeDrained];
const UNSUSPECTED: Table<Link> = [...ANY_CONNECTION, connection.suspectOverdue, connection.askForHeartbeats];
const ANY_SUSPECT: Table<Suspect> = [...ANY_CONNECTION, connection.keepServing, connection.keepUnused];
const UNCHALLENGED: Table<Suspect> = [
  ...ANY_SUSPECT,
  connection.challengeByRival,
  connection.leaveForRefusing,
  connection.probeInTurn,
  connection.openTrial,
];
const CHALLENGED: Table<Suspect> = [
  ...ANY_SUSPECT,
  connection.awaitSecondProbe,
  connection.awaitMargin,
  connection.keepReading,
  connection.leaveForRival,
];

export function decide<Own extends Link>(subject: WaitingCall | Own, view: View<Own>): Action<Own> | undefined {
  for (const row of tableOf(subject, view)) {
    // The casts are safe: the table matches the kind of subject, and its rows return only links from `view`.
    const verdict = row(subject as never, view) as Action<Own> | "wait" | undefined;
    if (verdict) return verdict === "wait" ? undefined : verdict;
  }
  return undefined;
}

export function tableOf(subject: WaitingCall | Link, view: View): Table<never> {
  if ("need" in subject) {
    if (subject.isFollowing) return FOLLOWING_READ;
    // If `fetch` may resend by itself, a write goes only to a member that has just responded, even with one URL.
    const needsProof = subject.need !== "connection" && view.current.transport.trustMs !== undefined;
    return view.endpoints.length > 1 || needsProof ? CALL_WITH_CHOICE : CALL_TO_ONE_URL;
  }
  const { suspicion } = subject;
  if (!suspicion) return UNSUSPECTED;
  const { challenge } = suspicion;
  return challenge && connection.servingRivals(subject as Suspect, view).includes(challenge.rival)
    ? CHALLENGED
    : UNCHALLENGED;
}
