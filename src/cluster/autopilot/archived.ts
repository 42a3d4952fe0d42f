/**
 * What the backup proves. It is the only witness when every member has gone back in time, or is empty.
 *
 * Several clusters may write to one backup. One counts as replaced only if the backup records a descendant of it, and it has not
 * continued beside that descendant. Addresses play no part in that: they change at every start of some containers.
 */

import { areRelated, descentOf, isSameIncarnation, type KnownIncarnation, type Witness } from "../membership/mod.ts";
import type { ArchivedTimeline, View } from "./decision.ts";
import { addressesOf, type DataDisk, isFreshRestore, overlap, sidesOf } from "./sides.ts";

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
  return archived.findLast((timeline) => replaces(timeline, source, archived));
}

/** The timeline that empty members at these peer URLs restore, or the IDs of the clusters that it may be of. `archived` is not empty. */
export function chooseTimeline(
  archived: readonly ArchivedTimeline[],
  peerUrls: readonly string[],
): ArchivedTimeline | string[] {
  const clusters = Map.groupBy(archived, ({ history }) => history.clusterId);
  const isOwn = (timeline: ArchivedTimeline): boolean => overlap(timeline.peerUrls ?? [], peerUrls);
  const newest = Array.from(
    clusters.values(),
    (own) => own.findLast((one) => isOwn(one) || !one.peerUrls) ?? own.at(-1)!,
  );
  // One that cannot be read may be the right one, so it is chosen, and the restore says why it fails.
  const unreadable = newest.find(({ endMs }) => endMs === 0);
  const isCurrentAmong = (others: readonly ArchivedTimeline[]) => (one: ArchivedTimeline): boolean =>
    !others.some((other) => replaces(other, one, archived));
  const local = newest.filter(isOwn).filter(isCurrentAmong(newest.filter(isOwn))).sort((a, b) => b.endMs - a.endMs);
  // Of related clusters at these addresses, such as two restores of one backup, the one that ran last was wanted.
  const own = local.filter((one, i) => i === 0 || !(areRelated(one, local[0]) || mayBeSourceOf(one, local[0])));
  // A successor at other addresses may be a copy for staging, or production after a failover.
  const elsewhere = newest.filter((one) => !isOwn(one)).filter(isCurrentAmong(newest))
    .filter((one) => own.length === 0 || own.some((source) => replaces(one, source, archived)));
  const candidates = [...own, ...elsewhere];
  if (unreadable !== undefined || candidates.length === 1) return unreadable ?? candidates[0];
  return candidates.map(({ history }) => history.clusterId);
}

/** A timeline of release 0.2.0 records no addresses, and may be anywhere. */
export function isAt({ peerUrls }: ArchivedTimeline, addresses: readonly string[]): boolean {
  return peerUrls === undefined || overlap(peerUrls, addresses);
}

/**
 * A snapshot is tied to its source by member IDs. Where a timeline lacks them, or etcdutl has dropped them (index 0), a restore is
 * taken to be of the cluster that had ended before it.
 */
function mayBeSourceOf(source: ArchivedTimeline, { history: { ancestors }, beganMs }: ArchivedTimeline): boolean {
  return source.endMs <= beganMs &&
    ancestors.some(({ clusterId, index }) => clusterId === "" && (index === 0 || source.memberIds.length === 0));
}

/** Whether `timeline` was made from `source`, which has not run beside it. `endMs` is 0 if the backup has no timeline of it. */
function replaces(
  timeline: ArchivedTimeline,
  source: KnownIncarnation & Pick<ArchivedTimeline, "endMs">,
  archived: readonly ArchivedTimeline[],
): boolean {
  const ancestor = descentOf(timeline, source);
  if (ancestor === undefined || isSameIncarnation(timeline.history, source.history)) return false;
  const { beganMs } = archived.find((one) => one.beganMs > 0 && isSameIncarnation(one.history, timeline.history)) ??
    timeline;
  // The source's clock may be ahead of the descendant's. It has not run if its backup still ends where the restore saw it end.
  return source.endMs <= Math.max(beganMs, ancestor.backupEndMs ?? 0);
}
