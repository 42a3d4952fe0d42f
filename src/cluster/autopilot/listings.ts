/** Compares `--cluster-peers` with the members: which belong to the cluster, and which are meant to leave. */

import { type Decision, type Listing, wait } from "./decision.ts";
import { isBeyondOrdinals } from "./ordinals.ts";
import type { Report } from "./report.ts";
import { labelsOf, type Roster, type Seat } from "./roster.ts";

/** Whether the member is meant to leave: `--cluster-peers` omits it, or its ordinal is beyond the cluster size. */
export function isDeparting(roster: Roster, seat: Seat): boolean {
  if (roster.view.listed === undefined) return isBeyondSize(roster, seat.name);
  const { unlisted, unknown } = matchListings(roster);
  return unknown.length === 0 && unlisted.includes(seat);
}

/**
 * Whether a peer may become a voter. The leader's list decides, but it may have a mistake. So while voters are missing,
 * the list of any voter will do. In a complete cluster it must not, or the leader would remove the peer again.
 */
export function isWanted(roster: Roster, { name, peerUrl }: Report): boolean {
  const { voters, view: { listed, discovered, own } } = roster;
  if (listed === undefined) return !isBeyondSize(roster, name);
  return discovered.has(peerUrl) ||
    (voters.length < own.size && voters.some(({ report }) => report?.listed?.includes(peerUrl)));
}

/** Returns a wait if `--cluster-peers` omits some member, but it is not known which one. */
export function listingDoubt(roster: Roster): Decision | undefined {
  const { unlisted, unknown } = matchListings(roster);
  if (unknown.length === 0 || unlisted.length <= unknown.length) return undefined;
  return wait("SHRINK_AMBIGUOUS", { size: roster.view.own.size, peers: unknown, members: labelsOf(unlisted) });
}

/**
 * Reports entries of this member's list that lead to no member. Every member does so, since any may come to lead. While
 * an unmatched member responds nowhere, the entry may be that member under another address.
 */
export function noteUnmatched(roster: Roster): Decision[] {
  const { unlisted, unknown } = matchListings(roster);
  const isInDoubt = unlisted.some(({ isAway, name }) => isAway && !roster.view.peers.some((one) => one.name === name));
  return unknown.length === 0 || isInDoubt ? [] : [wait("PEERS_UNMATCHED", { peers: unknown })];
}

/** Lists agree if they have the same entries, or if their entries have led to the same members. */
export function noteDifferentLists({ seats }: Roster): Decision | undefined {
  const listing = seats.filter(({ report }) => report?.entries);
  const groups = Map.groupBy(listing, ({ report }) => report!.entries!.join(" "));
  if (groups.size <= 1 || new Set(listing.map(({ report }) => report!.listed?.join())).size === 1) return undefined;
  return wait("LISTS_DIFFER", {
    lists: [...groups].map(([urls, group]) => `${labelsOf(group).join(" and ")}: ${urls}`),
  });
}

/**
 * Priority 0 on a peer with a list outranks the ordinals. That peer removes members by priority when it leads, and this
 * member must choose alike.
 */
function isBeyondSize({ seats, view: { own, peers } }: Roster, name: string): boolean {
  return !peers.some(({ listed, priority }) => listed && priority === 0) &&
    isBeyondOrdinals(name, own.size, [...seats, ...peers].map(({ name }) => name));
}

/**
 * Matches the hosts of `--cluster-peers` to members. A host matches the member that responds there, whatever URL the
 * member advertises. It also matches the member with that peer URL, since an outdated DNS record may lead to another.
 * `unknown` lists the unmatched hosts, each of which may be any of the `unlisted` members.
 */
function matchListings({ seats, view: { listed = [] } }: Roster): { unlisted: Seat[]; unknown: string[] } {
  const isAt = ({ name, address }: Listing, seat: Seat) =>
    seat.peerUrls.includes(address) || name === (seat.report?.name ?? seat.name);
  return {
    unlisted: seats.filter((seat) => !listed.some((listing) => isAt(listing, seat))),
    unknown: listed.filter((listing) => listing.name === undefined && !seats.some((seat) => isAt(listing, seat)))
      .map(({ address }) => address),
  };
}
