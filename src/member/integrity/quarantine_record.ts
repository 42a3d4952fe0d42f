/**
 * The files that a quarantine leaves in `member/snap`. `db.quarantine` is one line of JSON, with times in milliseconds
 * since 1970:
 *
 *     {"foundMs":1766602707000,"previousMs":0,"isOver":false,"copy":1}
 *
 * A quarantine for damage adds `"lost":[{"main":7,"sub":0,"checksum":3735928559}]`. Databases that were found to differ
 * are kept as `db.diverged`, `db.diverged.2` and so on. Only an operator deletes them.
 */
import type { Disk } from "../../io/disk.ts";
import type { Common } from "../common/mod.ts";
import { readJsonFile, writeJsonFile } from "./json_file.ts";

/** A value that could not be read: its revision, and the checksum with which it was written. */
export interface LostValue {
  readonly main: number;
  readonly sub: number;
  readonly checksum: number;
}

/** Maximum lost values that a record lists. Others are found again by the next read or rewrite. */
export const LOST_VALUES_MAX = 48;
/** Maximum copies of diverged databases, each of full size. At the limit, self-repair waits until one is deleted. */
export const DIVERGED_COPIES_MAX = 5;

export interface QuarantineRecord {
  /** When the member's data was found to differ; 0: never. */
  readonly foundMs: number;
  /** The `foundMs` of the previous quarantine; 0 if there was none. */
  readonly previousMs: number;
  /** The quarantine has ended. */
  readonly isOver: boolean;
  /** The number in the file name of the database copy that is kept for this quarantine; 0 if none is chosen yet. */
  readonly copy: number;
  /** The unreadable values. Set only if the quarantine is for damage, and the data is not known to differ. */
  readonly lost?: readonly LostValue[] | undefined;
}

const NO_QUARANTINE: QuarantineRecord = { foundMs: 0, previousMs: 0, isOver: true, copy: 0 };

/** The record assumed if the file is damaged. It makes the member verify its data before it serves. */
const UNREADABLE: QuarantineRecord = { foundMs: 0, previousMs: 0, isOver: false, copy: 0 };

const NAME = "db.quarantine";

export class QuarantineFile {
  readonly #parts: Common;
  #writing: Promise<void> = Promise.resolve();
  record: QuarantineRecord = NO_QUARANTINE;

  constructor(parts: Common) {
    this.#parts = parts;
  }

  /** Reads the record as it was when the process started. Rejects with DiskError. */
  async load(): Promise<void> {
    const { options: { disk }, directory: { snapshots } } = this.#parts;
    if (snapshots.hadAtStart(NAME)) this.record = await readQuarantine(disk, snapshots.path);
  }

  /**
   * Changes the record in memory at once, and writes it after earlier writes. A failed write is only logged, since the
   * running member uses the record in memory.
   */
  update(change: Partial<QuarantineRecord>): Promise<void> {
    const { options: { disk }, directory: { snapshots }, log } = this.#parts;
    this.record = { ...this.record, ...change };
    this.#writing = this.#writing.then(() => writeJsonFile(disk, snapshots.path, NAME, this.record));
    return this.#writing = this.#writing.catch(({ message: error }) =>
      log.warn("cannot record the quarantine state; after a restart it is found by the next comparison", { error })
    );
  }

  settled(): Promise<void> {
    return this.#writing;
  }

  async canKeepCopy(): Promise<boolean> {
    return await this.#copyNumber() > 0;
  }

  /**
   * Hard-links the database, and returns true if that was done now. The name is recorded first, so that a restart makes
   * no second copy. A file system without hard links is no reason to stay in quarantine.
   */
  async keepCopy(): Promise<boolean> {
    const { options: { disk }, directory, log } = this.#parts;
    const copy = await this.#copyNumber();
    const path = this.#pathOf(copy);
    if (copy !== this.record.copy) await this.update({ copy });
    try {
      if (copy === 0 || await disk.stat(path) !== undefined) return false;
      await disk.link(directory.database.path, path);
      await disk.syncDirectory(directory.snapshots.path);
      log.info("kept the diverged database", { path });
      return true;
    } catch (error) {
      log.warn("cannot keep the diverged database", { path, "error": (error as Error).message });
      return false;
    }
  }

  /** The number of this quarantine's copy, or else a free one; 0 if none is free. */
  async #copyNumber(): Promise<number> {
    const { disk } = this.#parts.options;
    if (this.record.copy > 0) return this.record.copy;
    for (let copy = 1; copy <= DIVERGED_COPIES_MAX; copy++) if (!await disk.stat(this.#pathOf(copy))) return copy;
    return 0;
  }

  #pathOf(copy: number): string {
    return `${this.#parts.directory.snapshots.path}/db.diverged${copy === 1 ? "" : `.${copy}`}`;
  }
}

/** Reads the record in a `snap` directory. Rejects with DiskError. */
export async function readQuarantine(disk: Disk, directory: string): Promise<QuarantineRecord> {
  if (await disk.stat(`${directory}/${NAME}`) === undefined) return NO_QUARANTINE;
  const { foundMs, previousMs, isOver, copy = 0, lost } = await readJsonFile(disk, `${directory}/${NAME}`) ?? {};
  const isSound = [foundMs, previousMs, copy].every(Number.isFinite) && typeof isOver === "boolean" &&
    (lost === undefined || (Array.isArray(lost) && lost.every(isLostValue)));
  return isSound ? { foundMs, previousMs, isOver, copy, lost } as QuarantineRecord : UNREADABLE;
}

function isLostValue(value: Partial<LostValue> | null): boolean {
  return [value?.main, value?.sub, value?.checksum].every(Number.isFinite);
}
