/**
 * What the backup proves. It is the only witness when every member has gone back in time, or is empty.
 *
 * Several clusters may write to one backup, and one rule orders them: a cluster `follows` another only if that had ended before it
 * began. A disk is held if a descendant follows it. Empty members restore the only cluster that no relative follows, and so never
 * one that would be held. A cluster that has never held a key is no rival to one that has, unless both ran at the same time.
 * Addresses select nothing: they change at every start of some containers, and a copy may have the same.
 *
 * The backup does not show that a cluster was replaced in these cases, so its disks and the new ones stop each other
 * only when they meet:
 * - Of two restores of one backup, neither replaces the other, and a newly founded cluster replaces none.
 * - A second `snapshot restore` has the command line of the first, or a restore began before the old cluster had
 *   stopped.
 * - After several restores, the timelines that link the old cluster to the new one have expired.
 *
 * It shows too much in these:
 * - A copy that began after production had stopped, and writes to its backup, looks like its successor. Empty members
 *   restore it, unless production's members have kept their peer addresses and the copy has others. The same goes for a
 *   clone of production's disks, whenever it began.
 * - Reverted members that serve contradict the backup until their archiver has begun a new timeline. If all restart
 *   before that, they are held.
 * - `etcdutl` records no source, so its restore counts as made from every cluster that had ended before it.
 */

import { areRelated, descentOf, isSameIncarnation, type KnownIncarnation, type Witness } from "../membership/mod.ts";
import type { ArchivedTimeline, View } from "./decision.ts";
import { addressesOf, type DataDisk, isFreshRestore, overlap, sidesOf } from "./sides.ts";

/** A disk or a timeline. `endMs` is 0 if the backup has no readable timeline of it. */
type Source = KnownIncarnation & { readonly endMs: number; readonly memberIds?: readonly string[] };

/** What this round shows to be committed in this member's incarnation. */
export function witnessesOf(view: View): Witness[] {
  const { own, ownSide } = sidesOf(view);
  const timeline = ownTimelineOf(own, view.archived);
  const witnesses = [...ownSide, ...timeline === undefined ? [] : [{ ...timeline, name: "the backup" }]];
  return witnesses.map(({ name, revision, log }) => ({ name, revision, log }));
}

/** The newest timeline of this disk's incarnation; older ones were abandoned. One at its own addresses is preferred. */
export function ownTimelineOf(own: DataDisk, archived: readonly ArchivedTimeline[]): ArchivedTimeline | undefined {
  const ids = Object.keys(own.history.marks);
  // A timeline without marks may be from before a restore under the same cluster ID.
  const timelines = archived.filter(({ history }) =>
    isSameIncarnation(history, own.history) && (ids.length === 0 || ids.some((id) => id in history.marks))
  );
  return timelines.findLast((timeline) => isAt(timeline, addressesOf(own))) ?? timelines.at(-1);
}

/** A timeline of the incarnation that has replaced this disk's. */
export function successorOfDisk(own: DataDisk, archived: readonly ArchivedTimeline[]): ArchivedTimeline | undefined {
  if (isFreshRestore(own)) return undefined;
  const source = { ...own, endMs: ownTimelineOf(own, archived)?.endMs ?? 0 };
  return archived.findLast((timeline) => mayDescend(timeline, source) && follows(timeline, source, archived));
}

/** The timeline that empty members at these peer URLs restore, or the IDs of the clusters that it may be of. `archived` is not empty. */
export function chooseTimeline(
  archived: readonly ArchivedTimeline[],
  peerUrls: readonly string[],
): ArchivedTimeline | string[] {
  const idOf = ({ history }: ArchivedTimeline): string => history.clusterId;
  const newest = new Map(archived.map((timeline) => [idOf(timeline), timeline]));
  const unreplaced = [...newest.values()].filter((one) =>
    !archived.some((other) =>
      idOf(other) !== idOf(one) && (areRelated(other, one) || mayDescend(other, one)) && follows(other, one, archived)
    )
  );
  // Of several without keys, the last one stays: it may have users and roles.
  const yieldsTo = (one: ArchivedTimeline, other: ArchivedTimeline): boolean =>
    one.isKeyless === true && (follows(other, one, archived) || (!other.isKeyless && follows(one, other, archived)));
  const current = unreplaced.filter((one) => !unreplaced.some((other) => yieldsTo(one, other)));
  if (current.length !== 1) return current.map(idOf);
  // What has continued elsewhere may be production after a failover, or a copy that began while production was down.
  const local = archived.filter((timeline) =>
    overlap(timeline.peerUrls ?? [], peerUrls) && !(timeline.isKeyless && follows(current[0], timeline, archived))
  );
  return local.length === 0 || isAt(current[0], peerUrls) ? current[0] : [...new Set([...current, ...local].map(idOf))];
}

/** A timeline of release 0.2.0 records no addresses, and may be anywhere. */
export function isAt({ peerUrls }: ArchivedTimeline, addresses: readonly string[]): boolean {
  return peerUrls === undefined || overlap(peerUrls, addresses);
}

/** A snapshot is tied to its source by member IDs. It may be of any cluster if etcdutl has dropped them (index 0), or `source` has none. */
function mayDescend(timeline: ArchivedTimeline, source: Source): boolean {
  const snapshots = timeline.history.ancestors.filter(({ clusterId }) => clusterId === "");
  const isUntied = snapshots.some(({ index }) => index === 0 || source.memberIds?.length === 0);
  return descentOf(timeline, source) !== undefined || (isUntied && source.endMs > 0);
}

/** Whether the incarnation of `timeline` began after `source` had ended. Whatever the clocks say, none follows its descendant. */
function follows(timeline: ArchivedTimeline, source: Source, archived: readonly ArchivedTimeline[]): boolean {
  if (isSameIncarnation(timeline.history, source.history) || descentOf(source, timeline) !== undefined) return false;
  const first = archived.find((one) => one.beganMs > 0 && isSameIncarnation(one.history, timeline.history));
  // The source's clock may be ahead of the descendant's. It has not run if its backup still ends where the restore saw it end.
  return source.endMs <= Math.max(first?.beganMs ?? 0, descentOf(timeline, source)?.backupEndMs ?? 0);
}
