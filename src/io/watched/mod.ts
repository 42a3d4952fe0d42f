/** Files that a process reloads when they change, such as certificates and keys. It knows nothing of their formats. */

import { readFileSync, statSync } from "node:fs";
import { type Condition, condition } from "../../base/conditions/condition.ts";
import { attempt } from "../../base/errors/attempt.ts";

/** Called when files that had loaded can no longer be loaded. It is called once for each change to the files. */
export type OnBroken = (paths: readonly string[], reason: Error) => void;

/** Valid contents of a group of files, in a form that can be sent to another thread. */
export interface FileContents {
  readonly files: readonly Uint8Array[];
  /** Those of the files that are pipes, by path. */
  readonly piped: ReadonlyMap<string, Uint8Array>;
  /** The files' fingerprint when they were read. */
  readonly stamp: string;
  /** When they were read. It exceeds that of the contents which they replaced, even if the clock was set back. */
  readonly readMs: number;
}

/** What to begin with instead of reading the files, which may be pipes, or in the middle of a replacement. */
export interface Earlier<T> {
  readonly value?: T | undefined;
  readonly contents?: FileContents | undefined;
}

const NO_CONTENTS: FileContents = { files: [], piped: new Map(), stamp: "", readMs: 0 };

/**
 * A value that is parsed from several files, such as a certificate and its key, and reloaded when they change. Invalid
 * contents never take effect: if a certificate is replaced before its key, the old pair stays in use until both match.
 */
export class WatchedFiles<T> {
  readonly paths: readonly string[];
  /** Called whenever this object has read new valid contents. */
  onReloaded: (() => void) | undefined = undefined;
  readonly #read: (files: readonly Uint8Array[]) => T;
  readonly #onBroken: OnBroken;
  /** The contents of pipes, as in `--key <(command)`. A second read would find a pipe empty, or wait for a writer. */
  readonly #piped: Map<string, Uint8Array>;
  #stamp: string;
  #current: T;
  #contents: FileContents;
  /** The files' fingerprint when they were last checked. It differs from `#stamp` while they cannot be read. */
  #checkedStamp: string;
  #isInvalid = false;
  /**
   * The files' fingerprint and the error that were last reported to `onBroken`, so that they are not reported twice.
   */
  #told = "";

  /**
   * Loads the files and parses them with `read`. Throws what `read` throws, or a system error with the path of an
   * unreadable file. With an `earlier` value or contents, it reads the files only at their first use.
   */
  constructor(
    paths: readonly string[],
    read: (files: readonly Uint8Array[]) => T,
    onBroken: OnBroken,
    earlier: Earlier<T> = {},
  ) {
    this.paths = paths;
    this.#read = read;
    this.#onBroken = onBroken;
    this.#contents = earlier.contents ?? NO_CONTENTS;
    this.#piped = new Map(this.#contents.piped);
    const first = earlier.value ?? (earlier.contents && read(earlier.contents.files));
    this.#current = first ?? this.#readNow(this.#stampNow());
    this.#stamp = this.#checkedStamp = this.#contents.stamp;
  }

  /** The contents that are in use. This getter does not look at the files. */
  get contents(): FileContents {
    return this.#contents;
  }

  /** Uses what another thread has read from the same files, unless the present contents are as new. */
  adopt(contents: FileContents): void {
    if (contents.stamp === this.#contents.stamp || contents.readMs < this.#contents.readMs) return;
    this.#current = this.#read(contents.files);
    this.#contents = contents;
    this.#stamp = this.#checkedStamp = contents.stamp;
    this.#isInvalid = false;
  }

  /** The latest valid value. It is the same object until the files change. This getter does not throw. */
  get current(): T {
    const stamp = this.#checkedStamp = this.#stampNow();
    if (stamp === this.#stamp) return this.#current;
    try {
      this.#current = this.#readNow(stamp);
      this.#stamp = stamp;
      this.#isInvalid = false;
    } catch (error) {
      // Files with invalid contents are not read again until they change. After a system error the read is retried, or
      // a process that briefly ran out of file descriptors would keep its old certificate until it exits.
      if (!isSystemError(error)) {
        this.#stamp = stamp;
        this.#isInvalid = true;
      }
      this.#tell(stamp, error as Error);
      return this.#current;
    }
    this.onReloaded?.();
    return this.#current;
  }

  /** Whether the files were invalid or unreadable when they were last checked. */
  get isBroken(): boolean {
    return this.#isInvalid || this.#checkedStamp !== this.#stamp;
  }

  #tell(stamp: string, error: Error): void {
    const problem = `${stamp} ${error.message}`;
    if (problem === this.#told) return;
    this.#told = problem;
    this.#onBroken(this.paths, error);
  }

  #readNow(stamp: string): T {
    const readMs = Math.max(Date.now(), this.#contents.readMs + 1);
    const files = this.paths.map((path) => this.#readFile(path));
    const value = this.#read(files);
    this.#contents = { files, piped: this.#piped, stamp, readMs };
    return value;
  }

  #readFile(path: string): Uint8Array {
    // A regular file may have replaced a pipe or a device.
    if (attempt(() => statSync(path).isFile())) this.#piped.delete(path);
    const piped = this.#piped.get(path);
    if (piped !== undefined) return piped;
    const bytes = readFileSync(path);
    if (!statSync(path).isFile()) this.#piped.set(path, bytes);
    return bytes;
  }

  /**
   * Returns a fingerprint of the files' metadata. It includes the inode, which changes when a symlink is redirected. A
   * pipe is read only once, so its fingerprint never changes.
   */
  #stampNow(): string {
    return this.paths.map((path) => {
      try {
        const stat = statSync(path);
        return stat.isFile() ? `${stat.ino} ${stat.size} ${stat.mtimeMs} ${stat.ctimeMs}` : "not a file";
      } catch (error) {
        return (error as Error).message;
      }
    }).join();
  }
}

/** Checks the files for changes, and returns a warning that names those which cannot be loaded. */
export function brokenFileConditions(watched: readonly (WatchedFiles<unknown> | undefined)[]): Condition[] {
  const files = [...new Set(watched)].flatMap((one) => {
    void one?.current;
    return one?.isBroken ? one.paths : [];
  });
  return files.length === 0 ? [] : [condition("KEY_FILE_FAILING", { files })];
}

function isSystemError(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).errno !== undefined;
}
