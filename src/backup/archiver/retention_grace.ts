/**
 * Delays the first deletion under a retention that may be a mistake, so that the operator has time to see the warning.
 * That is an implausibly short retention, or one that replaces a longer one as a wrong unit or a misspelled variable
 * would.
 *
 * Only running time counts, since a stopped process warns no one. It is kept in a file of the work directory, so it
 * adds up across restarts. A standby archiver counts too, so a change of the leader does not prolong the wait. If the
 * file is lost, the wait for a short retention begins again, but an earlier, longer retention is forgotten.
 */

import { utf8, utf8Text } from "../../base/bytes.ts";
import { type Condition, retentionCondition } from "../../base/conditions/condition.ts";
import { formatDuration } from "../../base/text/duration.ts";
import { isRetentionShort } from "../../base/thresholds.ts";
import { readSmallFile, writeAtomically } from "../../io/atomic_file.ts";
import type { Clock } from "../../io/clock.ts";
import { type Disk, DiskError } from "../../io/disk.ts";
import type { Logger } from "../../io/log.ts";
import { RunningTime } from "../../io/running_time.ts";

/**
 * The file has one line with three numbers of milliseconds: the configured retention, the time that the archiver has
 * run with it, and the last retention that was in effect.
 */
const FILE_NAME = "retention";
/** The pauses between saves double up to this limit, so that a process that lives only for seconds also counts. */
const SAVE_PAUSE_MS_MAX = 600_000;
/** A wrong unit, such as `90h` for `90d`, shortens a retention by at least this factor. */
const WRONG_UNIT_RATIO = 20;

export interface RetentionGraceParts {
  readonly clock: Clock;
  readonly disk: Disk;
  readonly log: Logger;
  readonly workDirectory: string;
  readonly retentionMs: number;
  /** False if `retentionMs` is only the default. */
  readonly isRetentionSet: boolean;
  /** How long the archiver must have run with a doubtful retention before it deletes anything. */
  readonly retentionGraceMs: number;
}

interface Earlier {
  /** How long this and earlier processes have run with the current retention. */
  readonly ran: RunningTime;
  /** The last retention that was in effect, or 0 if none is known. */
  readonly retentionMs: number;
}

export class RetentionGrace {
  readonly #parts: RetentionGraceParts;
  readonly #path: string;
  readonly #uptime: RunningTime;
  /** This is undefined until the file has been read. */
  #earlier: Earlier | undefined;
  /** The running time of this process at which the file is written next. */
  #saveDueMs = 0;

  constructor(parts: RetentionGraceParts) {
    this.#parts = parts;
    this.#path = `${parts.workDirectory}/${FILE_NAME}`;
    this.#uptime = new RunningTime(parts.clock);
  }

  /** The warning about a doubtful retention. It lasts from when the file was read until the retention applies. */
  get warning(): Condition | undefined {
    if (this.#earlier === undefined || this.#remainingMs === 0) return undefined;
    return retentionCondition(this.#parts.retentionMs, this.#mayReplaceLonger ? this.#earlier.retentionMs : undefined);
  }

  /** Returns true, and logs the remaining time, if old backups must not be removed yet. */
  postponesRemoval(): boolean {
    const remainingMs = this.#remainingMs;
    if (remainingMs === 0) return false;
    this.#parts.log.warn("not removing old backups yet, because the retention may be a mistake", {
      "retention": formatDuration(this.#parts.retentionMs),
      "remaining": formatDuration(Math.ceil(remainingMs / 1000) * 1000),
    });
    return true;
  }

  /** Records the retention and the running time, if that is due. */
  async save(): Promise<void> {
    const { disk, workDirectory, retentionMs } = this.#parts;
    const ownMs = this.#uptime.ms;
    if (ownMs < this.#saveDueMs) return;
    this.#saveDueMs = ownMs + Math.min(ownMs, SAVE_PAUSE_MS_MAX);
    try {
      const earlier = this.#earlier ?? await this.#load();
      const isInEffect = this.#remainingMs === 0;
      const numbers = [retentionMs, Math.floor(earlier.ran.ms), isInEffect ? retentionMs : earlier.retentionMs];
      await disk.makeDirectory(workDirectory);
      await writeAtomically(disk, this.#path, `${this.#path}.new`, utf8(`${numbers.join(" ")}\n`));
      if (isInEffect) this.#saveDueMs = Infinity;
    } catch (error) {
      // A full disk must not stop the backup. This process still counts its time, and the next save tries again.
      if (!(error instanceof DiskError)) throw error;
    }
  }

  get #mayReplaceLonger(): boolean {
    const { isRetentionSet, retentionMs } = this.#parts;
    const earlierMs = this.#earlier?.retentionMs ?? Infinity;
    return isRetentionSet ? retentionMs * WRONG_UNIT_RATIO <= earlierMs : retentionMs < earlierMs;
  }

  get #remainingMs(): number {
    const { retentionMs, retentionGraceMs } = this.#parts;
    if (!isRetentionShort(retentionMs) && !this.#mayReplaceLonger) return 0;
    return Math.max(0, retentionGraceMs - (this.#earlier?.ran ?? this.#uptime).ms);
  }

  /** Reads the file, and warns if the grace has not passed. An invalid file counts as missing. */
  async #load(): Promise<Earlier> {
    const { disk, log, retentionMs } = this.#parts;
    const bytes = await readSmallFile(disk, this.#path);
    const [, configured, ran, inEffect = 0] = bytes && /^([\d.]+) (\d+) ([\d.]+)\n$/.exec(utf8Text(bytes)) || [];
    const ranMs = Number(configured) === retentionMs ? Number(ran) : 0;
    this.#earlier = { ran: this.#uptime.after(ranMs), retentionMs: Number(inEffect) };
    const { warning } = this;
    if (warning) log.warn(`the archiver ${warning.text}`, { remedy: warning.remedy });
    return this.#earlier;
  }
}
