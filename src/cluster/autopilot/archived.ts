/** What the backup proves about a member's data. It is the only witness when every member has gone back in time. */

import { isSameHistory, successorOf } from "../membership/mod.ts";
import { type ArchivedHistory, type Decision, hold, namesOf, type View, wait } from "./decision.ts";
import { type Holder, type Holders, holdersOf, isOnlyVoter, keepAdvice, votersOf } from "./holders.ts";
import { quorumLacking } from "./losses.ts";

/** A timeline that was written this recently before the end of another may still be live. */
const LIVE_MS = 120_000;

export function judgeBackup(holders: Holders): Decision | undefined {
  const { own, fellows, view: { archived, backupUrl, runningMs } } = holders;
  if (own.state === "held" && holders.isServed) return undefined;
  const timeline = ownTimeline(own, archived);
  // A copy that was restored beside this cluster while it served has replaced nothing.
  const successor = successorsOf(own, archived).find(({ beganMs, ageMs }) =>
    beganMs > (timeline?.endMs ?? 0) && ageMs >= runningMs
  );
  if (successor !== undefined) {
    const text = `the backup at ${backupUrl} shows that cluster ${successor.history.clusterId} has replaced this ` +
      "history by a restore or a recovery";
    return hold(`${text}. ${keepAdvice(own)}`, "disk");
  }
  if (timeline === undefined || own.state !== "held" || own.isChanging) return undefined;
  if (fellows.some(({ last }) => last.index >= timeline.lastIndex)) return undefined;
  const lacking = quorumLacking(holders, votersOf(own), timeline.lastIndex);
  return lacking && hold(
    `the backup holds writes that the disks of ${namesOf(lacking)} have lost. Start a member that has them, or stop ` +
      `all members and run keelson recover --archive ${backupUrl} on one; without --archive it gives them up`,
    isOnlyVoter(own) ? "disk" : "round",
  );
}

export function noteBackup(view: View): Decision[] {
  const { own } = holdersOf(view);
  const endMs = ownTimeline(own, view.archived)?.endMs ?? 0;
  return successorsOf(own, view.archived).filter((other) => other.endMs > endMs - LIVE_MS).map(({ history }) =>
    wait(`cluster ${history.clusterId}, which was restored from this one, also writes to ${view.backupUrl}`)
  );
}

/** The newest one. A timeline without marks may be from before a restore under the same cluster ID. */
function ownTimeline({ history }: Holder, archived: readonly ArchivedHistory[]): ArchivedHistory | undefined {
  const ids = Object.keys(history.marks);
  return archived.findLast((timeline) =>
    isSameHistory(timeline.history, history) && (ids.length === 0 || ids.some((id) => id in timeline.history.marks))
  );
}

function successorsOf(own: Holder, archived: readonly ArchivedHistory[]): ArchivedHistory[] {
  return archived.filter(({ history }) => {
    const other = { history, members: Object.keys(history.marks).map((id) => ({ id })) };
    return !isSameHistory(history, own.history) && successorOf(other, own) === other;
  });
}
