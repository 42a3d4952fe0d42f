/** The members that hold data, by their relation to this one. */

import { type HistoryRecord, isSameHistory, type Standing, successorOf } from "../membership/mod.ts";
import { type Decision, hold, type View } from "./decision.ts";
import type { DataReport, Report } from "./report.ts";

/** Starts of an only voter that are remembered. */
const STARTS_MAX = 32;

export const GONE_ADVICE = "If that data is lost, stop all members and run keelson recover on this one";

export interface Holder extends DataReport, Pick<Report, "name" | "peerUrl" | "cluster"> {}

export interface Holders {
  readonly view: View;
  readonly own: Holder;
  /** Of the same history, with another member ID, and with the same. */
  readonly fellows: readonly Holder[];
  readonly twins: readonly Holder[];
  /** Of another history of this cluster. */
  readonly rivals: readonly Holder[];
  /** This member or a fellow serves. */
  readonly isServed: boolean;
}

export function holdersOf(view: View): Holders {
  const own = holderOf(view.own)!;
  const others = view.peers.flatMap((report) => holderOf(report) ?? []);
  const same = others.filter(({ history }) => isSameHistory(history, own.history));
  const fellows = same.filter(({ memberId }) => memberId !== own.memberId);
  // A founding and etcdutl record no ancestor. Such a history shows itself by the names that it shares with this one.
  const isNamesake = ({ name, peerUrl, members }: Holder) =>
    view.discovered.has(peerUrl) &&
    (own.members.some((member) => member.name === name) || members.some((member) => member.name === own.name));
  return {
    view,
    own,
    fellows,
    twins: same.filter(({ memberId }) => memberId === own.memberId),
    rivals: others.filter((other) =>
      !same.includes(other) &&
      (other.history.clusterId === own.history.clusterId || isNamesake(other) ||
        (view.discovered.has(other.peerUrl) && successorOf(own, other) !== undefined))
    ),
    isServed: [own, ...fellows].some(({ state }) => state === "serving"),
  };
}

/** Undefined for an empty disk, and for a member that is still opening its data. */
export function holderOf({ name, peerUrl, cluster, data }: Report): Holder | undefined {
  if (data !== undefined) return { ...data, name, peerUrl, cluster };
  if (cluster === undefined) return undefined;
  // An earlier release. It reports no terms, and its log is at least as long as what it has applied.
  const { clusterId, memberId, hasLeader, appliedIndex, members } = cluster;
  const last = { term: 0, index: Infinity };
  return {
    ...{ name, peerUrl, cluster, memberId, members, appliedIndex, last, lastWrite: last, term: 0, revision: Infinity },
    history: { clusterId, marks: {}, ancestors: [] },
    starts: [],
    isChanging: false,
    state: hasLeader ? "serving" : "running",
  };
}

/** What this member learns of its history from those that it replicates with. */
export function learnHistory(view: View): Pick<HistoryRecord, "history" | "starts"> {
  const { own, fellows } = holdersOf(view);
  let { history, starts } = own;
  for (const fellow of own.cluster?.hasLeader ? fellows : []) {
    const isListed = own.members.some(({ id }) => id === fellow.memberId);
    if (!isListed || !fellow.cluster?.hasLeader || fellow.term !== own.term) continue;
    const ancestors = history.ancestors.length > 0 ? history.ancestors : fellow.history.ancestors;
    history = { ...history, marks: { ...history.marks, ...fellow.history.marks }, ancestors };
    if (knowsStarts(fellow, starts)) starts = fellow.starts;
  }
  return { history, starts };
}

/** The starts to record before a member serves, and when it is stopped while it serves. `token` is random. */
export function startsAfter(standing: Standing, token: string): readonly string[] {
  return isOnlyVoter(standing) ? [...standing.starts, token].slice(-STARTS_MAX) : standing.starts;
}

/** Whether `other` descends from the last start of an only voter that `starts` records. */
export function knowsStarts(other: Holder, starts: readonly string[]): boolean {
  return starts.length === 0 || other.starts.includes(starts.at(-1)!);
}

export function votersOf({ members }: Standing): string[] {
  return members.filter(({ isLearner }) => !isLearner).map(({ id }) => id);
}

/** It could elect itself. */
export function isOnlyVoter(standing: Standing): boolean {
  return votersOf(standing).join() === standing.memberId;
}

/** An operator has put this data here, and no leader has been elected on it. */
export function isFreshRestore({ last, revision, history }: Standing): boolean {
  return last.term === 1 && (revision > 1 || history.ancestors.length > 0);
}

/** What an operator has restored is moved only by an operator. */
export function setAside(own: Holder, reason: string): Decision {
  if (!isFreshRestore(own)) return { kind: "set_aside", reason };
  return hold(
    `${reason}, but its data was restored and has never been served. To serve it, stop the other members and move ` +
      "their data directories away; to join them, move this one away",
    "round",
  );
}

export function keepAdvice({ name }: Holder): string {
  return `To give up the data of ${name}, move its data directory away. To keep it and give up the other, stop all ` +
    `members, run keelson recover on ${name}, and move the other data directories away`;
}
