/**
 * Combines the data of a cluster's last surviving member with the cluster's archive.
 *
 * First the archive must prove to be the survivor's log: it may be that of a cluster with the same ID, from before a
 * restore. Then, where the survivor's uncommitted entries differ from the archive, the archive is right, because it has
 * only committed ones. What the survivor has beyond the archive is kept if it continues from the same entry: clients
 * may have been told that those writes succeeded.
 */

import type { OfflineState } from "../member/mod.ts";
import { areForked, type ClusterMember, endRangesAt, type FailoverLog } from "../cluster/membership/mod.ts";
import type { Entry } from "../cluster/raft/mod.ts";
import type { WalPosition } from "../storage/wal/mod.ts";
import { chooseRecording } from "./choice.ts";
import type { LoadParts } from "./database_file.ts";
import { endingAt, READABLE_ADVICE, shortfallText } from "./ending.ts";
import { BackupError, unlessDamaged } from "./error.ts";
import { endOf } from "./format.ts";
import type { End, Recording } from "./recording.ts";
import { type ChainPosition, comparePositions, NO_LINK } from "./link.ts";
import { LogCursor } from "./log_cursor.ts";
import { replay, stateAt } from "./replay.ts";
import { positionIn, walkLog } from "./walk.ts";

/** A member that is not running: the state in its database, and its log after that. */
export interface StoppedLog {
  readonly state: OfflineState;
  /** The consecutive entries that follow the state's last entry. */
  readonly entries: readonly Entry[];
  /**
   * The failover log (the index range of each Raft term) of the state and the entries. It also says which entries are
   * known to be committed.
   */
  readonly log: FailoverLog;
}

/** The backup of a surviving member's cluster, and what is needed to compare it with that member's own data. */
export interface Archived {
  readonly recordings: readonly Recording[];
  /** The survivor's WAL. */
  readonly walDirectory: string;
  /** When the survivor applied one of its last revisions; undefined if that is not known. */
  readonly appliedMs: number | undefined;
  /** Without this, a backup is refused if it lacks entries that the survivor lacks too. */
  readonly tolerates?: "hole" | undefined;
}

export interface Completed {
  /** The survivor's state, or a new one from the archive. In the latter case the caller must close both. */
  readonly state: OfflineState;
  /** The members after the last entry that is known to be committed. */
  readonly members: readonly ClusterMember[];
  /** Entries of the archive that the survivor lacked, or had differently. */
  readonly archivedCount: number;
  /** The archive's newest readable entry; undefined without an archive. */
  readonly archiveEnd: End | undefined;
  /** What the archive lacks, if that was tolerated. */
  readonly shortfall: string | undefined;
}

/** Applies the entries of survivor and archive. Rejects with BackupError if the archive is unreadable or differs. */
export async function completeLog(
  { state: stored, entries, log }: StoppedLog,
  archived: Archived | undefined,
  parts: LoadParts,
): Promise<Completed> {
  const start = { index: stored.index, term: stored.term };
  const has = ({ index, term }: WalPosition) =>
    (index === start.index ? start.term : entries[index - start.index - 1]?.term) === term;
  let state = stored;
  for (const entry of entries) if (entry.index <= log.commit) await state.apply(entry);
  let archivedCount = 0;
  let shortfall: string | undefined;
  const target = { kind: "newest", tolerates: archived?.tolerates } as const;
  const recording = archived && chooseRecording(archived.recordings, target).recording;
  let archiveEnd = recording?.end;
  if (archived !== undefined && recording !== undefined) {
    if (hasForked(recording, log)) throw contradiction(recording, state.index);
    const end = recording.end!;
    const own = await ownPosition(recording, archived, Math.min(end.index, state.index), state, parts);
    const before = state.index;
    if (end.index <= before) requireSameEnd(recording, own, state);
    // The archive's readable end may lie before a hole that the survivor's own WAL fills.
    const last = end.index < before ? await ownPosition(recording, archived, before, state, parts) : own;
    if (recording.lastIndex > before && await isProvenAt(recording, last!, state, parts)) {
      const onDamage = ({ message }: Error) => parts.log.warn("skipped a damaged chunk", { "error": message });
      for await (const { entries, head } of walkLog(recording.timeline, recording.chunks, last!, onDamage)) {
        for (const entry of entries) {
          if (!has(entry)) archivedCount++;
          await state.apply(entry);
        }
        if (head.last <= end.index) continue;
        archiveEnd = { ...endOf(head), revision: state.revision, ranges: head.ranges ?? [], ms: head.current[2] };
      }
    } else if (end.index > before && !has(end)) requirePlausible(recording, archived, state);
    const reached = (): number => Math.max(state.index, has(end) ? end.index : 0);
    // Load the archive's newest state if its log does not continue from here, as when this member was down for days.
    if (end.index > reached()) {
      const { state: newest } = await stateAt([recording], { kind: "newest", tolerates: "hole" }, parts);
      if (newest.index <= state.index) await newest.close();
      else {
        state = newest;
        archivedCount = newest.index - before;
      }
    }
    const ending = endingAt(recording, reached());
    shortfall = ending.kind === "whole" ? undefined : shortfallText(ending, `revision ${state.revision}`);
    if (shortfall !== undefined && archived.tolerates === undefined) {
      if (state !== stored) await state.close();
      const problem = `the backup continues after the member's WAL, but cannot be read to its end: ${shortfall}`;
      throw new BackupError([problem, READABLE_ADVICE, ALTERNATIVES].join("\n"));
    }
  }
  const { members } = state;
  const rest = has(state) ? entries.filter(({ index }) => index > state.index) : [];
  for (const entry of rest) await state.apply(entry);
  return { state, members, archivedCount, archiveEnd, shortfall };
}

/** Whether a recording has forked from the survivor's log. Failover logs show this even if no entries overlap. */
export function hasForked({ end }: Recording, log: FailoverLog): boolean {
  return end !== undefined && areForked({ ranges: endRangesAt(end.ranges, end), commit: end.index }, log);
}

/** The survivor's committed entry `index`; undefined if its WAL no longer has it. */
async function ownPosition(
  { timeline }: Recording,
  { walDirectory }: Archived,
  index: number,
  state: OfflineState,
  { disk }: LoadParts,
): Promise<ChainPosition | undefined> {
  const cursor = await LogCursor.open({ disk, crypto: timeline.parts.crypto }, [walDirectory], index);
  try {
    const found = await cursor.seek(index, { index: state.index, term: state.term });
    if (typeof found !== "string") return found;
    return index === state.index ? { index, term: state.term, link: NO_LINK } : undefined;
  } finally {
    await cursor.close();
  }
}

/**
 * Checks an archive that has no newer entries than the survivor. Throws if it is of another log, since the survivor may
 * then be stale.
 */
function requireSameEnd(recording: Recording, own: ChainPosition | undefined, state: OfflineState): void {
  const end = recording.end!;
  if (own !== undefined && comparePositions(own, end) === "different") throw contradiction(recording, end.index);
  // Format 1 lacks the digests that identify a log, so compare revisions. Allow one extra revision, because the
  // archiver may have read the revision a moment late.
  if (recording.timeline.isFormat1 && end.revision > state.revision + 1) throw contradiction(recording, end.index);
}

/** Whether the timeline contains the survivor's last committed entry. Throws BackupError if that entry differs. */
async function isProvenAt(
  recording: Recording,
  own: ChainPosition,
  state: OfflineState,
  parts: LoadParts,
): Promise<boolean> {
  const { timeline, chunks, bases } = recording;
  const name = chunks.find(({ first, last }) => first - 1 <= own.index && own.index <= last);
  const chunk = name && await unlessDamaged(timeline.readChunk(name));
  const archived = chunk ? positionIn(timeline, chunk, own.index) : bases.find(({ index }) => index === own.index);
  if (archived === undefined) return false;
  const verdict = comparePositions(own, archived);
  if (verdict === "different") throw contradiction(recording, own.index);
  if (verdict === "same") return true;
  // Without digests that identify the log (link.ts), compare the states themselves.
  if (bases[0].index > own.index) return false;
  const replayed = await replay(recording, { kind: "index", index: own.index }, parts);
  try {
    if (replayed.ending !== undefined) return false;
    if (JSON.stringify(replayed.state.digest()) === JSON.stringify(state.digest())) return true;
    throw contradiction(recording, own.index);
  } finally {
    await replayed.state.close();
  }
}

/**
 * Throws unless terms, revisions and times all show that the archive is newer than the survivor. No entry connects the
 * two, and the archive's state will replace the survivor's.
 */
function requirePlausible(recording: Recording, { recordings, appliedMs }: Archived, state: OfflineState): void {
  const next = recording.bases.find(({ index }) => index > state.index) ?? recording.end!;
  if (next.term < state.term || next.revision < state.revision) throw contradiction(recording, state.index);
  const isRestoredSince = (ms: number) =>
    recordings.some(({ bases }) =>
      bases.some(({ origin }) => origin.ms > ms && (origin.reason === "diverged" || origin.reason === "forced"))
    );
  if (appliedMs !== undefined && appliedMs < next.ms && !isRestoredSince(appliedMs)) return;
  throw new BackupError(
    `timeline ${recording.id} of the backup does not contain entry ${state.index}, the last one that this member has ` +
      `committed, so it cannot be shown to be the same history\n${ALTERNATIVES}`,
  );
}

const ALTERNATIVES =
  "Use --without-archive to keep the member's own data, or restore the backup with `keelson backup restore`.\n" +
  "An earlier timeline may have writes that this member lacks: `keelson backup list` shows where each ends, and\n" +
  "`keelson backup restore --timeline ID` restores one.";

function contradiction({ id }: Recording, index: number): BackupError {
  return new BackupError(
    `timeline ${id} of the backup contradicts what this member has committed at entry ${index}: it is another history ` +
      `of the same cluster ID, from before or after a restore\n${ALTERNATIVES}`,
  );
}
