/**
 * `member/history`: an IncarnationRecord as one line of JSON. etcd ignores the file. A directory without it, or with a
 * damaged one, is known by its cluster ID alone.
 *
 * A member whose data conflicts with its cluster's is on hold. An operator resolves that by creating the empty file
 * `member/resolve-keep` or `member/resolve-discard`. The member acts on it and removes it, so it may be running
 * meanwhile, and only the member ever moves its data.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import {
  type Incarnation,
  type IncarnationRecord,
  isHold,
  isIncarnation,
  isSameIncarnation,
  type Resolution,
} from "../../cluster/membership/mod.ts";
import { writeAtomically } from "../../io/atomic_file.ts";
import type { Disk } from "../../io/disk.ts";
import { readJsonFile, RecordFile } from "../integrity/mod.ts";

const NAME = "history";
const RESOLUTIONS: readonly Resolution[] = ["keep", "discard"];

/** The file `member/history`. All methods reject with DiskError. */
export class IncarnationFile extends RecordFile<IncarnationRecord> {
  readonly #disk: Disk;
  readonly #directory: string;

  private constructor(disk: Disk, directory: string, record: IncarnationRecord) {
    super(disk, directory, NAME, record);
    this.#disk = disk;
    this.#directory = directory;
  }

  /** Reads the file. If the WAL's `clusterId` is given, a file of another cluster is ignored. */
  static async open(disk: Disk, dataDirectory: string, clusterId?: string): Promise<IncarnationFile> {
    const directory = `${dataDirectory}/member`;
    const bare: Incarnation = { clusterId: clusterId ?? "", marks: {}, ancestors: [] };
    const { history, supersededBy, hold } = await readJsonFile(disk, `${directory}/${NAME}`) ?? {};
    if (!isIncarnation(history) || (clusterId && !isSameIncarnation(history, bare))) {
      return new IncarnationFile(disk, directory, { history: bare });
    }
    const held = typeof supersededBy === "string" && { supersededBy, hold: isHold(hold) ? hold : undefined };
    return new IncarnationFile(disk, directory, { history, ...held });
  }

  /** Writes the operator's resolution, replacing one that the member has not acted on yet. */
  async resolve(resolution: Resolution): Promise<void> {
    await this.takeResolution();
    const path = this.#pathOf(resolution);
    await writeAtomically(this.#disk, path, `${path}.tmp`, EMPTY_BYTES);
  }

  /** Returns and removes the pending resolution. The removal is durable, so it never applies to a later hold. */
  async takeResolution(): Promise<Resolution | undefined> {
    for (const resolution of RESOLUTIONS) {
      if (await this.#disk.stat(this.#pathOf(resolution)) === undefined) continue;
      await this.#disk.remove(this.#pathOf(resolution));
      await this.#disk.syncDirectory(this.#directory);
      return resolution;
    }
    return undefined;
  }

  #pathOf(resolution: Resolution): string {
    return `${this.#directory}/resolve-${resolution}`;
  }
}
