/**
 * Finds the end of a timeline (the backup of one Raft log), and proves that a member's WAL is the same log before more
 * chunks (batches of WAL entries) are appended.
 */

import { endRangesAt, idText } from "../../cluster/membership/mod.ts";
import type { WalPosition } from "../../storage/wal/mod.ts";
import { Discontinuity } from "./discontinuity.ts";
import { BackupError, unlessDamaged } from "../error.ts";
import { endOf, type Tools } from "../format.ts";
import type { HeldLogParts } from "./held_log.ts";
import { type ChainPosition, comparePositions } from "../link.ts";
import { LogCursor } from "../log_cursor.ts";
import type { Poll } from "./observer.ts";
import type { MemberStatus } from "./source.ts";
import type { Timeline } from "../timeline.ts";
import { type ChunkName, pathFrom } from "../names.ts";
import { pointTo } from "../pointers.ts";
import { type TimelineEnd, Writer } from "./writer.ts";

/** The maximum number of chunks at a timeline's end that are compared with the WAL before the backup resumes. */
const COMPARED_MAX = 8;

export type WalParts = Tools & Pick<HeldLogParts, "disk" | "walDirectory">;

export interface FoundEnd {
  readonly end: TimelineEnd;
  /**
   * The end positions of recent chunks other than the last, in order. They are compared with the WAL too, because a
   * clone of the cluster may have stored one of them.
   */
  readonly others: readonly ChainPosition[];
  /** The last two chunks that lead to `end`. Their archiver may have exited before it stored their pointers. */
  readonly lastChunks: readonly ChunkName[];
}

/**
 * Finds the end of a timeline. Chunks after `sinceIndex` have yet to be compared with the WAL. Rejects with
 * Discontinuity, or with the error of a damaged object.
 */
export async function findEnd(timeline: Timeline, sinceIndex: number): Promise<FoundEnd> {
  const base = (await timeline.bases()).at(-1);
  if (base === undefined) throw new Discontinuity("damage", `timeline ${timeline.name.id} has no readable base`);
  const { chunks, heartbeats, lastName, missingIndex } = await timeline.log(base.index);
  const path = pathFrom(chunks, base.index);
  const last = path.at(-1);
  const index = last?.last ?? base.index;
  if (missingIndex > index || [...chunks, ...heartbeats].some(({ last }) => last > index)) {
    throw new Discontinuity("damage", `entry ${index + 1} is missing in timeline ${timeline.name.id}`);
  }
  const head = last && (await timeline.readChunk(last)).head;
  const beat = heartbeats.findLast((beat) => beat.last === index);
  const heartbeat = beat && await unlessDamaged(timeline.readHeartbeat(beat));
  const recent = chunks.filter((chunk) => chunk !== last && chunk.last > Math.min(sinceIndex, (last?.first ?? 0) - 1))
    .sort((a, b) => a.last - b.last).slice(-COMPARED_MAX);
  const others: ChainPosition[] = [];
  for (const chunk of recent) others.push(endOf(await timeline.readHead(chunk)));
  const position = head === undefined ? { index, term: base.term, link: base.link } : endOf(head);
  const note = (heartbeat ?? head ?? base).current;
  const end: TimelineEnd = {
    timeline,
    base,
    logSize: path.reduce((sum, { size }) => sum + size, 0),
    position,
    ranges: endRangesAt(head?.ranges ?? base.ranges ?? [], position),
    revision: head?.notes.at(-1)?.[1] ?? base.revision,
    vouched: { note, epoch: undefined, stored: note[0] < index ? head?.notes.at(-1) : undefined },
    breaks: heartbeat?.breaks ?? [],
    heartbeat: beat,
    lastName,
  };
  return { end, others, lastChunks: path.slice(-2) };
}

/** Returns a writer at the end of the timeline. `poll` must be newer than `end`. Rejects with Discontinuity. */
export async function resume(
  parts: WalParts,
  { end, others, lastChunks }: FoundEnd,
  poll: Poll,
): Promise<Writer> {
  const { status, run } = poll;
  const { position, timeline: { name: { id, folder }, parts: { objects } } } = end;
  if (status.isCurrent && status.appliedIndex < position.index) {
    throw new Discontinuity(
      "diverged",
      `the cluster is at entry ${status.appliedIndex}, timeline ${id} at ${position.index}`,
    );
  }
  const cursor = await openCursor(parts, poll, (others[0] ?? position).index);
  try {
    for (const expected of [...others, position]) {
      const found = await cursor.seek(expected.index, appliedOf(status));
      if (found === "ahead") {
        const message = `the WAL does not reach entry ${expected.index} of timeline ${id}`;
        if (status.appliedIndex <= position.index) throw new Discontinuity("behind", message);
        throw new Discontinuity("late", message, expected.index);
      }
      const verdict = found === "gone" ? "unknown" : comparePositions(found, expected);
      if (verdict === "different") {
        throw new Discontinuity("diverged", `entry ${expected.index} differs from timeline ${id}`);
      }
      if (verdict === "unknown" && expected === position) {
        throw new Discontinuity("gap", `the WAL no longer has entry ${expected.index}, where timeline ${id} ends`);
      }
    }
    for (const chunk of lastChunks) await pointTo(objects, folder, chunk.first, chunk);
    return new Writer(run, cursor, end);
  } catch (error) {
    await cursor.close();
    throw error;
  }
}

/** Opens the member's WAL for reading from entry `index`. Rejects with BackupError if the WAL is another member's. */
export async function openCursor(parts: WalParts, { status, run }: Poll, index: number): Promise<LogCursor> {
  await run.held.dropUnlessContinued();
  const cursor = await LogCursor.open(parts, [run.held.directory, parts.walDirectory], index);
  const { metadata } = cursor;
  if (metadata?.clusterId === status.clusterId && metadata.memberId === status.memberId) return cursor;
  await cursor.close();
  throw new BackupError(
    `the WAL in ${parts.walDirectory} does not belong to member ${
      idText(status.memberId)
    } of cluster ${run.cluster}, ` +
      "which responds at the endpoint: --data-dir and --endpoints must name the same member",
  );
}

export function appliedOf({ appliedIndex, term }: MemberStatus): WalPosition {
  return { index: appliedIndex, term };
}
