/**
 * Whether a member's data may take part in a cluster. It is decided before the member contacts a peer or a client, and again
 * in every round. Only evidence stops a member: a peer or a backup that is out of reach stops none.
 */

import { compareLogs, forkFrom, quorumOf, successorOf } from "../membership/mod.ts";
import { judgeBackup } from "./archived.ts";
import { byName, conflict, type Decision, hold, namesOf, type View } from "./decision.ts";
import {
  GONE_ADVICE,
  type Holder,
  type Holders,
  holdersOf,
  isFreshRestore,
  isOnlyVoter,
  keepAdvice,
  setAside,
} from "./holders.ts";
import { judgeLoss } from "./losses.ts";

/** "hold" or "set_aside"; undefined if nothing speaks against this data. */
export function judgeData(view: View): Decision | undefined {
  const holders = holdersOf(view);
  return judgeTwins(holders) ?? judgeLoss(holders) ?? judgeRivals(holders) ??
    judgeBackup(holders) ?? judgeRecord(holders);
}

/** What a member that continues has to say of the others. */
export function noteConflicts(view: View): Decision[] {
  const { own, twins, rivals, fellows } = holdersOf(view);
  const serving = rivals.filter(({ state }) => state === "serving");
  const others = rivals.filter(({ state }) => state !== "serving");
  const stopped = fellows.filter(({ supersededBy, state }) => supersededBy !== undefined && state === "held");
  return [
    ...twins.map(({ name, peerUrl }) => `${name} at ${peerUrl} has a copy of the data directory of ${own.name}`),
    ...serving.length > 0
      ? [
        `${namesOf(serving)} ${
          verbFor(serving, "serves", "serve")
        } another history of this cluster; stop one of the two`,
      ]
      : [],
    ...idleTexts(others, "another history of this cluster"),
    ...idleTexts(stopped, "data that has diverged"),
  ].map(conflict);
}

function idleTexts(idle: readonly { readonly name: string }[], data: string): string[] {
  if (idle.length === 0) return [];
  return [`${namesOf(idle)} ${verbFor(idle, "holds", "hold")} ${data}, and ${verbFor(idle, "does", "do")} not serve`];
}

function verbFor(subjects: readonly unknown[], singular: string, plural: string): string {
  return subjects.length === 1 ? singular : plural;
}

/** Two disks with one member ID could vote twice in a term, and each acknowledge what the other lacks. */
function judgeTwins({ own, twins }: Holders): Decision | undefined {
  const twin = twins.find((other) => other.state !== "stopped" && compareTwins(other, own) > 0);
  return twin && hold(
    `${twin.name} at ${twin.peerUrl} has this member's ID ${own.memberId}, so one data directory is a copy of the other. ` +
      "Stop the copy and empty its data directory; if this one is the original, then restart it",
    "process",
  );
}

/** Positive if `a` keeps the identity. Both twins come to the same result. */
function compareTwins(a: Holder, b: Holder): number {
  const rank = ({ state }: Holder) => ["held", "running", "serving"].indexOf(state);
  const isRecorded = ({ members, memberId, peerUrl }: Holder) =>
    Number(members.some(({ id, peerUrls }) => id === memberId && peerUrls.includes(peerUrl)));
  // The logs of running members change between two reports.
  const newer = a.state === "held" ? a.term - b.term || compareLogs(a.last, b.last) : 0;
  return rank(a) - rank(b) || newer || isRecorded(a) - isRecorded(b) ||
    byName({ name: b.peerUrl }, { name: a.peerUrl });
}

/** The history that is serving continues. If neither or both are, the successor does. */
function judgeRivals({ own, rivals, isServed }: Holders): Decision | undefined {
  const verdicts: Decision[] = rivals.flatMap((rival) => {
    const kin = rivals.filter(({ history }) => history.clusterId === rival.history.clusterId);
    const isServing = kin.some(({ state }) => state === "serving");
    const successor = successorOf(own, rival);
    if (successor === rival) return isServing || !isServed ? supersededBy(rival, own, kin) : [];
    if (isServed) return [];
    const them = `${namesOf(kin)} (cluster ${rival.history.clusterId})`;
    if (isServing) {
      const reason =
        `${them} ${verbFor(kin, "serves", "serve")} ${
          successor === own ? "the history that this data was made from" : "other data"
        }. ` +
        `To serve this data instead, stop ${namesOf(kin)} and move their data directories away; ` +
        "to join them, move this one away";
      // Otherwise data from the past would take over while the others restart.
      if (successor === own || isFreshRestore(own)) return hold(reason, "round");
      return hold(
        `${them} ${verbFor(kin, "has", "have")} served other data in place of this. ${keepAdvice(own)}`,
        "disk",
      );
    }
    if (successor === own || kin.length < quorumOf(rival.members.filter(({ isLearner }) => !isLearner).length)) {
      return [];
    }
    return hold(
      `${them} ${verbFor(kin, "holds", "hold")} other data, and neither is known to be newer. ` +
        "Move away the data directories of the one to give up",
      "round",
    );
  });
  return verdicts.find(({ kind }) => kind === "hold") ?? verdicts[0];
}

function supersededBy(rival: Holder, own: Holder, kin: readonly Holder[]): Decision {
  const text = `${
    namesOf(kin)
  } (cluster ${rival.history.clusterId}) has replaced this history by a restore or a recovery`;
  const fork = forkFrom(rival.history, own);
  // After two restores with one command line, the member IDs in a snapshot do not tell which history it was taken from.
  // An only voter may have been reverted, and have written other entries at the same positions.
  const isContained = fork !== undefined && !isOnlyVoter(own) && forkFrom(own.history, rival) === undefined &&
    compareLogs(own.lastWrite, fork) <= 0 && own.revision <= fork.revision;
  if (!isContained) return hold(`${text}, and may lack writes that this member holds. ${keepAdvice(own)}`, "disk");
  if (kin.some(({ state }) => state === "serving")) {
    return setAside(own, `${text}, and has all of this member's writes`);
  }
  return hold(`${text}; this member joins it once it serves. ${GONE_ADVICE}`, "disk");
}

function judgeRecord({ own, isServed }: Holders): Decision | undefined {
  return own.supersededBy === undefined || isServed ? undefined : hold(own.supersededBy, "disk");
}
