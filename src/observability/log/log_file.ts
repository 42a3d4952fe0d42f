/**
 * A file of the log: appended to, rotated where that is asked for, and opened again when another program has moved it.
 */
import { closeSync, constants, fstatSync, openSync, renameSync } from "node:fs";
import { StreamWriter } from "../../io/system/mod.ts";
import { newBackupPath, tidyBackups } from "./backups.ts";
import type { Rotation } from "./rotation.ts";

export class LogFile {
  readonly #path: string;
  readonly #rotation: Rotation | undefined;
  readonly #mode: number;
  #descriptor: number;
  /** The path may name a pipe or a terminal, as /dev/stdout does. */
  #writer: StreamWriter;
  #size: number;
  #tidying: Promise<void> = Promise.resolve();

  /** Opens the log file for appending. Throws the system's error if that fails. */
  constructor(path: string, rotation: Rotation | undefined) {
    this.#path = path;
    this.#rotation = rotation;
    // As in etcd, a file with rotation is readable only by its owner.
    this.#mode = rotation === undefined ? 0o644 : 0o600;
    this.#descriptor = openSync(path, "a", this.#mode);
    this.#writer = new StreamWriter(this.#descriptor);
    this.#size = fstatSync(this.#descriptor).size;
  }

  get descriptor(): number {
    return this.#descriptor;
  }

  /** Writes like `StreamWriter.write`, but first rotates the file if the bytes would exceed its size limit. */
  write(bytes: Uint8Array): number {
    if (this.#rotation !== undefined && this.#size > 0 && this.#size + bytes.length > this.#rotation.sizeMax) {
      this.#rotate(this.#rotation);
    }
    const written = this.#writer.write(bytes);
    this.#size += written;
    return written;
  }

  /** Reopens the path. External rotation tools rename the file, and then send SIGHUP. Throws the system's error. */
  reopen(): void {
    // Without O_NONBLOCK this would wait for a named pipe to have a reader.
    const { O_WRONLY, O_APPEND, O_CREAT, O_NONBLOCK } = constants;
    const descriptor = openSync(this.#path, O_WRONLY | O_APPEND | O_CREAT | O_NONBLOCK, this.#mode);
    this.#writer.close();
    closeSync(this.#descriptor);
    this.#writer = new StreamWriter(descriptor);
    this.#descriptor = descriptor;
    this.#size = fstatSync(descriptor).size;
  }

  /** Resolves once the removal and compression of rotated files have finished. */
  async close(): Promise<void> {
    this.#writer.close();
    closeSync(this.#descriptor);
    await this.#tidying;
  }

  #rotate(rotation: Rotation): void {
    const nowMs = Date.now();
    try {
      renameSync(this.#path, newBackupPath(this.#path, nowMs, rotation.hasLocalTime));
      this.reopen();
    } catch {
      // Keep writing to the open file. Rotation is retried once it has grown by the size limit again.
      this.#size = 0;
      return;
    }
    this.#tidying = this.#tidying.then(() => tidyBackups(this.#path, rotation, nowMs));
  }
}
