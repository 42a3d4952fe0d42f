/**
 * What a member remembers of its quarantine, in `snap/db.quarantine`: one line of JSON, in milliseconds since 1970.
 *
 *     {"foundMs":1766602707000,"previousMs":0,"isOver":false,"copy":1}
 *
 * A quarantine for damage adds `"lost":[{"main":7,"sub":0,"checksum":3735928559}]`.
 */
import type { Disk } from "../../io/disk.ts";
import type { SnapshotDirectory } from "../../storage/snapshot_directory.ts";
import { readJsonFile, writeJsonFile } from "./json_file.ts";

/** A value that could not be read: its revision, and the checksum with which it was written. */
export interface LostValue {
  readonly main: number;
  readonly sub: number;
  readonly checksum: number;
}

/** Lost values that a record lists. Others are found again by the next read or rewrite. */
export const LOST_VALUES_MAX = 48;

export interface QuarantineRecord {
  /** When the member's data was found to differ; 0: never. */
  readonly foundMs: number;
  /** The time before that; 0: there was none. */
  readonly previousMs: number;
  /** It has been put right since. */
  readonly isOver: boolean;
  /** The number under which the database of this quarantine is kept (see Evidence); 0: none is chosen yet. */
  readonly copy: number;
  /** Present if the state is not known to differ from that of the others, but these values of it cannot be read. */
  readonly lost?: readonly LostValue[] | undefined;
}

export const NO_QUARANTINE: QuarantineRecord = { foundMs: 0, previousMs: 0, isOver: true, copy: 0 };

/** Somebody was writing here. The member looks for itself whether its data differs. */
const UNREADABLE: QuarantineRecord = { foundMs: 0, previousMs: 0, isOver: false, copy: 0 };

const NAME = "db.quarantine";

export class QuarantineFile {
  readonly #disk: Disk;
  readonly #directory: SnapshotDirectory;

  constructor(disk: Disk, directory: SnapshotDirectory) {
    this.#disk = disk;
    this.#directory = directory;
  }

  /** As it was when the process started. Rejects with DiskError. */
  async read(): Promise<QuarantineRecord> {
    if (!this.#directory.hadAtStart(NAME)) return NO_QUARANTINE;
    return await readRecord(this.#disk, this.#directory.path);
  }

  /** Durable once it resolves. Rejects with DiskError; the file is then as it was, or as it was to be. */
  write(record: QuarantineRecord): Promise<void> {
    return writeJsonFile(this.#disk, this.#directory.path, NAME, record);
  }
}

/** For offline tools: the values that the member of this `snap` directory has found damaged. Rejects with DiskError. */
export async function lostValuesIn(disk: Disk, directory: string): Promise<readonly LostValue[]> {
  if (await disk.stat(`${directory}/${NAME}`) === undefined) return [];
  return (await readRecord(disk, directory)).lost ?? [];
}

async function readRecord(disk: Disk, directory: string): Promise<QuarantineRecord> {
  const { foundMs, previousMs, isOver, copy = 0, lost } = await readJsonFile(disk, `${directory}/${NAME}`) ?? {};
  const isSound = [foundMs, previousMs, copy].every(Number.isFinite) && typeof isOver === "boolean" &&
    (lost === undefined || (Array.isArray(lost) && lost.every(isLostValue)));
  return isSound ? { foundMs, previousMs, isOver, copy, lost } as QuarantineRecord : UNREADABLE;
}

function isLostValue(value: Partial<LostValue> | null): boolean {
  return [value?.main, value?.sub, value?.checksum].every(Number.isFinite);
}
