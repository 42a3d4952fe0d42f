/**
 * Draws conclusions from the timelines in the backup, which are the only evidence when every disk is empty or was
 * reverted to an older state. A timeline is one continuous Raft log in the backup. An incarnation of a cluster begins
 * with each founding, restore or `recover`, and is a descendant of the one whose data it started from.
 *
 * Several clusters may write to one backup, and one rule orders them: cluster B `follows` cluster A only if A had ended
 * before B began. A member's disk is held (it keeps its data, but neither takes part in Raft nor serves clients) if a
 * descendant of its cluster follows that cluster. Empty members restore the only cluster that no proven relative
 * follows, so they never restore one that would be held, and a guess that suffices for a hold replaces nothing.
 * A cluster that has never held a key does not compete with one that has,
 * unless both ran at the same time. Addresses do not select a cluster: some containers get new ones at every start, and
 * a copy may have the same addresses as its original.
 *
 * The backup does not show that a cluster was replaced in these cases, so the old and the new members detect their
 * conflict only when they contact each other:
 * - Of two restores of one backup, neither replaces the other, and a newly founded cluster replaces none.
 * - A second `snapshot restore` has the command line of the first, or a restore began before the old cluster had
 *   stopped.
 * - After several restores, the timelines that link the old cluster to the new one have expired.
 *
 * The backup wrongly suggests a replacement or a fork in these cases:
 * - A copy that began after production had stopped, and writes to its backup, looks like its successor. Empty members
 *   restore it, unless production's members have kept their peer addresses and the copy has others. The same goes for a
 *   clone of production's disks, whenever it began.
 * - Reverted members that serve contradict the backup until their archiver has begun a new timeline. If all restart
 *   before that, they are held.
 * - `etcdutl` records no source, so its restore counts as made from every cluster that had ended before it.
 */

import { descentOf, hasDataOf, isSameIncarnation, type KnownIncarnation, type Witness } from "../membership/mod.ts";
import type { ArchivedTimeline, View } from "./decision.ts";
import { addressesOf, type DataDisk, isFreshRestore, overlap, sidesOf } from "./sides.ts";

/** A disk or a timeline that may have a successor. `endMs` is 0 if the backup has no readable timeline of it. */
type Source = KnownIncarnation & { readonly endMs: number; readonly memberIds?: readonly string[] };

/** Returns the peers and the backup timeline whose logs show what is committed in this member's incarnation. */
export function witnessesOf(view: View): Witness[] {
  const { own, ownSide } = sidesOf(view);
  const timeline = ownTimelineOf(own, view.archived);
  const witnesses = [...ownSide, ...timeline === undefined ? [] : [{ ...timeline, name: "the backup" }]];
  return witnesses.map(({ name, revision, log }) => ({ name, revision, log }));
}

/**
 * Returns the newest timeline of this disk's incarnation, since older ones were abandoned. A timeline that was written
 * at this cluster's peer addresses is preferred.
 */
export function ownTimelineOf(own: DataDisk, archived: readonly ArchivedTimeline[]): ArchivedTimeline | undefined {
  const ids = Object.keys(own.history.marks);
  // Marks are random values that identify the cluster's initial members. If this disk has any, skip the timelines that
  // have no mark for any of those members: they may be from before a restore under the same cluster ID.
  const timelines = archived.filter(({ history }) =>
    isSameIncarnation(history, own.history) && (ids.length === 0 || ids.some((id) => id in history.marks))
  );
  return timelines.findLast((timeline) => isAt(timeline, addressesOf(own))) ?? timelines.at(-1);
}

/** Returns a timeline of the incarnation that has replaced this disk's incarnation, if there is one. */
export function successorOfDisk(own: DataDisk, archived: readonly ArchivedTimeline[]): ArchivedTimeline | undefined {
  if (isFreshRestore(own)) return undefined;
  const source = { ...own, endMs: ownTimelineOf(own, archived)?.endMs ?? 0 };
  return archived.findLast((timeline) => mayDescend(timeline, source) && follows(timeline, source, archived));
}

/**
 * Returns the timeline that empty members at `peerUrls` should restore, or the IDs of the candidate clusters if the
 * choice is ambiguous. `archived` must not be empty.
 */
export function chooseTimeline(
  archived: readonly ArchivedTimeline[],
  peerUrls: readonly string[],
): ArchivedTimeline | string[] {
  const idOf = ({ history }: ArchivedTimeline): string => history.clusterId;
  const newest = new Map(archived.map((timeline) => [idOf(timeline), timeline]));
  const unreplaced = [...newest.values()].filter((one) =>
    !archived.some((other) =>
      idOf(other) !== idOf(one) && hasDataOf(other.history, one.history) && follows(other, one, archived)
    )
  );
  // If no candidate has ever held a key, the newest one is kept, because it may have users and roles.
  const yieldsTo = (one: ArchivedTimeline, other: ArchivedTimeline): boolean =>
    one.isKeyless === true && (follows(other, one, archived) || (!other.isKeyless && follows(one, other, archived)));
  const current = unreplaced.filter((one) => !unreplaced.some((other) => yieldsTo(one, other)));
  if (current.length !== 1) return current.map(idOf);
  // A cluster that has continued at other addresses is ambiguous. It may be production after a failover, or a copy that
  // began while production was down.
  const local = archived.filter((timeline) =>
    overlap(timeline.peerUrls ?? [], peerUrls) && !(timeline.isKeyless && follows(current[0], timeline, archived))
  );
  return local.length === 0 || isAt(current[0], peerUrls) ? current[0] : [...new Set([...current, ...local].map(idOf))];
}

/**
 * Whether the timeline was written at one of `addresses`. Release 0.2.0 records none, so its timelines always match.
 */
export function isAt({ peerUrls }: ArchivedTimeline, addresses: readonly string[]): boolean {
  return peerUrls === undefined || overlap(peerUrls, addresses);
}

/**
 * Whether `timeline` may have been restored from `source`. A snapshot file identifies its cluster only by member IDs.
 * So a restored snapshot may also come from `source` if the IDs cannot be compared: either etcdutl has dropped them
 * (the ancestor's index is then 0), or `source` has recorded none.
 */
function mayDescend(timeline: KnownIncarnation, source: Source): boolean {
  const snapshots = timeline.history.ancestors.filter(({ clusterId }) => clusterId === "");
  const isUntied = snapshots.some(({ index }) => index === 0 || source.memberIds?.length === 0);
  return descentOf(timeline, source) !== undefined || (isUntied && source.endMs > 0);
}

/**
 * Whether the incarnation of `timeline` began after `source` had ended. Whatever the clocks say, an incarnation never
 * follows its own descendant.
 */
function follows(timeline: ArchivedTimeline, source: Source, archived: readonly ArchivedTimeline[]): boolean {
  if (isSameIncarnation(timeline.history, source.history) || descentOf(source, timeline) !== undefined) return false;
  const first = archived.find((one) => one.beganMs > 0 && isSameIncarnation(one.history, timeline.history));
  // The source's clock may be ahead of the descendant's. If the source's backup still ends where it did at the restore,
  // the source has not run since, so that counts as ended too.
  return source.endMs <= Math.max(first?.beganMs ?? 0, descentOf(timeline, source)?.backupEndMs ?? 0);
}
