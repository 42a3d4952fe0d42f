/** The audit log's file. It is written in the background, and rotated like the server log. */

import type { Stats } from "node:fs";
import { constants, writeSync } from "node:fs";
import { type FileHandle, mkdir, open, rename, stat } from "node:fs/promises";
import { dirname } from "node:path";
import type { Clock, Timer } from "../../io/clock.ts";
import { newBackupPath, type Rotation, tidyBackups } from "../log/mod.ts";
import { FileAges } from "./file_ages.ts";
import type { AuditOutput } from "./trail.ts";

/** How often to check whether another program has moved or removed the file. */
const PATH_CHECK_INTERVAL_MS = 1000;
/** The pauses between checks of the old files' ages double, so that a process that is soon killed also counts. */
const AGING_PAUSE_MS_MIN = 10_000;
const AGING_PAUSE_MS_MAX = 3_600_000;

const NEWLINE = 10;
const FILE_MODE = 0o600;
const { O_APPEND, O_CREAT, O_WRONLY } = constants;

export interface AuditFileOptions {
  readonly path: string;
  readonly rotation: Rotation;
  readonly clock: Clock;
}

export class AuditFile implements AuditOutput {
  readonly #options: AuditFileOptions;
  readonly #ages: FileAges;
  #timer: Timer | undefined;
  #handle: FileHandle;
  #size: number;
  #pathCheckedMs: number;
  /** How many bytes of the current `append` are already in the file, so that a retry can continue there. */
  #written = 0;
  #tidying: Promise<void> = Promise.resolve();

  private constructor(options: AuditFileOptions, handle: FileHandle, { size }: Stats) {
    this.#ages = new FileAges(options.path, options.clock);
    this.#options = options;
    this.#handle = handle;
    this.#size = size;
    this.#pathCheckedMs = options.clock.monotonicMs();
  }

  /** Opens the file to append to it, or makes one. Rejects with the system's error. */
  static async open(options: AuditFileOptions): Promise<AuditFile> {
    const handle = await openAppending(options.path);
    const file = new AuditFile(options, handle, await handle.stat());
    file.#tidyLater();
    if (options.rotation.ageMaxMs !== Infinity) file.#keepAging(AGING_PAUSE_MS_MIN);
    return file;
  }

  /**
   * Writes whole lines. If it rejects, as on a full disk, a part of them may have been written. A retry with the same
   * lines continues after that part.
   */
  async append(lines: Uint8Array): Promise<void> {
    await this.#followPath(lines);
    const isBetweenLines = this.#written === 0 || lines[this.#written - 1] === NEWLINE;
    if (
      isBetweenLines && this.#size > 0 && this.#size + lines.length - this.#written > this.#options.rotation.sizeMax
    ) {
      await this.#rotate();
    }
    while (this.#written < lines.length) {
      const { bytesWritten } = await this.#handle.write(lines, this.#written, lines.length - this.#written);
      this.#written += bytesWritten;
      this.#size += bytesWritten;
    }
    this.#written = 0;
  }

  /** Writes synchronously, for a process that is exiting. */
  appendNow(lines: Uint8Array): void {
    writeSync(this.#handle.fd, lines);
  }

  async close(): Promise<void> {
    this.#timer?.cancel();
    if (this.#timer !== undefined) this.#tidyLater();
    await this.#tidying;
    await this.#handle.close();
  }

  /** Opens a new file if another program has moved or removed this one. A partly written line is then written again. */
  async #followPath(lines: Uint8Array): Promise<void> {
    const { clock, path } = this.#options;
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#pathCheckedMs < PATH_CHECK_INTERVAL_MS) return;
    this.#pathCheckedMs = nowMs;
    const [ours, found] = await Promise.all([this.#handle.stat(), stat(path).catch(() => undefined)]);
    if (found?.ino === ours.ino && found.dev === ours.dev) {
      // Another program may have truncated the file.
      this.#size = found.size;
      return;
    }
    await this.#reopen();
    if (this.#written > 0) this.#written = lines.lastIndexOf(NEWLINE, this.#written - 1) + 1;
  }

  async #rotate(): Promise<void> {
    const { path, clock, rotation } = this.#options;
    try {
      await rename(path, await newBackupPath(path, clock.wallMs(), rotation.hasLocalTime));
    } catch {
      // Keep writing to the large file. Rotation is retried once it has grown by the size limit again.
      this.#size = 0;
      return;
    }
    await this.#reopen();
    this.#tidyLater();
  }

  async #reopen(): Promise<void> {
    const handle = await openAppending(this.#options.path);
    const old = this.#handle;
    this.#handle = handle;
    this.#size = (await handle.stat()).size;
    await old.close();
  }

  #keepAging(pauseMs: number): void {
    this.#timer = this.#options.clock.after(pauseMs, () => {
      this.#tidyLater();
      this.#keepAging(Math.min(2 * pauseMs, AGING_PAUSE_MS_MAX));
    });
  }

  #tidyLater(): void {
    const { path, rotation } = this.#options;
    this.#tidying = this.#tidying.then(() => tidyBackups(path, rotation, (timesMs) => this.#ages.update(timesMs)));
  }
}

async function openAppending(path: string): Promise<FileHandle> {
  // On Windows, Bun's mkdir fails for ".".
  await stat(dirname(path)).catch(() => mkdir(dirname(path), { recursive: true }));
  return await open(path, O_WRONLY | O_CREAT | O_APPEND, FILE_MODE);
}
