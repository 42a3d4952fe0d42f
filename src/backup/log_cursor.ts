/**
 * Reads the committed entries of a member's WAL in order. It can compute the link of any entry on the way: a digest
 * that identifies the log up to that entry (link.ts).
 */

import type { Crypto } from "../io/crypto.ts";
import type { Disk } from "../io/disk.ts";
import type { Entry } from "../cluster/raft/mod.ts";
import { LogFollower, type WalMetadata, type WalPosition } from "../storage/wal/mod.ts";
import { CHUNK_SIZE } from "./format.ts";
import { type ChainPosition, NO_LINK, positionAfter } from "./link.ts";

/** Reading begins this many entries early, to find the request that a link is computed from. */
export const LOOKBACK_ENTRIES = 100;

/** The result of a seek: "gone" if the WAL no longer has the entry, "ahead" if it is not shown as committed yet. */
export type Sought = ChainPosition | "gone" | "ahead";

/** Reads the committed entries of a WAL in order. Its methods may reject with WalError, LogGoneError or DiskError. */
export class LogCursor {
  readonly #crypto: Crypto;
  readonly #follower: LogFollower;
  /** The last entry that was consumed; undefined before the first, and after a gap. */
  #position: ChainPosition | undefined;
  /** Committed entries that were read but not consumed yet. */
  #pending: readonly Entry[] = [];

  private constructor(crypto: Crypto, follower: LogFollower) {
    this.#crypto = crypto;
    this.#follower = follower;
  }

  /** Opens the WAL in `directories` so that `index` and later entries can be sought. */
  static async open(
    { disk, crypto }: { readonly disk: Disk; readonly crypto: Crypto },
    directories: readonly string[],
    index: number,
  ): Promise<LogCursor> {
    const follower = await LogFollower.open(disk, directories, index - LOOKBACK_ENTRIES);
    try {
      await follower.read(1);
    } catch (error) {
      await follower.close();
      throw error;
    }
    return new LogCursor(crypto, follower);
  }

  get metadata(): WalMetadata | undefined {
    return this.#follower.metadata;
  }

  /** Moves forward to entry `index`. `applied` is the member's applied index and current term, if they are known. */
  async seek(index: number, applied: WalPosition | undefined): Promise<Sought> {
    while (this.#position?.index !== index) {
      if (this.#pending.length === 0 && !await this.#fill(applied)) return "ahead";
      if (this.#position?.index === index) break;
      const count = index - this.#pending[0].index + 1;
      if (count <= 0) return "gone";
      this.#pass(count);
    }
    return this.#position!;
  }

  /** The next entries after `index`; none at the end of the committed log. */
  async entriesAfter(index: number, applied: WalPosition | undefined): Promise<readonly Entry[] | "gone"> {
    const found = await this.seek(index, applied);
    if (found === "gone") return found;
    if (found === "ahead" || (this.#pending.length === 0 && !await this.#fill(applied))) return [];
    return this.#pending[0].index === index + 1 ? this.#pass(this.#pending.length) : "gone";
  }

  close(): Promise<void> {
    return this.#follower.close();
  }

  #pass(count: number): readonly Entry[] {
    const passed = this.#pending.slice(0, count);
    this.#pending = this.#pending.slice(count);
    this.#position = positionAfter(this.#crypto, this.#position ?? { index: 0, term: 0, link: NO_LINK }, passed);
    return passed;
  }

  /** Reads the next committed entries into `#pending`. Returns false at the end of the committed log. */
  async #fill(applied: WalPosition | undefined): Promise<boolean> {
    for (let isMore = true;; isMore = await this.#follower.read(CHUNK_SIZE)) {
      if (applied !== undefined) this.#follower.confirm(applied);
      const run = this.#follower.take();
      if (run !== undefined) {
        const first = run.entries[0].index;
        const previous = first === 1 ? { index: 0, term: 0 } : run.previous;
        if (this.#position?.index !== first - 1) this.#position = previous && { ...previous, link: NO_LINK };
        this.#pending = run.entries;
        return true;
      }
      if (!isMore) return false;
    }
  }
}
