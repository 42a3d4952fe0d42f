/**
 * The names of an archive's objects (frozen).
 *
 *     archive.json                                   {"format":2}, or 1 if an earlier release created the archive;
 *                                                    3 during a rotation of the key (keyring.ts)
 *     keys/rotations/<count>-<old>-<new>             the key was rotated; <old> and <new> are fingerprints of keys
 *     keys/members/<cluster>-<member>-<new>          that member's archiver has a key to which it waits to rotate
 *     head/<count>.json                              says which history owns the archive; the last is in force
 *     timelines/<count>.json                         points to the first base of the archive's <count>th timeline
 *     <cluster>-<number>-<random>/                   one timeline
 *         base/<index>-<ms>/<digest>.zst             pieces of the database after entry <index>
 *         base/<index>-<ms>/base.json                its manifest; written last, so it marks the base complete
 *         log/<last>-<first>-<digest>[-b].log        a chunk; -b: its head lists breaks
 *         log/<last>-alive-<count>-<digest>.json     a heartbeat: the cluster was idle after entry <last>
 *         entries/<index>.json                       points to a chunk that has this entry; for 0, to the first base
 *         entries/base-<index>-<ms>.json             points to the next base, and outlasts both
 *         verified/<index>.json                      `verify` replayed the log up to this base, and got the same state
 *         verified/<index>-read.json                 `verify` found no problem in a timeline that had only this base
 *     <cluster>/                                     format 1, never written any more
 *         base/<index>/..., log/<first>-<last>.log, verified/<index>.json
 *
 * A pointer is {"name":…,"size":…}. Except for pointers and heads, two writers never choose one name for different contents, so
 * no data depends on conditional writes. Log objects sort by their last entry, so listing what follows an entry costs
 * the same however large the archive is.
 */

export const ARCHIVE_NAME = "archive.json";
export const HEADS = "head/";
export const TIMELINE_POINTERS = "timelines/";
export const ROTATIONS = "keys/rotations/";
const MANIFEST_NAME = "base.json";

const INDEX_DIGITS = 16;
const NUMBER_DIGITS = 6;

export interface TimelineName {
  readonly folder: string;
  /** The cluster ID, in hexadecimal. */
  readonly cluster: string;
  /** Counts the timelines of a cluster from 1; 0 is the folder of format 1. */
  readonly number: number;
  /** The ID that users see and type, such as "2-9f3a1c". */
  readonly id: string;
}

export interface ChunkName {
  readonly name: string;
  readonly first: number;
  readonly last: number;
  readonly size: number;
  readonly hasBreaks: boolean;
}

export interface HeartbeatName {
  readonly name: string;
  readonly last: number;
  readonly count: number;
}

/** A rotation of the archive's key. `from` and `to` are fingerprints. */
export interface Rotation {
  readonly number: number;
  readonly from: string;
  readonly to: string;
}

export function indexText(index: number): string {
  return String(index).padStart(INDEX_DIGITS, "0");
}

export function timelineName(cluster: string, number: number, random: string): TimelineName {
  const folder = `${cluster}-${String(number).padStart(NUMBER_DIGITS, "0")}-${random}`;
  return { folder, cluster, number, id: `${number}-${random}` };
}

/** Parses a timeline's folder name into its cluster ID, number and ID. Returns undefined for any other name. */
export function parseTimelineName(folder: string): TimelineName | undefined {
  const match = /^([0-9a-f]{1,16})(?:-(\d{6})-([0-9a-f]+))?$/.exec(folder);
  if (match === null) return undefined;
  const [, cluster, number, random] = match;
  return number === undefined ? { folder, cluster, number: 0, id: "0" } : timelineName(cluster, Number(number), random);
}

export function chunkName(first: number, last: number, digest: string, hasBreaks: boolean): string {
  return `${indexText(last)}-${indexText(first)}-${digest}${hasBreaks ? "-b" : ""}.log`;
}

/** Parses the range of WAL entries from a chunk's name, in format 1 or 2. Returns undefined for any other name. */
export function parseChunkName(name: string, size: number): ChunkName | undefined {
  const match = /\/(\d{16})-(\d{16})(-[0-9a-f]{16}(-b)?)?\.log$/.exec(name);
  if (match === null) return undefined;
  const [first, last] = (match[3] === undefined ? [match[1], match[2]] : [match[2], match[1]]).map(Number);
  return first <= last ? { name, first, last, size, hasBreaks: match[4] !== undefined } : undefined;
}

export function heartbeatName(last: number, count: number, digest: string): string {
  return `${indexText(last)}-alive-${indexText(count)}-${digest}.json`;
}

export function parseHeartbeatName(name: string): HeartbeatName | undefined {
  const match = /\/(\d{16})-alive-(\d{16})-[0-9a-f]{16}\.json$/.exec(name);
  return match === null ? undefined : { name, last: Number(match[1]), count: Number(match[2]) };
}

export function entryPointerName(timeline: string, index: number): string {
  return `${timeline}/entries/${indexText(index)}.json`;
}

/**
 * Returns the index or count that a pointer, a head or a record of `verify` is named after, or undefined for any other name.
 */
export function numberOf(name: string): number | undefined {
  const match = /\/(\d{16})\.json$/.exec(name);
  return match === null ? undefined : Number(match[1]);
}

export function basePointerName(manifest: string): string {
  const [timeline, , base] = manifest.split("/");
  return `${timeline}/entries/base-${base}.json`;
}

export function headName(count: number): string {
  return `${HEADS}${indexText(count)}.json`;
}

export function timelinePointerName(count: number): string {
  return `${TIMELINE_POINTERS}${indexText(count)}.json`;
}

export function rotationName({ number, from, to }: Rotation): string {
  return `${ROTATIONS}${indexText(number)}-${from}-${to}`;
}

export function parseRotationName(name: string): Rotation | undefined {
  const match = /\/(\d{16})-([0-9a-f]{8})-([0-9a-f]{8})$/.exec(name);
  return match === null ? undefined : { number: Number(match[1]), from: match[2], to: match[3] };
}

/** Returns how the names of a member's announcements begin. The fingerprint of a key follows. */
export function announcementsOf(cluster: string, member: string): string {
  return `keys/members/${cluster}-${member}-`;
}

export function manifestName(timeline: string, index: number, ms: number): string {
  return `${timeline}/base/${indexText(index)}-${indexText(ms)}/${MANIFEST_NAME}`;
}

/** Parses a base's log index and time from its manifest's name in format 2. Returns undefined for any other name. */
export function parseManifestName(name: string): { readonly index: number; readonly ms: number } | undefined {
  const match = /\/(\d{16})-(\d{16})\/base\.json$/.exec(name);
  return match === null ? undefined : { index: Number(match[1]), ms: Number(match[2]) };
}

/** The folder that holds a base's pieces and manifest, with its trailing slash. */
export function folderOf(name: string): string {
  return name.slice(0, name.lastIndexOf("/") + 1);
}

export function isManifestName(name: string): boolean {
  return name.endsWith(`/${MANIFEST_NAME}`);
}

/**
 * The fewest chunks that continue from entry `index`, judging by their names. `chunks` are sorted by their first entry.
 */
export function pathFrom(chunks: readonly ChunkName[], index: number): ChunkName[] {
  const path: ChunkName[] = [];
  let best: ChunkName | undefined;
  let last = index;
  for (const chunk of chunks) {
    if (chunk.first > last + 1) {
      if (best === undefined || chunk.first > best.last + 1) break;
      path.push(best);
      last = best.last;
      best = undefined;
    }
    if (chunk.last > (best?.last ?? last)) best = chunk;
  }
  if (best !== undefined) path.push(best);
  return path;
}
