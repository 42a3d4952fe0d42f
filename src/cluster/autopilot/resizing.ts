/**
 * The leader's steps towards the configured number of voters. Each returns nothing if it has nothing to do or say.
 */

import type { Facts } from "../../base/conditions/condition.ts";
import { type Decision, sizeDisagreement, wait } from "./decision.ts";
import { isDeparting, isWanted, listingDoubt } from "./listings.ts";
import type { Report } from "./report.ts";
import { canSpare, hasQuorum, labelsOf, parkedUrl, type Roster, type Seat } from "./roster.ts";

/** When the configured size shrinks, an away or stalled member counts as gone after this long. A restart takes less. */
export const AWAY_REMOVAL_MS = 5000;
/** Once a member has been away or stalled for this long, a spare member with another name may join to replace it. */
export const AWAY_REPLACEMENT_MS = 15_000;
/** A learner that never started is removed after this long. A person who added it has that much time to start it. */
export const UNSTARTED_REMOVAL_MS = 300_000;

/**
 * Removes the old identity of each member that has returned with an empty disk. This comes before it is added again,
 * because its votes and acknowledgements are lost. If it would not be added, the old identity stays: the disk may only
 * have failed to mount, and the cluster must not look complete without it.
 */
export function replaceWiped(roster: Roster): Decision[] {
  return roster.applicants.flatMap((applicant) => {
    const { name, peerUrl } = applicant;
    const old = roster.seats.find((seat) => seat.name === "" ? seat.peerUrls.includes(peerUrl) : seat.name === name);
    if (!old?.isAway) return [];
    // A learner that is away is removed in time, so it is no obstacle.
    const voters = roster.voters.filter((seat) => seat !== old);
    const learners = roster.learners.filter((one) => !one.isAway);
    const doubt = voters.length >= roster.view.own.size ? sizeDoubt(roster, { applicant: name }) : undefined;
    const why = `${name} has come back with an empty disk`;
    return doubt ?? obstacleTo({ ...roster, voters, learners }, applicant) ?? removal(roster, old, why);
  });
}

export function shrink(roster: Roster): Decision | undefined {
  const { voters, view: { own } } = roster;
  const { size } = own;
  if (voters.length <= size) return undefined;
  const doubt = sizeDoubt(roster, { size }) ?? listingDoubt(roster);
  if (doubt !== undefined) return doubt;
  const voterCount = voters.length;
  const last = voters.toReversed();
  const departing = last.filter((seat) => isDeparting(roster, seat));
  // This member is meant to leave, and leads only because the members that should stay are down.
  if (departing.length === 0 && isToLeave(own) && voters.some(({ isUp }) => !isUp)) {
    return wait("SHRINK_BY_LEAVER", { voterCount, size, name: own.name });
  }
  // Departing members are removed first. Removing any other member before them would leave the data on machines that
  // the operator is about to delete.
  const candidates = departing.length > 0 ? [...departing.filter(({ isAway }) => isAway), ...departing] : [
    ...last.filter(({ absentMs }) => absentMs >= AWAY_REMOVAL_MS),
    // Remove a running voter only if all are up. One that is down may be the one that the operator has retired.
    ...(voters.every(({ isUp }) => isUp) ? [...last.filter(({ report }) => isToLeave(report!)), ...last] : []),
  ];
  // The choice ignores broken connections between voters. They may postpone the removal, but must not cause the removal
  // of a member that the operator wants to keep.
  const chosen = candidates.find((seat) => hasQuorum(voters.filter((other) => other !== seat)));
  if (chosen !== undefined) {
    return removal(roster, chosen, `the cluster has ${voterCount} voters, and its size is ${size}`);
  }
  return wait("SHRINK_POSTPONED", { voterCount, size, members: labelsOf(voters.filter(({ isUp }) => !isUp)) });
}

/** Whether the operator has marked this member to leave, by `--leader-priority 0` as the manual advises. */
function isToLeave({ priority, hasStalled }: Report): boolean {
  return priority === 0 && !hasStalled;
}

/**
 * Decides whether to promote a learner, remove one, or wait for learners to catch up. Learners that run without
 * `--cluster-peers` are managed by the operator, and are left alone while they are connected.
 */
export function settleLearners(roster: Roster): Decision[] {
  return roster.learners.flatMap((learner) => settleLearner(roster, learner) ?? []);
}

function settleLearner(roster: Roster, learner: Seat): Decision | undefined {
  const { id, label, report, isUp, absentMs } = learner;
  const isAbsent = absentMs >= AWAY_REPLACEMENT_MS;
  if (isAbsent && hasVacancy(roster) && nextApplicant(roster) !== undefined) {
    return removal(roster, learner, "it is away or stalled, and another waits");
  }
  if (report === undefined) {
    const hasStarted = learner.name !== "";
    if (!(hasStarted ? isAbsent && isDeparting(roster, learner) : absentMs >= UNSTARTED_REMOVAL_MS)) return undefined;
    return removal(roster, learner, hasStarted ? "it is away, and beyond the cluster size" : "it has never started");
  }
  if (!hasVacancy(roster)) return sizeDoubt(roster) ?? removal(roster, learner, "the cluster needs no more voters");
  if (isUp && learner.name !== "") return { kind: "promote", id, reason: `promoting ${label}: it has caught up` };
  return wait(isAbsent ? "LEARNER_STALLED" : "LEARNERS_BEHIND", { members: [label] });
}

export function grow(roster: Roster): Decision | undefined {
  const { seats, voters, learners, view: { own: { size } } } = roster;
  if (!hasVacancy(roster) || learners.some(({ report }) => report !== undefined)) return undefined;
  const applicant = nextApplicant(roster);
  const voterCount = voters.length;
  if (applicant === undefined) return voterCount < size ? wait("VOTERS_TOO_FEW", { voterCount, size }) : undefined;
  const obstacle = obstacleTo(roster, applicant);
  if (obstacle !== undefined) return obstacle;
  const { disk: id, name, peerUrl } = applicant;
  const occupant = seats.find(({ peerUrls }) => peerUrls.includes(peerUrl));
  if (occupant !== undefined) return park(occupant, name);
  const why = voterCount < size
    ? `the cluster has ${voterCount} of ${size} voters`
    : hasSuccessor(roster)
    ? `${labelsOf(voters.filter((seat) => isDeparting(roster, seat))).join(", ")} is to go`
    : `${labelsOf(voters.filter(({ absentMs }) => absentMs >= AWAY_REPLACEMENT_MS)).join(", ")} is away or stalled`;
  return { kind: "add_learner", id, peerUrl, reason: `adding ${name} as a learner: ${why}` };
}

function nextApplicant(roster: Roster): Report | undefined {
  const { applicants, seats } = roster;
  return applicants.find((report) => !seats.some(({ name }) => name === report.name) && isWanted(roster, report));
}

/** Returns a wait if the applicant cannot be added until the operator changes something. */
function obstacleTo(roster: Roster, report: Report): Decision | undefined {
  const { voters, learners, view: { own: { size }, learnersMax } } = roster;
  const applicant = report.name;
  if (!isWanted(roster, report)) return wait("APPLICANT_UNLISTED", { applicant, peerUrl: report.peerUrl });
  // Only the cluster sizes that the voters are configured for count, not the applicant's. If the voters disagree, the
  // cluster still grows to the smallest of their sizes, and waits there.
  const sizes = reportsOf(voters).map((report) => report.size);
  const count = voters.length;
  if (count >= Math.min(...sizes) && count < size) return sizeDoubt(roster, { applicant });
  // The autopilot promotes or removes the learners that report to it.
  const unmanaged = learners.filter(({ report }) => report === undefined);
  if (unmanaged.length < learnersMax) return undefined;
  return wait("LEARNERS_AT_LIMIT", { applicant, members: labelsOf(unmanaged) });
}

export function park(occupant: Seat, successor: string): Decision {
  const reason = `clearing the peer URL of ${occupant.label}: ${successor} has that address now`;
  return { kind: "update", id: occupant.id, peerUrl: parkedUrl(occupant), reason };
}

/**
 * Whether the cluster needs another voter. A replacement is promoted before the absent member is removed, so there is
 * at most one voter too many.
 */
function hasVacancy(roster: Roster): boolean {
  const { voters, view: { own: { size } } } = roster;
  if (voters.length !== size) return voters.length < size;
  return voters.some(({ absentMs }) => absentMs >= AWAY_REPLACEMENT_MS) || hasSuccessor(roster);
}

/**
 * Whether a voter is meant to leave while a member that should stay has no vote. This happens if the staying member's
 * disk was wiped while the cluster shrank.
 */
function hasSuccessor(roster: Roster): boolean {
  const { voters, learners, applicants } = roster;
  return voters.some((seat) => isDeparting(roster, seat)) &&
    [...applicants, ...reportsOf(learners)].some((report) => isWanted(roster, report));
}

function removal({ voters }: Roster, seat: Seat, why: string): Decision {
  if (!canSpare(voters, seat)) return wait("REMOVAL_UNSAFE", { member: seat.label, cause: why });
  if (!seat.isOwn) return { kind: "remove", id: seat.id, reason: `removing ${seat.label}: ${why}` };
  const others = voters.filter(({ isUp, isOwn }) => isUp && !isOwn);
  // A member with a list that is marked to leave would hand the leadership back, unless this member is marked too.
  const successor = others.find(({ report }) => !(report!.listed && isToLeave(report!))) ??
    (isToLeave(seat.report!) ? others[0] : undefined);
  if (successor === undefined) return wait("SHRINK_DISPUTED", { name: seat.label, members: labelsOf(others) });
  const reason = `transferring leadership to ${successor.label}: ${seat.label} is to be removed, since ${why}`;
  return { kind: "transfer", id: successor.id, reason };
}

/** Returns a wait unless every running voter reports the same configured cluster size. */
function sizeDoubt({ voters }: Roster, change?: Facts): Decision | undefined {
  const mute = voters.filter(({ report, isAway }) => report === undefined && !isAway);
  if (mute.length > 0) return wait("SIZE_UNREPORTED", { ...change, members: labelsOf(mute) });
  return sizeDisagreement(reportsOf(voters), change);
}

function reportsOf(seats: readonly Seat[]): Report[] {
  return seats.flatMap(({ report }) => report ?? []);
}
