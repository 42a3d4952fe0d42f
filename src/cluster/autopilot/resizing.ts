/**
 * The leader's steps towards the configured number of voters. Each returns undefined if it has nothing to do or say.
 */

import type { Facts } from "../../base/conditions/condition.ts";
import { type Decision, type Listing, sizeDisagreement, wait } from "./decision.ts";
import { isBeyondOrdinals } from "./ordinals.ts";
import type { Report } from "./report.ts";
import { canSpare, hasQuorum, labelsOf, parkedUrl, type Roster, type Seat } from "./roster.ts";

/** When the configured size shrinks, an unreachable member counts as gone after this long. A restart takes less. */
export const AWAY_REMOVAL_MS = 5000;
/** Once a member has been unreachable for this long, a spare member with another name may join to replace it. */
export const AWAY_REPLACEMENT_MS = 15_000;
/** A learner that never started is removed after this long. A person who added it has that much time to start it. */
export const UNSTARTED_REMOVAL_MS = 300_000;

/**
 * Removes the old identity of a member that has returned with an empty disk. This comes before it is added again,
 * because its votes and acknowledgements are lost.
 */
export function replaceWiped(roster: Roster): Decision | undefined {
  for (const { name, peerUrl } of roster.applicants) {
    const old = roster.seats.find((seat) => seat.name === "" ? seat.peerUrls.includes(peerUrl) : seat.name === name);
    if (old?.isAway) return removal(roster, old, `${name} has come back with an empty disk`);
  }
  return undefined;
}

export function shrink(roster: Roster): Decision | undefined {
  const { voters, view: { own } } = roster, { size } = own;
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
    ...last.filter(({ awayMs }) => awayMs >= AWAY_REMOVAL_MS),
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
export function settleLearners(roster: Roster): Decision | undefined {
  const { learners, applicants } = roster;
  for (const learner of learners) {
    const { id, label, report, isUp, awayMs } = learner;
    if (report === undefined) {
      if (awayMs < AWAY_REPLACEMENT_MS) continue;
      if (applicants.length > 0 && hasVacancy(roster)) return removal(roster, learner, "it is away, and another waits");
      if (isDeparting(roster, learner)) return removal(roster, learner, "it is away, and beyond the cluster size");
      if (learner.name === "" && awayMs >= UNSTARTED_REMOVAL_MS) {
        return removal(roster, learner, "it has never started");
      }
    } else if (!hasVacancy(roster)) {
      if (sizeDoubt(roster) === undefined) return removal(roster, learner, "the cluster needs no more voters");
    } else if (isUp && learner.name !== "") {
      return { kind: "promote", id, reason: `promoting ${label}: it has caught up` };
    }
  }
  const behind = learners.filter(({ report, isUp }) => report !== undefined && !isUp);
  return behind.length > 0 ? wait("LEARNERS_BEHIND", { members: labelsOf(behind) }) : undefined;
}

export function grow(roster: Roster): Decision | undefined {
  const { seats, voters, learners, applicants, view: { own: { size }, learnersMax } } = roster;
  if (!hasVacancy(roster)) return undefined;
  const strangers = applicants.filter((report) => !seats.some(({ name }) => name === report.name));
  const applicant = strangers.find((report) => isWanted(roster, report));
  if (applicant === undefined) {
    if (voters.length >= size || learners.some(({ report }) => report !== undefined)) return undefined;
    return wait("VOTERS_TOO_FEW", { voterCount: voters.length, size });
  }
  const { disk: id, name, peerUrl } = applicant;
  // Only the cluster sizes that the voters are configured for count, not the applicant's. If the voters disagree, the
  // cluster still grows to the smallest of their sizes, and waits there.
  const smallest = Math.min(...reportsOf(voters).map((report) => report.size));
  if (voters.length >= smallest && voters.length < size) return sizeDoubt(roster, { applicant: name });
  if (learners.some(({ report }) => report !== undefined)) return undefined;
  if (learners.length >= learnersMax) {
    return wait("LEARNERS_AT_LIMIT", { applicant: name, members: labelsOf(learners) });
  }
  const occupant = seats.find(({ peerUrls }) => peerUrls.includes(peerUrl));
  if (occupant !== undefined) return park(occupant, name);
  const why = voters.length < size
    ? `the cluster has ${voters.length} of ${size} voters`
    : hasSuccessor(roster)
    ? `${labelsOf(voters.filter((seat) => isDeparting(roster, seat))).join(", ")} is to go`
    : `${labelsOf(voters.filter(({ isAway }) => isAway)).join(", ")} is away`;
  return { kind: "add_learner", id, peerUrl, reason: `adding ${name} as a learner: ${why}` };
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
  return voters.some(({ awayMs }) => awayMs >= AWAY_REPLACEMENT_MS) || hasSuccessor(roster);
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
  const successor = voters.find(({ isUp, isOwn }) => isUp && !isOwn)!;
  const reason = `transferring leadership to ${successor.label}: ${seat.label} is to be removed, since ${why}`;
  return { kind: "transfer", id: successor.id, reason };
}

/** Returns a wait unless every running voter reports the same configured cluster size. */
function sizeDoubt({ voters }: Roster, change?: Facts): Decision | undefined {
  const mute = voters.filter(({ report, isAway }) => report === undefined && !isAway);
  if (mute.length > 0) return wait("SIZE_UNREPORTED", { ...change, members: labelsOf(mute) });
  return sizeDisagreement(reportsOf(voters), change);
}

/** Returns a wait if `--cluster-peers` omits some member, but it is not known which one. */
function listingDoubt(roster: Roster): Decision | undefined {
  const { unlisted, unknown } = matchListings(roster);
  if (unknown.length === 0 || unlisted.length <= unknown.length) return undefined;
  return wait("SHRINK_AMBIGUOUS", { size: roster.view.own.size, peers: unknown, members: labelsOf(unlisted) });
}

function reportsOf(seats: readonly Seat[]): Report[] {
  return seats.flatMap(({ report }) => report ?? []);
}

/** Whether the member is meant to leave: `--cluster-peers` omits it, or its ordinal is beyond the cluster size. */
export function isDeparting(roster: Roster, seat: Seat): boolean {
  if (roster.view.listed === undefined) return isBeyondSize(roster, seat.name);
  const { unlisted, unknown } = matchListings(roster);
  return unknown.length === 0 && unlisted.includes(seat);
}

function isWanted(roster: Roster, { name, peerUrl }: Report): boolean {
  const { listed, discovered } = roster.view;
  return listed === undefined ? !isBeyondSize(roster, name) : discovered.has(peerUrl);
}

function isBeyondSize({ seats, view: { own, peers } }: Roster, name: string): boolean {
  return isBeyondOrdinals(name, own.size, [...seats, ...peers].map(({ name }) => name));
}

/**
 * Matches the hosts of `--cluster-peers` to members. A host matches the member that responds there, whatever URL the
 * member advertises. Only a host that has never responded is matched by its URL. `unknown` lists the unmatched hosts,
 * each of which may be any of the `unlisted` members.
 */
function matchListings({ seats, view: { listed = [] } }: Roster): { unlisted: Seat[]; unknown: string[] } {
  const isAt = ({ name, address }: Listing, seat: Seat) =>
    name === undefined ? seat.peerUrls.includes(address) : name === (seat.report?.name ?? seat.name);
  return {
    unlisted: seats.filter((seat) => !listed.some((listing) => isAt(listing, seat))),
    unknown: listed.filter((listing) => listing.name === undefined && !seats.some((seat) => isAt(listing, seat)))
      .map(({ address }) => address),
  };
}
