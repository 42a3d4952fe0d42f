/** Uploads a database to an archive, and downloads one, through a local file. An archived database is called a base. */

import { type Disk, DiskError, type File } from "../io/disk.ts";
import type { Logger } from "../io/log.ts";
import { OfflineState, openNameless, readMeta, type StateDigest } from "../member/mod.ts";
import { mainOfKey } from "../state/mvcc/mod.ts";
import { BoltDatabase, BoltError } from "../storage/bolt/mod.ts";
import { DataDirectoryError } from "../storage/error.ts";
import { DamagedObjectError } from "./error.ts";
import type { Manifest } from "./format.ts";
import type { Piece, Timeline } from "./timeline.ts";

/** Bytes of the database in one object. */
const PIECE_SIZE = 16 * 1024 * 1024;

/** The fields of a manifest that are read from the database itself. */
export type DatabaseFacts = Pick<
  Manifest,
  "index" | "term" | "revision" | "compactRevision" | "storageVersion" | "size"
>;

const KEY_BUCKET = new TextEncoder().encode("key");

/** Reads the consistent index, term, revisions, storage version and size of a database file. Rejects with BoltError. */
export async function readFacts(file: File): Promise<DatabaseFacts> {
  const database = await BoltDatabase.open(file);
  const meta = await readMeta(database);
  const last = await (await database.bucket(KEY_BUCKET))?.lastKey();
  const compactRevision = Math.max(0, meta.scheduledCompactRevision, meta.finishedCompactRevision);
  return {
    index: meta.index,
    term: meta.term,
    revision: Math.max(1, compactRevision, last === undefined ? 0 : mainOfKey(last, 0)),
    compactRevision,
    storageVersion: meta.storageVersion,
    size: database.size,
  };
}

/** The facts of a database that another process may be writing; undefined if it cannot be read. */
export async function peekFacts(disk: Disk, path: string): Promise<DatabaseFacts | undefined> {
  let file: File | undefined;
  try {
    return await readFacts(file = await disk.open(path));
  } catch (error) {
    if (error instanceof BoltError || error instanceof DiskError || error instanceof DataDirectoryError) {
      return undefined;
    }
    throw error;
  } finally {
    await file?.close();
  }
}

/** Stores the first `size` bytes of a database. They count as a base once the manifest is stored. */
export async function storePieces(
  timeline: Timeline,
  manifestName: string,
  file: File,
  size: number,
): Promise<Piece[]> {
  const pieces: Piece[] = [];
  for (let position = 0; position < size; position += PIECE_SIZE) {
    const data = new Uint8Array(Math.min(PIECE_SIZE, size - position));
    await readFully(file, data, position);
    pieces.push(await timeline.storePiece(manifestName, data));
  }
  return pieces;
}

/** Reports the progress of reading or writing the files that were wrapped with `watch`. */
export interface LoadProgress {
  watch(file: File): File;
  reading<T>(what: string, total: number, work: () => Promise<T>): Promise<T>;
  writing<T>(what: string, total: number, work: () => Promise<T>): Promise<T>;
}

const NO_PROGRESS: LoadProgress = {
  watch: (file) => file,
  reading: (_what, _total, work) => work(),
  writing: (_what, _total, work) => work(),
};

export interface LoadParts {
  readonly disk: Disk;
  readonly log: Logger;
  /**
   * The path at which temporary files are created. It must be unpredictable, because all users may write to its
   * directory.
   */
  readonly temporaryPath: string;
  readonly progress?: LoadProgress;
}

/** Downloads and loads a base. The caller closes it. Rejects with DamagedObjectError if it contradicts its manifest. */
export async function loadBase(timeline: Timeline, manifest: Manifest, parts: LoadParts): Promise<OfflineState> {
  const { disk, log, temporaryPath: path, progress = NO_PROGRESS } = parts;
  const file = progress.watch(await openNameless(disk, path, manifest.size));
  try {
    await progress.writing("fetching the base", manifest.size, async () => {
      let position = 0;
      for (const piece of manifest.pieces) {
        await file.write(await timeline.readPiece(piece), position);
        position += piece.size;
      }
    });
    const database = await BoltDatabase.open(file);
    const { index, term } = await readMeta(database);
    if (index !== manifest.index || term !== manifest.term) {
      throw new BoltError(path, undefined, `it holds the state after entry ${index}`);
    }
    const spill = { disk, path };
    return await progress.reading("loading the base", database.size, () => OfflineState.adopt(database, log, spill));
  } catch (error) {
    await file.close();
    if (!(error instanceof BoltError) && !(error instanceof DataDirectoryError)) throw error;
    throw new DamagedObjectError(manifest.name, error.message, { cause: error });
  }
}

/** The digest of the state of a base, and of the entries that were applied to it. */
export function digestOf(state: OfflineState, base: Manifest, parts: LoadParts): Promise<StateDigest> {
  return (parts.progress ?? NO_PROGRESS).reading("hashing", base.size, () => Promise.resolve(state.digest()));
}

async function readFully(file: File, target: Uint8Array, position: number): Promise<void> {
  for (let done = 0; done < target.length;) {
    const count = await file.read(target.subarray(done), position + done);
    if (count === 0) throw new BoltError(file.path, undefined, "the file ends while it is read");
    done += count;
  }
}
