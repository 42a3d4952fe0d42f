/** Finds every object of an archive whose content is ever read, for work that concerns the keys of all of them. */

import type { Objects, StoredObject } from "../io/objects.ts";
import { Archive } from "./archive.ts";
import { ARCHIVE_NAME, entryPointerName, HEADS, TIMELINE_POINTERS } from "./names.ts";
import { readRecordings } from "./recording.ts";
import type { ArchiveParts } from "./timeline.ts";

/** The objects of one batch are in memory together. A larger object is a batch by itself. */
const BATCH_COUNT_MAX = 16;
const BATCH_SIZE_MAX = 16 * 1024 * 1024;

/**
 * Returns the names of the objects in batches. Some may not exist. It leaves out archive.json, and the objects of which
 * only the names are used: those of `verify` and of rotations.
 */
export async function takeInventory(parts: ArchiveParts): Promise<string[][]> {
  const sizes = new Map<string, number>();
  const add = (found: readonly StoredObject[]): void => found.forEach(({ name, size }) => sizes.set(name, size));
  // A listing may omit objects, so this adds all that a restore finds through pointers, and the pointers themselves.
  const archive = new Archive({ ...parts, objects: noting(parts.objects, (object) => add([object])) });
  for (const { timeline, bases, chunks } of await readRecordings(archive)) {
    add(bases.flatMap(({ pieces }) => pieces));
    add(chunks.flatMap((chunk) => [chunk, { name: entryPointerName(timeline.name.folder, chunk.first), size: 0 }]));
  }
  for (const folder of [HEADS, TIMELINE_POINTERS]) add(await parts.objects.list(folder));
  for (const timeline of await archive.timelines()) {
    for (const part of ["base/", "log/", "entries/"] as const) add(await timeline.list(part));
  }
  sizes.delete(ARCHIVE_NAME);
  return batchesOf(sizes);
}

/** Runs `work` on all names of a batch at once. It rejects only after all have ended, so that no write is left behind. */
export async function forEachIn(batch: readonly string[], work: (name: string) => Promise<void>): Promise<void> {
  const results = await Promise.allSettled(batch.map(work));
  for (const result of results) if (result.status === "rejected") throw result.reason;
}

/** Returns a view of `objects` that reports each object that is read. */
function noting(objects: Objects, onRead: (object: StoredObject) => void): Objects {
  return {
    address: objects.address,
    create: (name, data) => objects.create(name, data),
    replace: (name, data) => objects.replace(name, data),
    list: (prefix, after, countMax) => objects.list(prefix, after, countMax),
    folders: (prefix) => objects.folders(prefix),
    remove: (name) => objects.remove(name),
    async read(name, sizeMax) {
      const data = await objects.read(name, sizeMax);
      if (data !== undefined) onRead({ name, size: data.length });
      return data;
    },
  };
}

function batchesOf(sizes: ReadonlyMap<string, number>): string[][] {
  const batches: string[][] = [];
  let batchSize = Infinity;
  for (const [name, size] of sizes) {
    if (batchSize + size > BATCH_SIZE_MAX || batches.at(-1)!.length === BATCH_COUNT_MAX) {
      batches.push([]);
      batchSize = 0;
    }
    batches.at(-1)!.push(name);
    batchSize += size;
  }
  return batches;
}
