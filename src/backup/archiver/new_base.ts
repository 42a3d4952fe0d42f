/**
 * Creates a base: copies the member's database to a local file, identifies its last entry in the WAL, and uploads it.
 */

import { endRangesAt, recentRanges, type TermRange } from "../../cluster/membership/mod.ts";
import { BASE_COPY_NAME } from "../../storage/data_directory.ts";
import type { WalMetadata } from "../../storage/wal/mod.ts";
import { readFacts, storePieces } from "../database_file.ts";
import { BackupError } from "../error.ts";
import { encodeManifest, type Manifest, type Origin } from "../format.ts";
import { NO_LINK } from "../link.ts";
import { basePointerName, folderOf, manifestName, pathFrom } from "../names.ts";
import { basesFrom, pointTo, storePointer } from "../pointers.ts";
import type { Observer, ObserverParts, Poll } from "./observer.ts";
import { appliedOf, openCursor, type WalParts } from "./resume.ts";
import type { Timeline } from "../timeline.ts";

export interface BaseParts extends ObserverParts, WalParts {
  /**
   * Returns the failover log (the index range of each Raft term) that the member's data directory records. Default:
   * none is known.
   */
  readonly rangesOf?: (member: WalMetadata) => Promise<readonly TermRange[]>;
}

export interface NewBase {
  /** The manifest, which is not stored yet. The base can be restored only once it is. */
  readonly manifest: Manifest;
  /** The member's status, polled right after its database was copied. */
  readonly poll: Poll;
}

/**
 * Copies the member's database and uploads it as a base backup, except for the manifest, which is returned. Check
 * `spaceLack` first. Rejects with BackupError if the member restarts or has no quorum.
 */
export async function uploadBase(
  parts: BaseParts,
  observer: Observer,
  before: Poll,
  timeline: Timeline,
  origin: Omit<Origin, "ms"> & Partial<Origin>,
): Promise<NewBase> {
  const { disk, source, workDirectory } = parts;
  const path = copyPathOf(parts);
  await disk.makeDirectory(workDirectory);
  await disk.remove(path);
  // Opening the WAL fails if the data directory is another member's. Check that before anything large is copied.
  await (await openCursor(parts, before, Infinity)).close();
  const file = await disk.open(path, { write: true, create: true });
  try {
    await source.saveDatabase(file);
    const facts = await readFacts(file);
    const link = await linkAt(parts, await observer.observe(), facts.index, facts.term);
    // Poll again, to confirm that the member did not restart while its database and its WAL were read.
    const poll = await observer.observeCurrent();
    if (poll.run !== before.run) throw new BackupError("the member restarted while its database was copied");
    const current = poll.moment.note;
    const [, , ms] = current;
    const name = manifestName(timeline.name.folder, facts.index, ms);
    const pieces = await storePieces(timeline, name, file, facts.size).catch(async (error) => {
      await removePieces(timeline, name).catch(() => {});
      throw error;
    });
    const ranges = recentRanges(endRangesAt(await parts.rangesOf?.(poll.status) ?? [], facts));
    return {
      manifest: { name, ...facts, link, ms, current, origin: { ms, ...origin }, pieces, ranges, ...poll.run.members },
      poll,
    };
  } finally {
    await file.close();
    await disk.remove(path);
  }
}

/** Stores the manifest of an uploaded base, which makes the base visible to restores. */
export async function completeBase({ log }: BaseParts, timeline: Timeline, manifest: Manifest): Promise<void> {
  await timeline.store(encodeManifest(timeline.parts.crypto, manifest));
  log.info("stored a base", { "revision": manifest.revision, "entry": manifest.index, "size": manifest.size });
}

/**
 * Like `completeBase`, but also stores two pointers (pointers.ts): one that leads from the preceding base to the new
 * base, and one to the WAL chunk that follows the new base.
 */
export async function completeLaterBase(
  parts: BaseParts,
  timeline: Timeline,
  previous: Manifest,
  manifest: Manifest,
): Promise<void> {
  const { objects } = timeline.parts;
  // Store a pointer for the first entry after the base. A restore begins there, possibly in the middle of a chunk.
  const [chunk] = pathFrom((await timeline.log(previous.index)).chunks, manifest.index);
  if (chunk !== undefined) await pointTo(objects, timeline.name.folder, manifest.index + 1, chunk);
  // The pointer to the new base is stored before its manifest, so that a crash cannot leave a base that no pointer
  // leads to. Readers skip a pointer whose manifest is missing.
  const names = await basesFrom(objects, previous.name);
  if (!names.includes(manifest.name)) await storePointer(objects, basePointerName(names.at(-1)!), manifest);
  await completeBase(parts, timeline, manifest);
}

export function copyPathOf({ workDirectory }: BaseParts): string {
  return `${workDirectory}/${BASE_COPY_NAME}`;
}

/**
 * Returns the link of a WAL entry (the digest that identifies the log up to it), or NO_LINK if the WAL lacks the entry,
 * as after a received snapshot.
 */
async function linkAt(parts: BaseParts, poll: Poll, index: number, term: number): Promise<string> {
  const cursor = await openCursor(parts, poll, index);
  try {
    const found = await cursor.seek(index, appliedOf(poll.status));
    if (typeof found === "string") return NO_LINK;
    if (found.term === term) return found.link;
    throw new BackupError(
      `entry ${index} has term ${term} in the database, and ${found.term} in ${parts.walDirectory}`,
    );
  } finally {
    await cursor.close();
  }
}

export async function removePieces({ parts: { objects } }: Timeline, manifestName: string): Promise<void> {
  for (const { name } of await objects.list(folderOf(manifestName))) await objects.remove(name);
}
