/**
 * A file of the log: appended to, rotated where that is asked for, and opened again when another program has moved it.
 */
import * as fs from "node:fs";
import { promisify } from "node:util";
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
  /** The last background operation. They run one at a time, so that none uses a descriptor that another has closed. */
  #last: Promise<unknown> = Promise.resolve();
  #tidying: Promise<void> = Promise.resolve();

  /** Opens the log file for appending. Throws the system's error if that fails. */
  constructor(path: string, rotation: Rotation | undefined) {
    this.#path = path;
    this.#rotation = rotation;
    // As in etcd, a file with rotation is readable only by its owner.
    this.#mode = rotation === undefined ? 0o644 : 0o600;
    this.#descriptor = fs.openSync(path, "a", this.#mode);
    const stat = fs.fstatSync(this.#descriptor);
    this.#writer = new StreamWriter(this.#descriptor, stat);
    this.#size = stat.size;
  }

  get descriptor(): number {
    return this.#descriptor;
  }

  get isFile(): boolean {
    return this.#writer.isFile;
  }

  /** Writes like `StreamWriter.write`, and never rotates the file. */
  write(bytes: Uint8Array): number {
    return this.#writer.write(bytes);
  }

  /** Writes like `StreamWriter.writeLater`, but first rotates the file if the bytes would exceed its size limit. */
  writeLater(bytes: Uint8Array): Promise<number> {
    return this.#inOrder(async () => {
      if (this.#rotation !== undefined && this.#size > 0 && this.#size + bytes.length > this.#rotation.sizeMax) {
        await this.#rotate(this.#rotation);
      }
      const written = await this.#writer.writeLater(bytes);
      this.#size += written;
      return written;
    });
  }

  /** Reopens the path. External rotation tools rename the file, and then send SIGHUP. Rejects with the system's error. */
  reopen(): Promise<void> {
    return this.#inOrder(() => this.#reopen());
  }

  /** Resolves once the removal and compression of rotated files have finished. */
  tidied(): Promise<void> {
    return this.#tidying;
  }

  #inOrder<T>(operation: () => Promise<T>): Promise<T> {
    const result = this.#last.then(operation);
    this.#last = result.catch(() => {});
    return result;
  }

  async #reopen(): Promise<void> {
    // Without O_NONBLOCK this would wait for a named pipe to have a reader.
    const { O_WRONLY, O_APPEND, O_CREAT, O_NONBLOCK } = fs.constants;
    const descriptor = await promisify(fs.open)(this.#path, O_WRONLY | O_APPEND | O_CREAT | O_NONBLOCK, this.#mode);
    const stat = await promisify(fs.fstat)(descriptor);
    const old = this.#descriptor;
    this.#writer.close();
    this.#writer = new StreamWriter(descriptor, stat);
    this.#descriptor = descriptor;
    this.#size = stat.size;
    await promisify(fs.close)(old);
  }

  async #rotate(rotation: Rotation): Promise<void> {
    const nowMs = Date.now();
    try {
      await promisify(fs.rename)(this.#path, await newBackupPath(this.#path, nowMs, rotation.hasLocalTime));
      await this.#reopen();
    } catch {
      // Keep writing to the open file. Rotation is retried once it has grown by the size limit again.
      this.#size = 0;
      return;
    }
    const agesOf = (timesMs: readonly number[]) => timesMs.map((ms) => nowMs - ms);
    this.#tidying = this.#tidying.then(() => tidyBackups(this.#path, rotation, agesOf));
  }
}
