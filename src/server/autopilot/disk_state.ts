/**
 * The autopilot's part of the data directory:
 *
 *   autopilot.json           the disk's ID, its promise or decision (formats.ts); absent until there is one
 *   removed-<id>-<time>/     the data of an earlier membership; it opens as a data directory
 *   removed-...-unused/      the same, if no client ever wrote to it; it does not prevent the founding of a cluster
 */

import { utf8, utf8Text } from "../../base/bytes.ts";
import type { Config } from "../../config/mod.ts";
import type { Clock } from "../../io/clock.ts";
import { readSmallFile, writeAtomically } from "../../io/atomic_file.ts";
import { type Disk, DiskError } from "../../io/disk.ts";
import type { Entropy } from "../../io/entropy.ts";
import type { Logger } from "../../io/log.ts";
import { idText } from "../../cluster/membership/mod.ts";
import { cleanPath } from "../../io/path.ts";
import { AUTOPILOT_RECORD_NAME } from "../../storage/data_directory.ts";
import { LOST_AND_FOUND, syncParent } from "../../storage/path.ts";
import { LogFollower, Wal } from "../../storage/wal/mod.ts";
import { type DiskRecord, parseRecord } from "./formats.ts";

const UNUSED_SUFFIX = "-unused";
export const DATABASE_PATH = "member/snap/db";

export interface DiskStateParts {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly log: Logger;
  readonly config: Pick<Config, "dataDir" | "walDir" | "isWalDirDedicated">;
}

/** Returns undefined if there is no record. Rejects with a DiskError, or with an Error if the record is damaged. */
export async function readRecord(disk: Disk, dataDir: string): Promise<DiskRecord | undefined> {
  const bytes = await readSmallFile(disk, `${dataDir}/${AUTOPILOT_RECORD_NAME}`);
  const record = bytes && parseRecord(utf8Text(bytes));
  if (bytes === undefined || record !== undefined) return record;
  throw new Error(`${dataDir}/${AUTOPILOT_RECORD_NAME} is damaged: remove that file, and start again`);
}

export class DiskState {
  readonly #parts: DiskStateParts;
  readonly #path: string;
  #record: DiskRecord;
  #hasWal = false;
  #lacksWal = false;
  #wasMember = false;

  private constructor(parts: DiskStateParts) {
    this.#parts = parts;
    this.#path = `${parts.config.dataDir}/${AUTOPILOT_RECORD_NAME}`;
    this.#record = this.#fresh();
  }

  /**
   * Loads the autopilot's state from the data directory, and finishes an interrupted `setAside`. Rejects with a
   * DiskError, or with an Error if autopilot.json is damaged.
   */
  static async open(parts: DiskStateParts): Promise<DiskState> {
    const state = new DiskState(parts);
    await state.load();
    return state;
  }

  get record(): DiskRecord {
    return this.#record;
  }

  /** Whether the disk had a WAL when it was last inspected. */
  get hasWal(): boolean {
    return this.#hasWal;
  }

  /** Whether the member has had a WAL that is now missing, or is hidden by the WAL of an earlier identity. */
  get lacksWal(): boolean {
    return this.#lacksWal;
  }

  /** Whether the directory has set-aside data of an earlier membership. Data that was never used does not count. */
  get wasMember(): boolean {
    return this.#wasMember;
  }

  /** Writes the record. The `record` getter returns it only once it is durable. */
  async save(record: DiskRecord): Promise<void> {
    const { disk, config: { dataDir } } = this.#parts;
    await disk.makeDirectory(dataDir);
    await syncParent(disk, cleanPath(dataDir));
    await writeAtomically(disk, this.#path, `${this.#path}.tmp`, utf8(`${JSON.stringify(record)}\n`));
    this.#record = record;
  }

  /** Durably gives up a founding plan. The data directory is then empty again, so an operator can restore into it. */
  async withdraw(): Promise<void> {
    const { disk, config: { dataDir } } = this.#parts;
    await disk.removeDirectory(`${dataDir}/restoring`);
    await disk.remove(this.#path);
    await disk.syncDirectory(dataDir);
    this.#record = { disk: this.#record.disk, stage: "empty" };
  }

  /**
   * Moves the data out of the way, and continues as an empty disk with a new ID. No member may be running on it.
   * `isUnused` means that no client has ever written to the data. Its WAL must then be in the data directory, so that
   * one rename moves the whole member.
   */
  async setAside({ isUnused = false }: { isUnused?: boolean } = {}): Promise<void> {
    const { disk, clock, log, config: { dataDir, walDir, isWalDirDedicated } } = this.#parts;
    await this.#refuseInUse();
    if (this.#record.stage !== "removed") {
      const time = new Date(clock.wallMs()).toISOString().replace(/[-:]|\.\d+/g, "");
      const aside = `removed-${this.#record.disk}-${time}${isUnused ? UNUSED_SUFFIX : ""}`;
      const record: DiskRecord = { disk: this.#record.disk, stage: "removed", aside };
      // The record is saved so that a restart after a crash finishes the moves. For unused data it is not saved, and
      // the restart decides again, because a start without the autopilot may have written to that data by then.
      if (isUnused) this.#record = record;
      else await this.save(record);
    }
    const aside = `${dataDir}/${this.#record.aside}`;
    for (const name of ["backup", "member"]) {
      if (await disk.stat(`${dataDir}/${name}`) === undefined) continue;
      await disk.makeDirectory(aside);
      await disk.rename(`${dataDir}/${name}`, `${aside}/${name}`);
      await disk.syncDirectory(aside);
    }
    const walAside = isWalDirDedicated ? await this.#moveWal(`${cleanPath(walDir)}.${this.#record.aside}`) : undefined;
    if (await disk.stat(aside) !== undefined) {
      log.warn("set the data of this member aside; delete it once it is no longer needed", {
        "path": aside,
        ...walAside !== undefined && { "wal-path": walAside },
      });
    }
    await disk.syncDirectory(dataDir);
    await this.#forget();
  }

  /** Reads the record, and inspects the database and the WAL again. */
  async load(): Promise<void> {
    const { disk, config: { dataDir, walDir } } = this.#parts;
    this.#record = await readRecord(disk, dataDir) ?? this.#record;
    if (this.#record.stage === "removed") return await this.setAside();
    const hasDatabase = await disk.stat(`${dataDir}/${DATABASE_PATH}`) !== undefined;
    const hasFiles = await Wal.exists(disk, walDir);
    const formerId = hasFiles ? await this.#formerOwnerOfWal(hasDatabase) : undefined;
    if (formerId !== undefined && this.#record.stage === "empty") this.#record = { disk: formerId, stage: "begun" };
    this.#hasWal = hasFiles && formerId === undefined;
    const isWalExpected = !this.#hasWal && this.#record.stage !== "decided";
    this.#lacksWal = formerId !== undefined || (isWalExpected && hasDatabase);
    if (this.#lacksWal) await this.#refuseInUse();
    else if (isWalExpected && this.#record.stage === "begun") return await this.#forget();
    this.#wasMember = await this.#hasUsedAside();
  }

  /**
   * Returns the member ID in the WAL if that member's database has already been set aside, and otherwise undefined.
   * This happens if a WAL volume is mounted again afterwards. Its WAL then does not belong to the data directory.
   */
  async #formerOwnerOfWal(hasDatabase: boolean): Promise<string | undefined> {
    const { disk, config: { walDir, isWalDirDedicated } } = this.#parts;
    const asides = isWalDirDedicated ? await this.#listAsides() : [];
    if (asides.length === 0) return undefined;
    const follower = await LogFollower.open(disk, [walDir], Infinity);
    await follower.read(1).finally(() => follower.close());
    const id = follower.metadata && idText(follower.metadata.memberId);
    const isCurrent = hasDatabase && id === this.#record.disk;
    return !isCurrent && asides.some((name) => name.startsWith(`removed-${id}-`)) ? id : undefined;
  }

  /**
   * Throws if another process has locked the database. A second process with another `--wal-dir` would otherwise
   * conclude that the database has lost its WAL.
   */
  async #refuseInUse(): Promise<void> {
    const { disk, config: { dataDir } } = this.#parts;
    const path = `${dataDir}/${DATABASE_PATH}`;
    if (await disk.stat(path) === undefined) return;
    const file = await disk.open(path, { write: true, awaitsUnlock: true });
    const isFree = await file.tryLock().finally(() => file.close());
    if (!isFree) throw new Error(`another process uses the data directory ${dataDir}: give each member its own`);
  }

  async #forget(): Promise<void> {
    const { disk, config: { dataDir } } = this.#parts;
    await disk.remove(this.#path);
    await disk.syncDirectory(dataDir);
    this.#record = this.#fresh();
    this.#hasWal = this.#lacksWal = false;
    this.#wasMember = await this.#hasUsedAside();
  }

  async #hasUsedAside(): Promise<boolean> {
    return (await this.#listAsides()).some((name) => !name.endsWith(UNUSED_SUFFIX));
  }

  async #listAsides(): Promise<string[]> {
    const { disk, config: { dataDir } } = this.#parts;
    const names = await disk.stat(dataDir) === undefined ? [] : await disk.list(dataDir);
    return names.filter((name) => name.startsWith("removed-"));
  }

  /**
   * Moves the WAL file by file, since its directory may be a link or have another owner. Returns undefined if the
   * directory is empty.
   */
  async #moveWal(target: string): Promise<string | undefined> {
    const { disk, config: { walDir } } = this.#parts;
    const names = await disk.stat(walDir) === undefined ? [] : await disk.list(walDir);
    const files = names.filter((name) => name !== LOST_AND_FOUND);
    if (files.length === 0) return undefined;
    try {
      await disk.makeDirectory(target);
      await syncParent(disk, target);
      for (const name of files) await disk.rename(`${walDir}/${name}`, `${target}/${name}`);
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      throw new Error(
        `cannot set the WAL of this removed member aside (${error.message}): move the files out of ${walDir}`,
      );
    }
    await disk.syncDirectory(target);
    await disk.syncDirectory(walDir);
    return target;
  }

  /**
   * Returns a record with a new random ID. Its top bit is clear and its lowest set, which avoids Raft's reserved IDs.
   */
  #fresh(): DiskRecord {
    const random = new DataView(this.#parts.entropy.fill(new Uint8Array(8)).buffer).getBigUint64(0);
    return { disk: idText(random >> 1n | 1n), stage: "empty" };
  }
}
