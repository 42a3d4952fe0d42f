/** Files that a process reloads when they change, such as certificates and keys. It knows nothing of their formats. */

import { readFileSync, statSync } from "node:fs";
import { type Condition, condition } from "../../base/conditions/condition.ts";

/** Called when files that had loaded can no longer be loaded. It is called once for each change to the files. */
export type OnBroken = (paths: readonly string[], reason: Error) => void;

interface GroupContents {
  readonly files: readonly Uint8Array[];
  /** Those of the files that are pipes, by path. */
  readonly piped: ReadonlyMap<string, Uint8Array>;
}

/** The last valid contents of each group of files, by the group's joined paths. */
export type FileContents = ReadonlyMap<string, GroupContents>;

const ownContents = new Map<string, GroupContents>();
let inheritedContents: FileContents | undefined;

/** The contents that this thread uses, for `inheritContents` on a thread that needs the same files. */
export function contentsInUse(): FileContents {
  return ownContents;
}

/** Makes this thread begin with another's contents. The files may be pipes, or in the middle of a replacement. */
export function inheritContents(contents: FileContents): void {
  inheritedContents = contents;
}

/**
 * A value that is parsed from several files, such as a certificate and its key, and reloaded when they change. Invalid
 * contents never take effect: if a certificate is replaced before its key, the old pair stays in use until both match.
 */
export class WatchedFiles<T> {
  readonly paths: readonly string[];
  /** Called whenever new contents take effect. */
  onReloaded: (() => void) | undefined = undefined;
  readonly #read: (files: readonly Uint8Array[]) => T;
  readonly #onBroken: OnBroken;
  /** The contents of pipes, as in `--key <(command)`. A second read would find a pipe empty, or wait for a writer. */
  readonly #piped: Map<string, Uint8Array>;
  #stamp: string;
  #current: T;
  /** The files' fingerprint when they were last checked. It differs from `#stamp` while they cannot be read. */
  #checkedStamp: string;
  #isInvalid = false;
  /**
   * The files' fingerprint and the error that were last reported to `onBroken`, so that they are not reported twice.
   */
  #told = "";

  /**
   * Loads the files and parses them with `read`. Throws what `read` throws, or a system error with the path of an
   * unreadable file. With `earlier`, it begins with that value, and treats the files as changed.
   */
  constructor(paths: readonly string[], read: (files: readonly Uint8Array[]) => T, onBroken: OnBroken, earlier?: T) {
    this.paths = paths;
    this.#read = read;
    this.#onBroken = onBroken;
    const inherited = inheritedContents?.get(paths.join("\0"));
    this.#piped = new Map(inherited?.piped);
    const first = earlier ?? (inherited && read(inherited.files));
    this.#stamp = this.#checkedStamp = first === undefined ? this.#stampNow() : "";
    this.#current = first ?? this.#readNow();
  }

  /** The latest valid value. It is the same object until the files change. This getter does not throw. */
  get current(): T {
    const stamp = this.#checkedStamp = this.#stampNow();
    if (stamp === this.#stamp) return this.#current;
    try {
      this.#current = this.#readNow();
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

  #readNow(): T {
    const files = this.paths.map((path) => this.#piped.get(path) ?? this.#readFile(path));
    const value = this.#read(files);
    ownContents.set(this.paths.join("\0"), { files, piped: this.#piped });
    return value;
  }

  #readFile(path: string): Uint8Array {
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
