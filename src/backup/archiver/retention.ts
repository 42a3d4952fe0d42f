/**
 * Removes the objects that are needed only to restore times before a cutoff: the start of the live timeline, and ended
 * timelines. A timeline is the backup of one Raft log: bases (database copies) and the WAL entries after them.
 *
 * Age is measured by the bases that followed, and never by the current time, so a wrong clock deletes nothing.
 *
 * A timeline expires by the age of a successor, and only if the archive's head lists it as replaced (heads.ts).
 */

import { timeText } from "../../base/text/time_text.ts";
import type { StoredObject } from "../../io/objects.ts";
import type { Archive } from "../archive.ts";
import type { Manifest } from "../format.ts";
import { readTimeline } from "../recording.ts";
import { entryPointerName, folderOf, indexText, isManifestName, parseChunkName, parseHeartbeatName } from "../names.ts";
import type { Timeline } from "../timeline.ts";

export interface Retention {
  readonly retentionMs: number;
  readonly baseIntervalMs: number;
}

/**
 * Deletes the timelines, bases and chunks that have expired. `live` is the timeline being written. Call this after a
 * base of `live` was stored and read back. Rejects with ObjectsError and DamagedObjectError.
 */
export async function removeExpired(archive: Archive, live: Timeline, retention: Retention): Promise<void> {
  await expireTimelines(archive, live, retention);
  await trim(live, retention);
}

/**
 * Returns the newest of `bases` that is as old as the retention. The time between two bases counts as at most one
 * interval, so at least as many bases follow it as the retention holds intervals. A single pause of more than two
 * intervals may be a jump of the clock, and does not count. Repeated ones do, since the member may run only rarely.
 */
export function oldestNeeded<Base extends Pick<Manifest, "ms">>(
  bases: readonly Base[],
  { retentionMs, baseIntervalMs }: Retention,
): Base | undefined {
  const pausesMs = bases.slice(1).map(({ ms }, i) => ms - bases[i].ms);
  const isLong = (pauseMs = 0): boolean => pauseMs > 2 * baseIntervalMs;
  let ageMs = 0;
  for (let i = pausesMs.length - 1; i >= 0; i--) {
    const mayBeJump = pausesMs[i] < 0 || (isLong(pausesMs[i]) && !isLong(pausesMs[i - 1]));
    if (!mayBeJump) ageMs += Math.min(pausesMs[i], baseIntervalMs);
    if (ageMs >= retentionMs) return bases[i];
  }
  return undefined;
}

/** Removes everything before the oldest base that the retention needs, once that base has been read back. */
async function trim(timeline: Timeline, retention: Retention): Promise<void> {
  const bases = await timeline.bases();
  const first = oldestNeeded(bases, retention);
  if (first === undefined || first === bases[0]) return;
  for (const piece of first.pieces) await timeline.readPiece(piece);
  const verified = `${timeline.name.folder}/verified/${indexText(first.index)}`;
  const [begun, expired] = [0, first.index].map((index) => entryPointerName(timeline.name.folder, index));
  // Delete the objects that manifests and pointers name as well as the listed ones, since a listing may omit some.
  const older = bases.slice(0, bases.indexOf(first));
  const chunks = (await timeline.log(bases[0].index)).chunks.filter(({ last }) => last <= first.index);
  const count = await removeAll(timeline, [
    ...older.flatMap((base) => [base, ...base.pieces]),
    ...chunks.flatMap((chunk) => [{ name: entryPointerName(timeline.name.folder, chunk.first) }, chunk]),
    ...(await timeline.list("entries/")).filter(({ name }) => name > begun && name <= expired),
    ...(await timeline.list("base/")).filter(({ name }) => name < folderOf(first.name)),
    ...(await timeline.list("verified/")).filter(({ name }) => name < verified),
    ...(await timeline.list("log/")).filter(({ name, size }) =>
      (parseChunkName(name, size)?.last ?? (parseHeartbeatName(name)?.last ?? Infinity) + 1) <= first.index
    ),
  ]);
  timeline.parts.log.info("removed old backups", {
    "objects": count,
    "first-revision": first.revision,
    "since": timeText(first.ms),
  });
}

/** A timeline expires when a base of a successor is as old as the retention, and the timeline had ended before that base. */
async function expireTimelines(archive: Archive, live: Timeline, retention: Retention): Promise<void> {
  const { owner } = await archive.heads.read();
  if (owner?.timeline !== live.name.folder) return;
  const timelines = await archive.timelines();
  const chain: { timeline: Timeline; bases: readonly Manifest[] }[] = [];
  for (const folder of [...owner.replaced, owner.timeline]) {
    const timeline = timelines.find(({ name }) => name.folder === folder);
    if (timeline !== undefined && !owner.kept.includes(folder)) chain.push({ timeline, bases: await timeline.bases() });
  }
  const cutoff = oldestNeeded(chain.flatMap(({ bases }) => bases), retention);
  if (cutoff === undefined) return;
  const first = chain.findIndex(({ bases }) => bases.includes(cutoff));
  for (const { timeline } of chain.slice(0, first)) await expire(timeline, cutoff.ms);
  // An upload that was interrupted, or has lost the race for the head, leaves a folder that can restore nothing.
  const { cluster, folder } = chain[first].timeline.name;
  for (const timeline of timelines.filter(({ name }) => name.cluster === cluster && name.folder < folder)) {
    if ((await readTimeline(timeline)).length === 0) await expire(timeline, cutoff.ms);
  }
}

async function expire(timeline: Timeline, cutoffMs: number): Promise<void> {
  const recordings = await readTimeline(timeline);
  if (recordings.some(({ spans }) => spans.some(({ to }) => to[2] > cutoffMs))) return;
  // Removal may take hours. WAL chunks are removed newest first, and the newest base last, so that whatever remains can
  // always be restored.
  const bases = recordings.flatMap(({ bases }) => bases);
  const chunks = recordings.flatMap(({ chunks }) => chunks);
  const pointers = [0, ...chunks.map(({ first }) => first)].map((index) => ({
    name: entryPointerName(timeline.name.folder, index),
  }));
  const log = [...chunks, ...await timeline.list("log/")].sort((a, b) => a.name < b.name ? 1 : -1);
  const hasPointers = await timeline.firstBase() !== undefined;
  const count = await removeAll(timeline, [
    ...bases.slice(0, -1),
    ...hasPointers ? pointers : [],
    ...await timeline.list("entries/"),
    ...log,
  ]) +
    await removeAll(timeline, [...bases.flatMap((base) => [base, ...base.pieces]), ...await timeline.list("")]);
  if (count > 0) {
    timeline.parts.log.info("removed an expired timeline", { "timeline": timeline.name.folder, "objects": count });
  }
}

/**
 * Deletes the objects in `found`, and returns their number. Manifests are deleted first, so that an interruption leaves
 * no base that looks complete but lacks pieces.
 */
async function removeAll(
  { parts: { objects } }: Timeline,
  found: readonly Pick<StoredObject, "name">[],
): Promise<number> {
  const names = new Set(found.map(({ name }) => name));
  for (const name of names) if (isManifestName(name)) await objects.remove(name);
  for (const name of names) if (!isManifestName(name)) await objects.remove(name);
  return names.size;
}
