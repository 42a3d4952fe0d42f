import { readFileSync, statSync } from "node:fs";

/** Hears that files which had been good cannot be read any more; told once for each change of them. */
export type OnBroken = (paths: readonly string[], reason: Error) => void;

/**
 * What some files say together, such as a certificate and its key, and says again when they change. What is broken is never
 * put in force: if a certificate is replaced before its key, the old pair stays in use until both match.
 */
export class WatchedFiles<T> {
  readonly paths: readonly string[];
  readonly #read: (files: readonly Uint8Array[]) => T;
  readonly #onBroken: OnBroken;
  #stamp: string;
  #current: T;
  /** The last thing that `onBroken` heard, and of which state of the files. */
  #told = "";

  /** Throws what `read` throws, and a system error with its path where a file cannot be read. */
  constructor(paths: readonly string[], read: (files: readonly Uint8Array[]) => T, onBroken: OnBroken) {
    this.paths = paths;
    this.#read = read;
    this.#onBroken = onBroken;
    this.#stamp = this.#stampNow();
    this.#current = this.#readNow();
  }

  /** The newest that was good: the same object as before if nothing has changed. Does not throw. */
  get current(): T {
    const stamp = this.#stampNow();
    if (stamp === this.#stamp) return this.#current;
    try {
      this.#current = this.#readNow();
      this.#stamp = stamp;
    } catch (error) {
      // Files that were read and make no sense are not read again until they change. Files that the system did not let us
      // read are: a process that was out of descriptors for a moment would otherwise show its old certificate until it ends.
      if (!isSystemError(error)) this.#stamp = stamp;
      this.#tell(stamp, error as Error);
    }
    return this.#current;
  }

  /** As `current`, without looking at the files again. */
  get loaded(): T {
    return this.#current;
  }

  /** Stands for the state of the files that was read last, good or not. Reads them if they have changed. */
  get stamp(): string {
    void this.current;
    return this.#stamp;
  }

  #tell(stamp: string, error: Error): void {
    const problem = `${stamp} ${error.message}`;
    if (problem === this.#told) return;
    this.#told = problem;
    this.#onBroken(this.paths, error);
  }

  #readNow(): T {
    return this.#read(this.paths.map((path) => readFileSync(path)));
  }

  /** Changes with the files: who exchanges a link changes the inode behind it. */
  #stampNow(): string {
    return this.paths.map((path) => {
      try {
        const { ino, size, mtimeMs, ctimeMs } = statSync(path);
        return `${ino} ${size} ${mtimeMs} ${ctimeMs}`;
      } catch (error) {
        return (error as Error).message;
      }
    }).join();
  }
}

function isSystemError(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).errno !== undefined;
}
