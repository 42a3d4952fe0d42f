/**
 * Finds the periods (spans) that each timeline can restore, from the names and headers of its objects. A timeline is
 * the backup of one Raft log: bases (database copies) and chunks of WAL entries.
 */

import type { TermRange } from "../cluster/membership/mod.ts";
import { type Archive, lostText, type LostTimeline } from "./archive.ts";
import { BackupError, MissingObjectError, unlessDamaged } from "./error.ts";
import { type Break, type ChunkHead, endOf, type Jump, type Manifest, type Note } from "./format.ts";
import { separateRecordings } from "./format1.ts";
import type { ChainPosition } from "./link.ts";
import { type ChunkName, type HeartbeatName, pathFrom } from "./names.ts";
import { type Lineage, rankIn } from "./ownership.ts";
import type { RecordingObjects, Timeline } from "./timeline.ts";

/** Two timelines were live at the same time if one continued for this long after the other had begun or ended. */
export const LIVE_MS = 120_000;

/** A period in which every moment can be restored. */
export interface Span {
  /**
   * What separates this span from the previous one. After a pause or a clock jump, revisions in between can be
   * restored.
   */
  readonly after: "start" | "gap" | Break["kind"];
  /** The jump that began this span, if a single archiver saw both of its sides. */
  readonly jump?: Jump | undefined;
  readonly from: Note;
  readonly to: Note;
  /** False if the log does not reach `from` yet: then only revisions can be restored. */
  readonly isTimed: boolean;
  readonly firstRevision: number;
  readonly lastRevision: number;
  readonly bases: readonly Manifest[];
  /** Approximate bytes of its objects. Bases count uncompressed. */
  readonly size: number;
}

/** The newest entry of a recording that can be read. */
export interface End extends ChainPosition {
  readonly revision: number;
  /** The index ranges of the last Raft terms (the end of the failover log); empty if none were recorded. */
  readonly ranges: readonly TermRange[];
  /** The last time at which the cluster is known to have been at this entry. */
  readonly ms: number;
}

/** What can be restored from one timeline. */
export interface Recording extends RecordingObjects, Lineage {
  /** The restorable periods, oldest first; empty if no base can be read. */
  readonly spans: readonly Span[];
  readonly end: End | undefined;
  /** The highest entry that the name of an existing object mentions. Greater than `end.index` if the log is broken. */
  readonly lastIndex: number;
  /** The highest entry of the chunks that pointers name, but that do not exist; 0 if there are none. */
  readonly missingIndex: number;
  /**
   * The archive's newest timeline, if it is missing. It counts as the successor of the others, unless one of them has
   * continued beside it: then it was probably a copy of the cluster.
   */
  readonly lost?: LostTimeline & { readonly isSuccessor: boolean } | undefined;
  /** Messages about the damaged objects that were found. */
  readonly damage: readonly string[];
}

/**
 * The recordings of one cluster or of all, in the order in which they began within each cluster. Rejects with
 * BackupError if all timelines are missing, since that archive must not be taken for an empty one.
 */
export async function readRecordings(archive: Archive, cluster?: string): Promise<Recording[]> {
  const read: Recording[] = [];
  for (const timeline of await archive.timelines(cluster)) read.push(...await readTimeline(timeline));
  // A head is stored before its timeline, so one that is read afterwards knows of all these timelines.
  const head = await archive.heads.read();
  const found = read.map((one) => ({ ...one, rank: rankIn(head, one.name) }));
  const lost = archive.lostTimeline(found.map(({ timeline }) => timeline.name), cluster);
  if (lost === undefined) return found;
  if (found.length === 0 && cluster === undefined) throw new BackupError(lostText(lost));
  const isSuccessor = found.every(({ end }) => (end?.ms ?? 0) <= lost.ms + LIVE_MS);
  return found.map((one) => ({ ...one, lost: { ...lost, isSuccessor } }));
}

/** Returns a timeline's recordings, or none if its first base was never completed. They have no `rank` yet. */
export async function readTimeline(timeline: Timeline): Promise<Recording[]> {
  const damage = new Set<string>();
  // A missing object is not damage, since it may just have expired. If it leaves a gap in the log, the ending shows it.
  const onDamage = (error: Error): void => void (error instanceof MissingObjectError || damage.add(error.message));
  const bases = await timeline.bases(onDamage);
  const { chunks, heartbeats, missingIndex } = await timeline.wholeLog(bases.map(({ index }) => index));
  if (bases.length + chunks.length + damage.size === 0) return [];
  const whole: RecordingObjects = { timeline, id: timeline.name.id, bases, chunks, isMixed: false };
  const found: Recording[] = [];
  for (const objects of timeline.isFormat1 ? await separateRecordings(whole) : [whole]) {
    const described = await describe(objects, heartbeats, onDamage);
    const lastIndex = objects.chunks.reduce(
      (highest, { last }) => Math.max(highest, last),
      Math.max(objects.bases.at(-1)?.index ?? 0, heartbeats.at(-1)?.last ?? 0),
    );
    const { index: endIndex = 0, ms: endMs = 0 } = described.end ?? {};
    const lineage = { name: timeline.name, origin: objects.bases.at(-1)?.origin, rank: -1, endIndex, endMs };
    found.push({ ...objects, ...described, ...lineage, lastIndex, missingIndex, damage: [...damage] });
  }
  return found;
}

async function describe(
  { timeline, bases, chunks: listed }: RecordingObjects,
  heartbeats: readonly HeartbeatName[],
  onDamage: (error: Error) => void,
): Promise<Pick<Recording, "spans" | "end">> {
  const breaks: Break[] = [];
  const unreadable = new Set<ChunkName>();
  const readHead = async (chunk: ChunkName) => {
    const head = await unlessDamaged(timeline.readHead(chunk), onDamage);
    if (head === undefined) unreadable.add(chunk);
    return head;
  };
  for (const chunk of listed) {
    if (chunk.hasBreaks || chunk.size === 0) breaks.push(...(await readHead(chunk))?.breaks ?? []);
  }
  const chunks = listed.filter((chunk) => !unreadable.has(chunk));
  const spans: Span[] = [];
  let end: End | undefined;
  for (let next = 0; next < bases.length;) {
    const first = bases[next];
    const path = pathFrom(chunks, first.index);
    let head: ChunkHead | undefined;
    while (path.length > 0 && (head = await readHead(path.at(-1)!)) === undefined) path.pop();
    const position = head === undefined ? first : endOf(head);
    const inside = bases.slice(next).filter(({ index }) => index <= position.index);
    const beat = heartbeats.findLast(({ last }) => last === position.index);
    const heartbeat = beat && await unlessDamaged(timeline.readHeartbeat(beat), onDamage);
    const newest = inside.at(-1)!;
    // Format 1 has no heartbeats to record idle time. If its newest base is at the last entry, use that base's time.
    const to = heartbeat?.current ??
      (head === undefined || (timeline.isFormat1 && newest.index === head.last) ? newest.current : head.current);
    const revision = Math.max(newest.revision, head?.notes.at(-1)?.[1] ?? 0);
    const ranges = head?.ranges ?? newest.ranges ?? [];
    end = { index: position.index, term: position.term, link: position.link, revision, ranges, ms: to[2] };
    const run = { bases: inside, path, to, end, breaks: [...breaks, ...heartbeat?.breaks ?? []] };
    spans.push(...splitRun(run, next === 0 ? "start" : "gap"));
    next += inside.length;
  }
  return { spans, end };
}

/** A series of bases with no gap in the archived WAL between them. */
interface Run {
  readonly bases: readonly Manifest[];
  readonly path: readonly ChunkName[];
  readonly to: Note;
  readonly end: End;
  readonly breaks: readonly Break[];
}

function splitRun({ bases, path, to, end, breaks }: Run, start: Span["after"]): Span[] {
  type Bounds = Omit<Span, "bases" | "size">;
  const bounds: Bounds[] = [];
  let open: Pick<Span, "after" | "jump" | "from" | "firstRevision"> = {
    after: start,
    from: bases[0].current,
    firstRevision: bases[0].revision,
  };
  const close = (last: Note, lastRevision: number) => {
    const isTimed = open.from[0] <= Math.min(last[0], end.index) && open.from[2] <= last[2];
    bounds.push({ ...open, to: last, lastRevision: Math.max(open.firstRevision, lastRevision), isTimed });
  };
  for (const one of breaks.toSorted((a, b) => a.to[0] - b.to[0])) {
    const { kind, from, to: resumed } = one;
    const [index, , ms] = open.from;
    const isBefore = resumed[0] < index || (resumed[0] === index && (from[0] < index || from[2] < ms));
    if (isBefore || resumed[0] > end.index) continue;
    close(from, from[1]);
    open = { after: kind, jump: jumpOf(one), from: resumed, firstRevision: resumed[1] };
  }
  close(to, end.revision);
  // Add each object's size to the last span that begins at or before that object.
  const spans = bounds.map((span) => ({ ...span, bases: [] as Manifest[], size: 0 }));
  for (const base of bases) {
    const span = spans.findLast(({ from }) => from[0] <= base.current[0] && from[2] <= base.ms) ?? spans[0];
    span.bases.push(base);
    span.size += base.size;
  }
  let at = 0;
  for (const { last, size } of path) {
    while (at + 1 < spans.length && spans[at + 1].from[0] <= last) at++;
    spans[at].size += size;
  }
  return spans;
}

/** Earlier releases record no size. Only a single archiver can have seen a jump forward, so that is estimated. */
function jumpOf({ kind, from, to, jump }: Break): Jump | undefined {
  return jump ?? (kind === "clock" && to[2] > from[2] ? { ms: to[2] - from[2], firstIndex: 0 } : undefined);
}
