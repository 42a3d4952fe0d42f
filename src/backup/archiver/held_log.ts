/**
 * Hard links to the WAL segments that are not archived yet, so that the member's purge does not delete them while the
 * object store is unreachable or the archiver is down. A link takes no extra disk space until the member purges the
 * segment. When the disk runs short, all links are released: the backup then has a gap, and the member is unharmed.
 *
 * New segments are linked once per second. If the member writes more than its `--max-wals` segments in that time, or
 * while the archiver is down, the backup has a gap too, and continues with a new base.
 */

import { formatSize } from "../../base/text/size.ts";
import { type Disk, DiskError } from "../../io/disk.ts";
import type { Logger } from "../../io/log.ts";
import { retentionReserve } from "../../storage/free_space.ts";
import { LogFollower, LogGoneError, parseSegmentName, SEGMENT_SIZE, WalError } from "../../storage/wal/mod.ts";
import { CHUNK_SIZE } from "../format.ts";
import { LOOKBACK_ENTRIES } from "../log_cursor.ts";

const PREFIX = "log-";

export interface HeldLogParts {
  readonly disk: Disk;
  readonly log: Logger;
  readonly walDirectory: string;
  /** The directory for the hard links. It must be on the WAL's file system. */
  readonly workDirectory: string;
  /** The limit on the disk space of held segments, in bytes. Each segment counts with its full preallocated size. */
  readonly holdSize: number;
}

/**
 * Holds WAL segments for one run of a member, from its start to its exit. A link left from an earlier run may belong to
 * a different Raft log, even if it has the same name as a current segment.
 */
export class HeldLog {
  readonly directory: string;
  readonly #parts: HeldLogParts;
  #isRelinked = false;
  #isTrusted = false;
  #warning = "";

  /** `owner` identifies the cluster and the member. It is part of the name of the directory of WAL hard links. */
  constructor(parts: HeldLogParts, owner: string) {
    this.#parts = parts;
    this.directory = `${parts.workDirectory}/${PREFIX}${owner}`;
  }

  /** Hard-links the WAL segments that are needed to continue after entry `index`, and removes the other links. */
  async hold(index: number, databaseSize: number): Promise<void> {
    const { disk, walDirectory, holdSize } = this.#parts;
    try {
      if (await disk.stat(this.directory) === undefined) await disk.makeDirectory(this.directory);
      const present = await segmentsIn(disk, walDirectory);
      if (!this.#isRelinked) await this.#releaseForeign(present);
      const held = await segmentsIn(disk, this.directory);
      const all = new Map([...held, ...present].map((segment) => [segment.name, segment]));
      const sorted = [...all.values()].sort((a, b) => a.sequence - b.sequence);
      const first = Math.max(0, sorted.findLastIndex(({ firstIndex }) => firstIndex <= index - LOOKBACK_ENTRIES));
      const space = await disk.space(walDirectory);
      const reserve = retentionReserve(space, databaseSize);
      const countMax = Math.max(1, Math.floor(holdSize / SEGMENT_SIZE));
      const wanted = new Set(
        space.freeSize < reserve ? [] : sorted.slice(first).slice(-countMax).map(({ name }) => name),
      );
      for (const { name } of held) if (!wanted.delete(name)) await disk.remove(`${this.directory}/${name}`);
      for (const name of wanted) await link(disk, `${walDirectory}/${name}`, `${this.directory}/${name}`);
      this.#warn(space.freeSize < reserve ? `less than ${formatSize(reserve)} of disk space is free` : "");
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      this.#warn(error.message);
    }
  }

  /** Releases segments of an earlier run unless their CRC chain leads into the member's WAL. Call it before reading. */
  async dropUnlessContinued(): Promise<void> {
    if (this.#isTrusted) return;
    const { disk, walDirectory } = this.#parts;
    const firstPresent = (await segmentsIn(disk, walDirectory))[0]?.sequence ?? 0;
    const follower = await LogFollower.open(disk, [this.directory, walDirectory], 0);
    try {
      while (follower.sequence < firstPresent && await follower.read(CHUNK_SIZE)) while (follower.take() !== undefined);
      // Reading the first record of the member's oldest segment verifies that it continues the CRC chain.
      await follower.read(1);
    } catch (error) {
      if (!(error instanceof WalError || error instanceof LogGoneError)) throw error;
      await disk.removeDirectory(this.directory);
    } finally {
      await follower.close();
    }
    this.#isTrusted = true;
  }

  /**
   * Removes hard links that may lead to another WAL. It deletes the link directories of other members. In the range of
   * `present`, this member's current segments, it recreates each link, or removes it if no segment has its name.
   */
  async #releaseForeign(present: readonly { readonly name: string; readonly sequence: number }[]): Promise<void> {
    const { disk, walDirectory, workDirectory } = this.#parts;
    for (const name of await disk.list(workDirectory)) {
      const path = `${workDirectory}/${name}`;
      if (/^log-[0-9a-f]+-[0-9a-f]+$/.test(name) && path !== this.directory) await disk.removeDirectory(path);
    }
    for (const { name, sequence } of await segmentsIn(disk, this.directory)) {
      const path = `${this.directory}/${name}`;
      if (present.some((segment) => segment.name === name)) {
        await relink(disk, `${walDirectory}/${name}`, path, `${this.directory}/link.tmp`);
      } else if (sequence >= (present[0]?.sequence ?? 0)) await disk.remove(path);
    }
    this.#isRelinked = true;
  }

  /** Warns once when WAL segments can no longer be held. `problem` is the reason, or empty while they are held. */
  #warn(problem: string): void {
    if (problem !== "" && this.#warning === "") {
      this.#parts.log.warn("not holding WAL segments for the backup; it will have a gap if the store is unreachable", {
        "path": this.directory,
        "reason": problem,
      });
    }
    this.#warning = problem;
  }
}

/** Creates a hard link to a WAL segment. Returns false if the member has just purged the segment. */
async function link(disk: Disk, from: string, to: string): Promise<boolean> {
  try {
    await disk.link(from, to);
    return true;
  } catch (error) {
    if (!(error instanceof DiskError && error.code === "ENOENT")) throw error;
    return false;
  }
}

/** Replaces `to` in one step, because the member may purge the segment at any moment. */
async function relink(disk: Disk, from: string, to: string, temporary: string): Promise<void> {
  await disk.remove(temporary);
  if (await link(disk, from, temporary)) await disk.rename(temporary, to);
  // If both names are already links to the same file, `rename` does nothing, and the temporary name remains.
  await disk.remove(temporary);
}

async function segmentsIn(disk: Disk, directory: string) {
  return (await disk.list(directory)).map(parseSegmentName).filter((segment) => segment !== undefined);
}
