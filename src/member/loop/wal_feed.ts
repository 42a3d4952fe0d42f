import type { Entry } from "../../cluster/raft/mod.ts";
import type { WalCursor } from "../../storage/wal/mod.ts";

/** Bytes that an entry takes in a message besides its data, at most. */
const ENTRY_HEAD_SIZE = 32;

/** The entries that are read from the WAL for one follower: one block in memory, and one read at a time. */
export class WalFeed {
  /** Ticks since the follower last asked for entries. */
  idleTicks = 0;
  readonly #cursor: WalCursor;
  #entries: readonly Entry[] = [];
  #reading: Promise<void> | undefined;

  constructor(cursor: WalCursor) {
    this.#cursor = cursor;
  }

  get isReading(): boolean {
    return this.#reading !== undefined;
  }

  /** Whether the entry after `index` is in the block or the next to be read. Do not call it during a read. */
  continues(index: number): boolean {
    const { nextIndex } = this.#cursor;
    return index + 1 >= nextIndex - this.#entries.length && index + 1 <= nextIndex;
  }

  /** Returns the entries after `index`: up to `sizeMax` bytes, or one larger entry. Requires `continues(index)`. */
  after(index: number, sizeMax: number): readonly Entry[] {
    const entries = this.#entries;
    const start = entries.length - (this.#cursor.nextIndex - 1 - index);
    let end = start;
    for (let size = 0; end < entries.length; end++) {
      size += entries[end].data.length + ENTRY_HEAD_SIZE;
      if (size > sizeMax && end > start) break;
    }
    return entries.slice(start, end);
  }

  /**
   * Reads the next block of WAL entries, up to `lastIndex`, in place of the current block, and then calls `onEnd`. The
   * new block may be empty.
   */
  read(lastIndex: number, onEnd: (error?: Error) => void): void {
    this.#entries = [];
    this.#reading = this.#cursor.read(lastIndex).then((entries) => {
      this.#entries = entries;
      this.#reading = undefined;
      onEnd();
    }, (error) => {
      this.#reading = undefined;
      onEnd(error as Error);
    });
  }

  /** Never rejects: a file that was only read loses nothing if it cannot be closed. */
  async close(): Promise<void> {
    await this.#reading;
    await this.#cursor.close().catch(() => {});
  }
}
