/**
 * Decides which timelines carry on the data of which. Only such a successor replaces a timeline in a restore, or lets it
 * expire. The cluster ID does not show that, since a member that starts on an empty disk gets its old ID again.
 *
 * A timeline succeeds another if it backs up the same Raft log after a gap, or if its cluster was restored from the
 * other's. A saved snapshot names no cluster, and etcd records neither marks nor restores. So a cluster that was restored
 * from such a snapshot, or by etcd's own tools, counts as unrelated. So does a cluster whose disks were reverted: it has
 * the marks and the ancestors that it had before, but not the later writes.
 */

import { hasDataOf, type Incarnation, isSameIncarnation, type KnownIncarnation } from "../cluster/membership/mod.ts";
import type { Manifest } from "./format.ts";
import type { Timeline } from "./timeline.ts";

/** What a timeline records of where its data came from. */
export interface Lineage extends KnownIncarnation {
  /** The ID that `--timeline` accepts. */
  readonly id: string;
  /** The timeline's position among those of its cluster ID. */
  readonly number: number;
  readonly memberIds: readonly string[];
  /** Identifies the Raft log among those of one cluster ID: the ID of the timeline that began it, or "" for the first. */
  readonly logId: string;
  /** The cluster that this one was restored from, if `history` is not recorded; otherwise empty. */
  readonly sourceCluster: string;
}

/** `bases` are the timeline's, oldest first. `laterMemberIds` are those that its WAL chunks name. */
export function lineageOf(
  timeline: Timeline,
  bases: readonly Manifest[],
  laterMemberIds: readonly string[] = [],
): Lineage {
  const { id, number } = timeline.name;
  const origin = bases.at(-1)?.origin;
  const history = incarnationOf(timeline, bases.at(-1));
  const memberIds = [...new Set([...bases.flatMap(({ memberIds }) => memberIds ?? []), ...laterMemberIds])];
  return {
    id,
    number,
    history,
    memberIds,
    // Include the cluster's initial members, whose IDs are the keys of `history.marks`.
    members: [...memberIds, ...Object.keys(history.marks)].map((id) => ({ id })),
    logId: origin?.logId ?? (origin?.reason === "diverged" ? id : ""),
    sourceCluster: origin?.history === undefined ? origin?.previousCluster ?? "" : "",
  };
}

/**
 * Returns the cluster incarnation that a timeline backs up, as the manifest `base` records it. A backup of etcd or of
 * an earlier release has no such record, so its incarnation consists of the cluster ID alone.
 */
export function incarnationOf({ name }: Timeline, base: Manifest | undefined): Incarnation {
  return base?.origin.history ?? { clusterId: name.cluster, marks: {}, ancestors: [] };
}

/** Returns `last`, and the timelines among `all` whose data it carries on, directly or through others. */
export function lineOf<T extends Lineage>(last: T, all: readonly T[]): Set<T> {
  const line = new Set([last]);
  // Ancestors name only an incarnation, so they do not show which side of its fork a restored cluster has taken.
  const candidates = all.filter((one) =>
    haveSameMark(last, one) ? !areForked(last, one) : !all.some((other) => areForked(one, other))
  );
  // The iteration also visits the timelines that it adds.
  for (const later of line) for (const earlier of candidates) if (succeeds(later, earlier)) line.add(earlier);
  return line;
}

/**
 * Returns the `logId` of a new timeline, which continues the Raft log of the `earlier` ones of its cluster unless it has
 * diverged from them. After a gap the logs cannot be compared, but a revision that has fallen shows a divergence too.
 */
export async function logIdOf(
  { name }: Timeline,
  earlier: readonly Timeline[],
  { hasDiverged, revision }: { readonly hasDiverged: boolean; readonly revision: number },
): Promise<string> {
  if (hasDiverged) return name.id;
  for (const timeline of earlier.toReversed()) {
    const bases = await timeline.bases();
    if (bases.length > 0) return revision < bases[0].revision ? name.id : lineageOf(timeline, bases).logId;
  }
  return "";
}

function succeeds(later: Lineage, earlier: Lineage): boolean {
  const { history } = later;
  if (haveSameMark(later, earlier)) return !areForked(later, earlier);
  if (isSameIncarnation(history, earlier.history) && later.logId === earlier.logId) return true;
  return hasDataOf(history, earlier.history) ||
    later.sourceCluster === earlier.history.clusterId;
}

function haveSameMark({ history: a }: Lineage, { history: b }: Lineage): boolean {
  return isSameIncarnation(a, b) && Object.keys(a.marks).some((id) => id in b.marks);
}

/**
 * Whether the log of one incarnation has diverged between two of its timelines. An empty `logId` of the newer one shows
 * no divergence, since 0.10.0 does not carry the ID over a gap.
 */
function areForked(a: Lineage, b: Lineage): boolean {
  const newer = a.number > b.number ? a : b;
  return haveSameMark(a, b) && a.logId !== b.logId && newer.logId !== "";
}
