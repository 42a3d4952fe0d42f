/**
 * What failover does next for a waiting call or a connection: a pure function of the facts and the time. `tableOf` chooses a
 * table, and the first of its rows that applies counts. Without one, nothing happens.
 *
 * A timeout alone cannot tell a failed member from a slow request, a slow link or an election, so only a rival makes calls
 * move. A new connection to the same URL is one too, since a load balancer may pass it to another member.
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
    // The table is the one for this kind of subject, and its rows name only links of the view.
    const verdict = row(subject as never, view) as Action<Own> | "wait" | undefined;
    if (verdict) return verdict === "wait" ? undefined : verdict;
  }
  return undefined;
}

export function tableOf(subject: WaitingCall | Link, view: View): Table<never> {
  if ("need" in subject) {
    if (subject.isFollowing) return FOLLOWING_READ;
    // Where `fetch` may resend, a write needs a member that has just served, even if there is only one URL.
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
