/**
 * The disk as the storage layer sees it. `io/system` implements it on the real file system, the simulation on a model
 * that loses, tears and reorders whatever was not synced. Paths are absolute or relative to the working directory.
 *
 * What a crash leaves (the contract both implementations are held to):
 * - file data is durable after `syncData` or `writeDurable` resolved; unsynced writes may be lost, torn at 512-byte
 *   sectors or reordered;
 * - a created, renamed or removed name is durable after `syncDirectory` of its parent resolved;
 * - operations on one file issued without waiting for each other take effect in the order issued, except across a
 *   crash.
 */

import { ExpectedError } from "../base/expected_error.ts";

/**
 * A failed disk operation. `code` is the system's ("ENOSPC", "EIO", "ENOENT", "EACCES", "EEXIST", "EWOULDBLOCK", ...).
 */
export class DiskError extends Error {
  readonly code: string;
  readonly path: string;

  constructor(code: string, operation: string, path: string, detail?: string) {
    super(`${operation} ${path}: ${detail ?? code}`);
    this.name = "DiskError";
    this.code = code;
    this.path = path;
  }
}

export function isDiskFull(error: unknown): error is DiskError {
  return error instanceof DiskError && (error.code === "ENOSPC" || error.code === "EDQUOT");
}

/** Ends a write whose result is not wanted any more, as at a stop. Nothing has failed. */
export class WriteGivenUp extends ExpectedError {}

/** The code of a DiskError for a stored value that cannot be read. File systems use it for a wrong checksum. */
export const DAMAGED_VALUE = "EBADMSG";

export interface FileStat {
  readonly size: number;
  readonly isDirectory: boolean;
  /** Permission bits, e.g. 0o700. */
  readonly mode: number;
}

/** The size and the free space of a file system, in bytes. */
export interface DiskSpace {
  /** The bytes that this process's user may still write. */
  readonly freeSize: number;
  readonly totalSize: number;
}

export type Advice = "cache" | "drop";

/** An open file, in a form that can be sent to another thread. */
export interface FileLoan {
  readonly path: string;
  readonly descriptor: number;
  /** A second descriptor, whose writes are durable when they return. */
  readonly durableDescriptor: number | undefined;
  /** Whether the file has changes that are not synced yet. */
  readonly isDirty: boolean;
}

export interface File {
  readonly path: string;
  /** Tells the open file its new name after a rename, for `path` and for error messages. */
  onRenamed?(path: string): void;
  /** Reads up to `target.length` bytes at `position`; returns the count, 0 at the end. */
  read(target: Uint8Array, position: number): Promise<number>;
  /** Reads durable bytes synchronously. The thread blocks on the disk unless they are in the page cache. */
  readNow(target: Uint8Array, position: number): number;
  /**
   * Reads durable bytes from the page cache only, so it never waits for the disk. Returns the byte count, which is
   * short if only the start is cached, or undefined if nothing is cached or the system cannot tell. A miss may start
   * the kernel's own read in the background.
   */
  readCached(target: Uint8Array, position: number): number | undefined;
  /**
   * Reads durable bytes asynchronously, and resolves to their count. Unlike `read`, it does not queue behind the file's
   * writes and syncs, and such reads complete in any order. However slow they are, they leave I/O threads free for
   * other operations.
   */
  readLater(target: Uint8Array, position: number): Promise<number>;
  /**
   * Reads durable bytes directly from the device, if the system allows it. The page cache then cannot hide corruption,
   * and the read evicts no cached pages. `position` should be a multiple of 4096. Otherwise it is like `readLater`.
   */
  readonly readUncached?: ((target: Uint8Array, position: number) => Promise<number>) | undefined;
  /**
   * A hint that never fails: "cache" reads the range into the page cache, as single pages; "drop" frees its clean
   * pages. The calling thread submits the reads, and does not wait for them. Blocks that were allocated and never
   * written are cached without a disk read.
   */
  readonly advise?: ((advice: Advice, position: number, size: number) => void) | undefined;
  /** Writes all of `data` at `position`, not yet durable. `data` must not change until it resolves. */
  write(data: Uint8Array, position: number): Promise<void>;
  /**
   * Makes written data durable, and the size where it grew (fdatasync). After a failure nothing may be assumed of the
   * file.
   */
  syncData(): Promise<void>;
  /** `write` then `syncData` as one operation: the WAL's hot path, at most one hop to another thread. */
  writeDurable(data: Uint8Array, position: number): Promise<void>;
  /**
   * Lets another thread write to the file, in order with its other operations, until `use` resolves. Only the files of
   * the real disk can be lent.
   */
  lend?<Result extends { readonly isFileDirty: boolean }>(use: (loan: FileLoan) => Promise<Result>): Promise<Result>;
  /**
   * Reserves real (zero reading) blocks up to `size` and extends the file to it: never sparse. ENOSPC if there is no
   * space.
   */
  allocate(size: number): Promise<void>;
  truncate(size: number): Promise<void>;
  size(): Promise<number>;
  /**
   * Takes both locks that etcd uses, until `close`: flock, as on its database, and on Linux also an open file
   * description lock, as on its WAL. The two kinds do not see each other. The file must be open for writing. Returns
   * false if another process, or another descriptor, holds either lock.
   */
  tryLock(): Promise<boolean>;
  close(): Promise<void>;
  /**
   * Closes a file that has been durably removed. If no other descriptor or hard link refers to it, its space is freed
   * in steps that do not delay the syncs of other files, about a gigabyte per second.
   */
  readonly discard?: (() => Promise<void>) | undefined;
}

export interface OpenOptions {
  /** Opens for writing too. Default: read only. */
  readonly write?: boolean;
  /** Creates the file where it is missing (mode 0600). */
  readonly create?: boolean;
  /** With `create`: EEXIST if it exists. */
  readonly exclusive?: boolean;
  /** On Windows, where a lock can outlive its killed process, first wait briefly until the file is not locked. */
  readonly awaitsUnlock?: boolean;
}

export interface Disk {
  open(path: string, options?: OpenOptions): Promise<File>;
  /** Names in a directory, sorted. */
  list(path: string): Promise<string[]>;
  /** Resolves to undefined if the path does not exist. */
  stat(path: string): Promise<FileStat | undefined>;
  /**
   * The space of the file system that contains `path`. Where the system does not tell, `freeSize` is Infinity and
   * `totalSize` 0.
   */
  space(path: string): Promise<DiskSpace>;
  /** Creates a directory (mode 0700) and its missing parents; no error if it exists. */
  makeDirectory(path: string): Promise<void>;
  rename(from: string, to: string): Promise<void>;
  /** Creates a hard link on the same file system. Fails with EEXIST if `to` exists. */
  link(from: string, to: string): Promise<void>;
  /** Removes a file; no error if it is missing. */
  remove(path: string): Promise<void>;
  /** Removes a directory and all below it; no error if it is missing. */
  removeDirectory(path: string): Promise<void>;
  /** Makes creations, renames and removals of names in this directory durable (fsync of the directory). */
  syncDirectory(path: string): Promise<void>;
}
