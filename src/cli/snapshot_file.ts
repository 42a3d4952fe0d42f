import { equalBytes } from "../base/bytes.ts";
import type { File } from "../io/disk.ts";
import { systemCrypto } from "../io/system/mod.ts";
import { CommandError, ExitCode } from "../terminal/command_line/mod.ts";

/** Bytes per write to the file. */
const SNAPSHOT_WRITE_SIZE = 1024 * 1024;
/** Writes in flight; beyond this the stream is not read. */
const SNAPSHOT_WRITES_MAX = 2;

/** The size in bytes of the SHA-256 at the end of a saved snapshot. */
export const DIGEST_SIZE = 32;

/**
 * Writes a snapshot stream to a file in large buffers. The next buffer is filled while earlier writes are in flight.
 */
export class SnapshotFile {
  readonly #file: File;
  readonly #digest = systemCrypto.sha256Stream();
  #filling = new Uint8Array(SNAPSHOT_WRITE_SIZE);
  #filled = 0;
  readonly #spare: Uint8Array<ArrayBuffer>[] = [];
  /** The file offset of the next write. */
  #position = 0;
  #writing: Promise<void> = Promise.resolve();
  #pendingCount = 0;
  /** The last chunk, if it has the size of the trailing digest. It is hashed as data only if another chunk follows. */
  #last: Uint8Array = new Uint8Array(0);

  constructor(file: File) {
    this.#file = file;
  }

  /** The number of bytes added so far. */
  get size(): number {
    return this.#position + this.#filled;
  }

  /**
   * Copies the next chunk. Returns a promise if the caller must wait for the disk. It rejects if a write has failed.
   */
  add(blob: Uint8Array): Promise<void> | undefined {
    this.#digest.update(this.#last);
    this.#last = this.#last.subarray(0, 0);
    if (blob.length === DIGEST_SIZE) this.#last = blob.slice();
    else this.#digest.update(blob);
    for (let offset = 0; offset < blob.length;) {
      const piece = blob.subarray(offset, offset + this.#filling.length - this.#filled);
      this.#filling.set(piece, this.#filled);
      this.#filled += piece.length;
      offset += piece.length;
      if (this.#filled === this.#filling.length) this.#write();
    }
    return this.#pendingCount < SNAPSHOT_WRITES_MAX ? undefined : this.#writing;
  }

  #write(): void {
    const data = this.#filling;
    const position = this.#position;
    const write = this.#file.write(data.subarray(0, this.#filled), position).then(() => {
      this.#pendingCount--;
      this.#spare.push(data);
    });
    this.#pendingCount++;
    this.#writing = Promise.all([this.#writing, write]).then(() => {});
    // Avoid an unhandled rejection. The error surfaces when `#writing` is next awaited.
    this.#writing.catch(() => {});
    this.#position += this.#filled;
    this.#filled = 0;
    this.#filling = this.#spare.pop() ?? new Uint8Array(SNAPSHOT_WRITE_SIZE);
  }

  /** Verifies the received snapshot against its trailing SHA-256, then writes the rest and syncs the file. */
  async finish(): Promise<void> {
    if (this.#last.length !== DIGEST_SIZE || this.size % 512 !== DIGEST_SIZE) {
      throw new CommandError(ExitCode.INTERRUPTED, `sha256 checksum not found [bytes: ${this.size}]`);
    }
    const digest = this.#digest.digest();
    if (!equalBytes(digest, this.#last)) {
      throw new CommandError(
        ExitCode.INTERRUPTED,
        `expected sha256 [${this.#last.join(" ")}], got [${digest.join(" ")}]: ` +
          "the snapshot was damaged on its way; nothing was saved, try again",
      );
    }
    this.#write();
    await this.#writing;
    try {
      await this.#file.syncData();
    } catch (error) {
      throw new CommandError(ExitCode.INTERRUPTED, `could not fsync snapshot: ${(error as Error).message}`);
    }
  }
}
