/**
 * Draws conclusions from the timelines in the backup, which are the only evidence when every disk is empty or was
 * reverted to an older state. A timeline is one continuous Raft log in the backup. The backup records which timeline
 * owns it, and which ones that has replaced (`ArchivedTimeline.role`), so neither clocks nor addresses decide anything.
 */

import { areForked, areRelated, descentOf, isSameIncarnation, type Witness } from "../membership/mod.ts";
import type { ArchivedTimeline, View } from "./decision.ts";
import { type DataDisk, isFreshRestore, sidesOf } from "./sides.ts";

/** Returns the peers and the backup timeline whose logs show what is committed in this member's incarnation. */
export function witnessesOf(view: View): Witness[] {
  const { own, ownSide } = sidesOf(view);
  const timeline = ownTimelineOf(own, view.archived);
  const witnesses = [...ownSide, ...timeline === undefined ? [] : [{ ...timeline, name: "the backup" }]];
  return witnesses.map(({ name, revision, log }) => ({ name, revision, log }));
}

/**
 * Returns the timeline against which this disk's log is checked: the backup's owner, if that is of its incarnation.
 * Otherwise nothing records which side of a fork is wanted, so the disk's own side is preferred.
 */
export function ownTimelineOf(own: DataDisk, archived: readonly ArchivedTimeline[]): ArchivedTimeline | undefined {
  const ids = Object.keys(own.history.marks);
  // Marks are random values that identify the cluster's initial members. If this disk has any, skip the timelines that
  // have no mark for any of those members: they may be from before a restore under the same cluster ID.
  const timelines = archived.filter(({ history }) =>
    isSameIncarnation(history, own.history) && (ids.length === 0 || ids.some((id) => id in history.marks))
  );
  return timelines.find(({ role }) => role === "owner") ?? timelines.findLast(({ log }) => !areForked(log, own.log)) ??
    timelines.at(-1);
}

/**
 * Returns the backup's owner, or a descendant that may be the owner, if that has replaced this disk's incarnation. An
 * owner that still waits to take over counts too, because it has already acknowledged writes.
 */
export function successorOfDisk(own: DataDisk, archived: readonly ArchivedTimeline[]): ArchivedTimeline | undefined {
  const owner = archived.find(({ role }) => role === "owner") ??
    archived.findLast((one) => one.role === "rival" && descentOf(one, own) !== undefined);
  if (owner === undefined || isFreshRestore(own) || isSameIncarnation(owner.history, own.history)) return undefined;
  const timeline = ownTimelineOf(own, archived);
  // If the disk's timelines have expired, only the owner's ancestors still name it.
  const isReplaced = timeline === undefined
    ? descentOf(owner, own) !== undefined
    : (timeline.role === "replaced" || timeline.role === "awaited") && areRelated(owner, own);
  return isReplaced ? owner : undefined;
}

/** Returns the timeline that empty members restore, or undefined if an operator has to choose. */
export function timelineToRestore(archived: readonly ArchivedTimeline[]): ArchivedTimeline | undefined {
  return archived.some(({ role }) => role === "rival") ? undefined : archived.find(({ role }) => role === "owner");
}
