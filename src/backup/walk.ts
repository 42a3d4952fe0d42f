/**
 * Reads a timeline's archived WAL chunks in order from a given position, with read-ahead. Each chunk is checked against
 * the digest of the log before it (link.ts).
 */

import type { Entry } from "../cluster/raft/mod.ts";
import { DamagedObjectError, isDamage } from "./error.ts";
import { type Chunk, type ChunkHead, endOf, startOf } from "./format.ts";
import { type ChainPosition, comparePositions, positionAfter } from "./link.ts";
import { type ChunkName, pathFrom } from "./names.ts";
import type { Timeline } from "./timeline.ts";

/** Chunks that are requested ahead of the one being applied. */
const READS_AHEAD = 6;

/** Entries that follow a position without a gap. */
export interface Stretch {
  readonly previous: ChainPosition;
  readonly entries: readonly Entry[];
  /** The head of the chunk that ends with these entries. */
  readonly head: ChunkHead;
}

/**
 * Yields the entries after `from`, and ends at the first entry that no intact chunk contains. An unusable chunk is
 * skipped if others contain the same entries. `chunks` are sorted by their first entry.
 */
export async function* walkLog(
  timeline: Timeline,
  chunks: readonly ChunkName[],
  from: ChainPosition,
  onDamage: (error: Error) => void,
): AsyncGenerator<Stretch> {
  const reads = new Map<ChunkName, Promise<Chunk>>();
  let usable = chunks;
  let position = from;
  let path = pathFrom(usable, position.index);
  for (let step = 0; step < path.length;) {
    for (const chunk of path.slice(step, step + READS_AHEAD)) {
      if (reads.has(chunk)) continue;
      const read = timeline.readChunk(chunk);
      // The error is handled when the chunk's turn comes.
      read.catch(() => {});
      reads.set(chunk, read);
    }
    const next = path[step++];
    let chunk: Chunk;
    try {
      chunk = await reads.get(next)!;
      if (comparePositions(positionIn(timeline, chunk, position.index), position) === "different") {
        throw new DamagedObjectError(next.name, `it belongs to another history than entry ${position.index}`);
      }
    } catch (error) {
      if (!isDamage(error)) throw error;
      onDamage(error);
      usable = usable.filter((other) => other !== next);
      path = pathFrom(usable, position.index);
      step = 0;
      continue;
    } finally {
      reads.delete(next);
    }
    const { head, entries } = chunk;
    yield { previous: position, entries: entries.slice(position.index - head.first + 1), head };
    position = endOf(head);
  }
}

/** The position of entry `index`, which is in the chunk or right before it. */
export function positionIn(timeline: Timeline, { head, entries }: Chunk, index: number): ChainPosition {
  return positionAfter(timeline.parts.crypto, startOf(head), entries.slice(0, index - head.first + 1));
}
