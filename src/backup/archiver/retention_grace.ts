/**
 * Delays the first deletion under a retention that may be a mistake, so that the operator has time to see the warning.
 *
 * Only running time counts, since a stopped process warns no one. It is kept in a file of the work directory, so it
 * adds up across restarts. A standby archiver counts too, so a change of the leader does not prolong the wait. If the
 * file is lost, the wait begins again, which deletes nothing.
 */

import { utf8, utf8Text } from "../../base/bytes.ts";
import { formatDuration } from "../../base/text/duration.ts";
import { readSmallFile, writeAtomically } from "../../io/atomic_file.ts";
import type { Clock } from "../../io/clock.ts";
import { type Disk, DiskError } from "../../io/disk.ts";
import type { Logger } from "../../io/log.ts";

/** The file has one line: the retention and the time that the archiver has run with it, both in milliseconds. */
const FILE_NAME = "short-retention";
/** The pauses between saves double up to this limit, so that a process that lives only for seconds also counts. */
const SAVE_PAUSE_MS_MAX = 600_000;

export interface RetentionGraceParts {
  readonly clock: Clock;
  readonly disk: Disk;
  readonly log: Logger;
  readonly workDirectory: string;
  readonly retentionMs: number;
  /** How long the archiver must have run with this retention before it deletes anything; 0 for a plausible one. */
  readonly retentionGraceMs: number;
}

export class RetentionGrace {
  readonly #parts: RetentionGraceParts;
  readonly #path: string;
  readonly #startMs: number;
  /** The running time of earlier processes; undefined until the file has been read. */
  #earlierMs: number | undefined;
  /** The running time of this process at which the file is written next. */
  #saveDueMs = 0;

  constructor(parts: RetentionGraceParts) {
    this.#parts = parts;
    this.#path = `${parts.workDirectory}/${FILE_NAME}`;
    this.#startMs = parts.clock.monotonicMs();
  }

  /** Returns true, and logs the remaining time, if old backups must not be removed yet. */
  postponesRemoval(): boolean {
    const remainingMs = this.#remainingMs;
    if (remainingMs === 0) return false;
    this.#parts.log.warn("not removing old backups yet, because the retention is implausibly short", {
      "retention": formatDuration(this.#parts.retentionMs),
      "remaining": formatDuration(Math.ceil(remainingMs / 1000) * 1000),
    });
    return true;
  }

  /** Records the running time if that is due. With a plausible retention, it removes the record instead. */
  async save(): Promise<void> {
    const { disk, workDirectory, retentionMs, retentionGraceMs } = this.#parts, ownMs = this.#ownMs;
    if (ownMs < this.#saveDueMs) return;
    this.#saveDueMs = ownMs + Math.min(ownMs, SAVE_PAUSE_MS_MAX);
    try {
      if (retentionGraceMs === 0) await disk.remove(this.#path);
      else {
        this.#earlierMs ??= await this.#read();
        await disk.makeDirectory(workDirectory);
        const line = `${retentionMs} ${Math.floor(this.#earlierMs + ownMs)}\n`;
        await writeAtomically(disk, this.#path, `${this.#path}.new`, utf8(line));
      }
      if (this.#remainingMs === 0) this.#saveDueMs = Infinity;
    } catch (error) {
      // A full disk must not stop the backup. This process still counts its time, and the next save tries again.
      if (!(error instanceof DiskError)) throw error;
    }
  }

  get #remainingMs(): number {
    return Math.max(0, this.#parts.retentionGraceMs - (this.#earlierMs ?? 0) - this.#ownMs);
  }

  get #ownMs(): number {
    return this.#parts.clock.monotonicMs() - this.#startMs;
  }

  /** Returns the recorded running time, or 0 if the record is missing, invalid or for another retention. */
  async #read(): Promise<number> {
    const bytes = await readSmallFile(this.#parts.disk, this.#path);
    const [, retentionMs, ranMs] = bytes && /^(\S+) (\d+)\n$/.exec(utf8Text(bytes)) || [];
    return Number(retentionMs) === this.#parts.retentionMs ? Number(ranMs) : 0;
  }
}
