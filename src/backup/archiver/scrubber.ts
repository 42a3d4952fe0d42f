/**
 * Checks that intact WAL chunks lead from the newest base (database copy) to the end of a timeline. Missing and empty
 * objects show in listings. Other damage shows only when an object is read, so each check also reads a few, in
 * rotation, within a fixed budget.
 */

import { DamagedObjectError } from "../error.ts";
import type { Manifest } from "../format.ts";
import { folderOf, pathFrom } from "../names.ts";
import type { Timeline } from "../timeline.ts";

/** One check reads at most this many objects, and on average this many bytes. */
const READS_MAX = 8;
const READ_SIZE = 1024 * 1024;
/**
 * The number of checks between two listings of the WAL chunks after the base backup. The chunks are also listed
 * whenever a new pass over all objects begins.
 */
const LISTING_PERIOD = 10;

interface Read {
  readonly size: number;
  readonly read: () => Promise<unknown>;
}

export class Scrubber {
  readonly base: Manifest;
  readonly #timeline: Timeline;
  /** The remaining reads of this rotation, in reverse order. */
  #reads: Read[] = [];
  #budgetSize = 0;
  #checkCount = 0;

  constructor(timeline: Timeline, base: Manifest) {
    this.#timeline = timeline;
    this.base = base;
  }

  /** Verifies the next few objects of the backup by reading them. Rejects if an object is damaged or missing. */
  async check(lastIndex: number): Promise<void> {
    const isDone = this.#reads.length === 0;
    const pieces = await this.#listBase();
    if (this.#checkCount++ % LISTING_PERIOD === 0 || isDone) {
      const chunks = await this.#listLog(lastIndex);
      if (isDone) this.#reads = [...pieces, ...chunks].reverse();
    }
    this.#budgetSize = Math.min(this.#budgetSize + READ_SIZE, READ_SIZE);
    for (let count = 0; count < READS_MAX && this.#budgetSize > 0 && this.#reads.length > 0; count++) {
      const { size, read } = this.#reads.at(-1)!;
      await read();
      this.#reads.pop();
      this.#budgetSize -= size;
    }
  }

  async #listBase(): Promise<Read[]> {
    const timeline = this.#timeline;
    const { name, pieces } = this.base;
    const sizes = new Map((await timeline.parts.objects.list(folderOf(name))).map(({ name, size }) => [name, size]));
    for (const { name: unlisted, size } of [this.base, ...pieces].filter(({ name }) => !sizes.has(name))) {
      if (await timeline.parts.objects.read(unlisted, 1) === undefined) break;
      timeline.warnOfUnlisted(unlisted);
      sizes.set(unlisted, size);
    }
    return [
      readOf(name, sizes.get(name), () => timeline.readManifest(name)),
      ...pieces.map((piece) => readOf(piece.name, sizes.get(piece.name), () => timeline.readPiece(piece))),
    ];
  }

  async #listLog(lastIndex: number): Promise<Read[]> {
    const timeline = this.#timeline;
    const { chunks, unlisted } = await timeline.log(this.base.index);
    const path = pathFrom(chunks, this.base.index);
    const omitted = unlisted.find(({ last }) => last <= lastIndex);
    if (omitted !== undefined) timeline.warnOfUnlisted(omitted.name);
    const reached = path.at(-1)?.last ?? this.base.index;
    if (reached < lastIndex) {
      throw new DamagedObjectError(`${timeline.name.folder}/log`, `entry ${reached + 1} is missing`);
    }
    return path.map((chunk) => readOf(chunk.name, chunk.size, () => timeline.readChunk(chunk)));
  }
}

function readOf(name: string, size: number | undefined, read: Read["read"]): Read {
  if (!size) throw new DamagedObjectError(name, size === 0 ? "it is empty" : "it is missing");
  return { size, read };
}
