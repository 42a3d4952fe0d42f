import { expect, test } from "bun:test";
import { History, HISTORY_CHUNK_ROWS } from "../../../src/state/mvcc/history.ts";
import { TOMBSTONE } from "../../../src/state/mvcc/history_chunk.ts";
import { writeFrame } from "../../../src/state/mvcc/record.ts";
import { SlabPool } from "../../../src/base/memory/slab_pool.ts";
import { FRESH, Slabs } from "../../../src/state/mvcc/slab.ts";
import { Random } from "./support.ts";

const CHUNKS = 5;
const BLOCKS = HISTORY_CHUNK_ROWS / 128;

/** A history of keys that are written again and again, with a plain list of the rows of each. */
class World {
  readonly slabs = new Slabs(new SlabPool(1 << 16));
  readonly history = new History(this.slabs);
  readonly rows: number[][] = [[], [], [], []];

  write(key: number, main: number): void {
    this.slabs.reserve(2, FRESH);
    writeFrame(this.slabs.buffers[this.slabs.slab], this.slabs.offset, 0);
    const previous = this.rows[key].at(-1) ?? 0;
    const row = this.history.append(
      main,
      0,
      main % 7 === 0 ? TOMBSTONE : 0,
      previous,
      this.slabs.slab,
      this.slabs.offset,
    );
    if (previous > 0) this.history.end(previous, main);
    this.rows[key].push(row);
  }

  /** Removes what a compaction removes, up to some row: it may be half done. */
  compact(revision: number, endRow: number): void {
    const { history } = this;
    for (let chunk = history.chunkFrom(1); chunk !== undefined; chunk = history.chunkFrom(history.chunkEnd(chunk))) {
      for (let position = 0; position < chunk.count; position++) {
        if (chunk.isRemoved(position) || chunk.endsAt(position) > revision || chunk.rowAt(position) >= endRow) continue;
        history.remove(chunk, position);
      }
      history.tidy(chunk);
    }
  }

  check(key: number, revision: number): void {
    const { history, rows } = this;
    history.steps = 0;
    const found = history.rowAtRevision(rows[key].at(-1)!, revision);
    expect(found).toBe(rows[key].findLast((row) => row <= revision) ?? 0);
    expect(history.steps).toBeLessThanOrEqual(CHUNKS + BLOCKS + 128);
  }
}

for (let seed = 1; seed <= 4; seed++) {
  test(`a key's row at any revision is found in few hops, however often it was written, seed ${seed}`, () => {
    const random = new Random(seed);
    const world = new World();
    const end = CHUNKS * HISTORY_CHUNK_ROWS;
    // Row ids are revisions here. One key has nearly all rows, one some, the others few.
    for (let main = 1; main < end; main++) {
      const dice = random.below(1000);
      world.write(main <= 4 ? main - 1 : dice < 900 ? 0 : dice < 990 ? 1 : dice < 999 ? 2 : 3, main);
    }
    for (let i = 0; i < 2000; i++) world.check(random.below(4), random.below(end));
    let compacted = 0;
    for (let round = 0; round < 4; round++) {
      compacted += random.below(end - compacted);
      world.compact(compacted, random.below(end));
      for (let i = 0; i < 1000; i++) world.check(random.below(4), compacted + random.below(end - compacted));
      world.compact(compacted, end);
      for (let i = 0; i < 1000; i++) world.check(random.below(4), compacted + random.below(end - compacted));
    }
  });
}
