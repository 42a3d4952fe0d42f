import type { Message } from "../../cluster/raft/mod.ts";
import { backlogSizeMax, type Core, type FileSizes, rewriteBacklogSize, walBacklogSizeMax } from "../core/mod.ts";

export interface BacklogParts extends Pick<Core, "options" | "raft" | "replica"> {
  /** The memory of the entries that are not durable in the WAL yet, in bytes. */
  readonly walBacklogSize: () => number;
  /** Whether a repair is running. It needs this member to keep applying entries, although checkpoints may fail. */
  readonly isRepairing: () => boolean;
}

/**
 * Measures the writes that wait in memory, in three kinds that each have a limit: entries that wait for the WAL,
 * entries that wait to be applied, and values that wait for a checkpoint.
 */
export class Backlog {
  readonly #parts: BacklogParts;
  #sizeMax: number;
  #walSizeMax: number;
  /** The limit for values that wait for a checkpoint: `#sizeMax`, or less if a rewrite needs the disk space. */
  #valuesSizeMax: number;
  /** Whether the unapplied entries exceeded `#sizeMax` at the last tick. */
  #hasManyEntries = false;
  #isWalFull = false;

  constructor(parts: BacklogParts) {
    this.#parts = parts;
    this.#sizeMax = this.#valuesSizeMax = backlogSizeMax(parts.options);
    this.#walSizeMax = walBacklogSizeMax(parts.options);
  }

  tick(): void {
    this.#sizeMax = backlogSizeMax(this.#parts.options);
    this.#walSizeMax = walBacklogSizeMax(this.#parts.options);
    this.#hasManyEntries = this.#areEntriesOver(this.#sizeMax);
  }

  onDiskMeasured(file: FileSizes): void {
    this.#valuesSizeMax = Math.min(this.#sizeMax, rewriteBacklogSize(file));
  }

  /** Whether any of the three kinds exceeds its limit. */
  get isFull(): boolean {
    return this.#hasManyEntries || this.awaitsDisk;
  }

  /** Whether a limit is exceeded that only this member's disk can lift. */
  get awaitsDisk(): boolean {
    return this.isWalFull || this.hasManyValues;
  }

  /**
   * Whether the entries that wait for the WAL exceed their limit, so that no entry of any kind is accepted. This lasts
   * until half of them are written, because the leader then sends again all that this member has dropped.
   */
  get isWalFull(): boolean {
    return this.#isWalFull = this.#parts.walBacklogSize() > (this.#isWalFull ? this.#walSizeMax / 2 : this.#walSizeMax);
  }

  get hasManyValues(): boolean {
    return this.#valuesSize > this.#valuesSizeMax;
  }

  /** Whether the backlog has no space for the values of a Raft append message. */
  lacksSpaceFor({ commit, index }: Message): boolean {
    // A member that catches up gets entries in bursts, so its unapplied entries already count as unwritten values.
    return this.isFull || (commit > index && this.#areEntriesOver(this.#sizeMax - this.#valuesSize));
  }

  /**
   * Bytes of values that wait for a checkpoint. It is 0 if a damaged value has stopped entries from being applied,
   * since no further values are added then.
   */
  get #valuesSize(): number {
    const { options, replica, isRepairing } = this.#parts;
    return options.keepsOldValues || replica.isBroken || isRepairing() ? 0 : replica.keyspace.store.unwrittenSize;
  }

  /**
   * Whether the unapplied entries exceed `sizeMax` bytes. A follower counts only committed entries: the others may need
   * a later append to be committed or replaced.
   */
  #areEntriesOver(sizeMax: number): boolean {
    const { raft: { log, role, commitIndex }, replica } = this.#parts;
    if (log.size <= sizeMax) return false;
    const lastIndex = role === "leader" ? log.lastIndex : commitIndex;
    let size = 0;
    for (let index = Math.max(replica.appliedIndex, log.offset) + 1; index <= lastIndex; index++) {
      size += log.entry(index).data.length;
      if (size > sizeMax) return true;
    }
    return false;
  }
}
