/**
 * Members with empty disks that see no cluster found one by a two-phase commit. They agree on a plan, which lists the
 * founders. To promise a plan is to vote for it durably.
 *
 * 1. The coordinator sees that all disks are empty, and promises a plan.
 * 2. Each other founder sees the same, and promises that plan. It promises one plan at a time.
 * 3. The coordinator sees every promise, and starts. The others start when they see that a founder has.
 *
 * Without the promises, two coordinators with different DNS responses could each win a quorum for a plan of their own.
 */

import { timelineToRestore } from "./archived.ts";
import { byName, combine, type Decision, namesOf, sizeDisagreement, type View, wait } from "./decision.ts";
import { isBeyondOrdinals, ordinalOf } from "./ordinals.ts";
import type { Founder, Plan, Report } from "./report.ts";

type Draft = Omit<Plan, "token">;

export function decideFounding(view: View): Decision {
  const { own, peers } = view;
  const { plan } = own;
  if (plan !== undefined && plan.founders[0].disk !== own.disk) return keepPromise(view, plan);
  const draft = draftOf(view);
  if ("kind" in draft) return draft;
  if (plan !== undefined) {
    if (!isSame(plan, draft)) return { kind: "withdraw", reason: "the founders have changed" };
    const missing = plan.founders.slice(1).filter(({ disk }) =>
      peers.find((peer) => peer.disk === disk)?.plan?.token !== plan.token
    );
    if (missing.length > 0) return wait("PROMISES_AWAITED", { members: namesOf(missing) });
    const what = plan.restores ? `restoring the cluster from ${view.backupUrl}` : "founding the cluster";
    return { kind: "found", plan, reason: `${what}: ${namesOf(plan.founders).join(", ")} are empty and have agreed` };
  }
  const [coordinator] = draft.founders;
  const reason = `${namesOf(draft.founders).join(", ")} are empty`;
  if (coordinator.disk === own.disk) return { kind: "propose", ...draft, reason };
  const proposed = peers.find(({ disk }) => disk === coordinator.disk)?.plan;
  const isFounder = draft.founders.some(({ disk }) => disk === own.disk);
  if (isFounder && proposed !== undefined && isSame(proposed, draft)) {
    return { kind: "promise", plan: proposed, reason };
  }
  return wait("FOUNDER_AWAITED", { member: coordinator.name });
}

/** Decides whether to withdraw this member's promise, which binds it until the coordinator can no longer act on it. */
function keepPromise({ peers, own }: View, plan: Plan): Decision {
  const [coordinator] = plan.founders;
  const seen = peers.find(({ disk }) => disk === coordinator.disk);
  if (seen !== undefined && seen.plan?.token !== plan.token) {
    return { kind: "withdraw", reason: `${coordinator.name} has given up its plan` };
  }
  // A coordinator may have started the cluster before it lost its disk, and another founder may have followed it. So
  // the promise is withdrawn only if every founder responds.
  const isAccountedFor = (founder: Founder) =>
    [own, ...peers].some(({ name, peerUrl }) => name === founder.name || peerUrl === founder.peerUrl);
  if (seen === undefined && plan.founders.every(isAccountedFor)) {
    return { kind: "withdraw", reason: `${coordinator.name} has lost its disk` };
  }
  return wait("FOUNDER_AWAITED", { member: coordinator.name });
}

/** Returns the founding plan that the view allows, or a wait that says why it allows none. */
function draftOf(view: View): Draft | Decision {
  const { own, peers, silent, listed } = view;
  const { size } = own;
  const all = [own, ...peers].sort(byName);
  const missing = silent.map(({ address, reason }) => `${address} (${reason})`).sort();
  const started = all.filter(({ stage }) => stage !== "empty");
  const problems = [
    silent.length > 0 && wait("PEERS_SILENT", { peers: missing }),
    started.length > 0 && wait("PEERS_STARTING", { members: namesOf(started) }),
    sizeDisagreement(all),
    duplicateProblem(all),
    strangerProblem(view),
  ].flatMap((problem) => problem || []);
  if (problems.length > 0) return combine(problems);
  const found = { size, members: namesOf(all), peerCount: all.length };
  if (all.length < own.size) return wait("PEERS_TOO_FEW", found);
  if (all.length > own.size && listed === undefined) return wait("PEERS_TOO_MANY", found);
  return (listed === undefined ? ordinalProblem(all, size) : undefined) ?? draftFor(view, all);
}

/**
 * A member of size 1 lists no peer that could tell it of a cluster. But if it is the last member of an unfinished shrink,
 * the others still ask it for its report, and they hold the data.
 */
function strangerProblem({ own, peers, askerIds = [] }: View): Decision | undefined {
  const knownIds = [own, ...peers].map(({ disk }) => disk);
  const memberIds = askerIds.filter((id) => !knownIds.includes(id)).sort();
  return own.size === 1 && memberIds.length > 0 ? wait("PEERS_UNLISTED", { memberIds }) : undefined;
}

/**
 * Pods whose ordinal is beyond the StatefulSet's size must not count as founders, because DNS may be omitting the pods
 * that hold the data.
 */
function ordinalProblem(all: readonly Report[], size: number): Decision | undefined {
  const names = all.map(({ name }) => name);
  const beyond = all.find(({ name, peerUrl }) =>
    size === 1
      // A host that --cluster-peers lists by its bare name is not a pod.
      ? (ordinalOf(name)?.ordinal ?? 0) > 0 && !peerUrl.includes(`//${name}:`)
      : isBeyondOrdinals(name, size, names)
  );
  return beyond && wait("NAME_BEYOND_SIZE", { member: beyond.name, size });
}

function draftFor({ own, commands, archived }: View, all: readonly Report[]): Draft | Decision {
  const unknown = all.filter(({ backup }) => backup === "unknown");
  if (unknown.length > 0) return wait("BACKUP_AWAITED", { members: namesOf(unknown) });
  const restorer = all.find(({ backup }) => backup === "present");
  if (restorer !== undefined) {
    const founders = foundersOf([restorer, ...all.filter((other) => other !== restorer)], own.size);
    const restore = { restorer: restorer.name, peerUrl: restorer.peerUrl, restoreCommand: commands.restore };
    if (archived.length > 0 && timelineToRestore(archived) === undefined) {
      const clusterIds = [...new Set(archived.map(({ history }) => history.clusterId))];
      return wait("BACKUP_AMBIGUOUS", { ...restore, clusterIds });
    }
    if (all.every(({ restoresIfEmpty }) => restoresIfEmpty)) return { founders, restores: true };
    return wait("BACKUP_FOUND", restore);
  }
  const former = all.filter(({ wasMember }) => wasMember);
  if (former.length > 0) return wait("DATA_SET_ASIDE", { members: namesOf(former) });
  return { founders: foundersOf(all, own.size), restores: false };
}

function foundersOf(reports: readonly Report[], size: number): Founder[] {
  return reports.slice(0, size).map(({ disk, name, peerUrl }) => ({ disk, name, peerUrl }));
}

function duplicateProblem(all: readonly Report[]): Decision | undefined {
  const copy = all.find((report, i) => all.findIndex(({ disk }) => disk === report.disk) !== i);
  if (copy !== undefined) return wait("EMPTY_DISK_COPIED", { member: copy.name });
  const duplicate = all.find((report, i) => all.findIndex(({ name }) => name === report.name) !== i);
  return duplicate && wait("NAME_DUPLICATED", { member: duplicate.name });
}

function isSame(a: Draft, b: Draft): boolean {
  const textOf = ({ founders, restores }: Draft) =>
    JSON.stringify([restores, founders.map(({ disk, name, peerUrl }) => [disk, name, peerUrl])]);
  return textOf(a) === textOf(b);
}
