import type { Message } from "../../cluster/raft/mod.ts";
import { backlogSizeMax, type Common, walBacklogSizeMax } from "../common/mod.ts";

export interface BacklogParts extends Pick<Common, "options" | "raft" | "replica"> {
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
  /** Whether further values would take the disk space that a rewrite needs. */
  awaitsRewrite = false;
  readonly #parts: BacklogParts;
  #sizeMax: number;
  #walSizeMax: number;
  /** Whether the unapplied entries exceeded `#sizeMax` at the last tick. */
  #hasManyEntries = false;
  #isWalFull = false;

  constructor(parts: BacklogParts) {
    this.#parts = parts;
    this.#sizeMax = backlogSizeMax(parts.options);
    this.#walSizeMax = walBacklogSizeMax(parts.options);
  }

  tick(): void {
    this.#sizeMax = backlogSizeMax(this.#parts.options);
    this.#walSizeMax = walBacklogSizeMax(this.#parts.options);
    this.#hasManyEntries = this.#areEntriesOver(this.#sizeMax);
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
   * Whether the entries that wait for the WAL exceed their limit. The member then accepts no appends and no writes of
   * clients. A leader still appends membership changes, its term's first entry, and its own lease revocations and
   * checkpoints. This lasts until half of the entries are written, because the leader then sends again all that this
   * member has dropped.
   */
  get isWalFull(): boolean {
    return this.#isWalFull = this.#parts.walBacklogSize() > (this.#isWalFull ? this.#walSizeMax / 2 : this.#walSizeMax);
  }

  /** Whether the values that wait for a checkpoint exceed their limit in memory, or the space that a rewrite leaves. */
  get hasManyValues(): boolean {
    return this.#valuesSize > this.#sizeMax || (this.awaitsRewrite && this.#limitsValues);
  }

  /** Whether the backlog has no space for the values of a Raft append message. */
  lacksSpaceFor({ commit, index }: Message): boolean {
    // A member that catches up gets entries in bursts, so its unapplied entries already count as unwritten values.
    return this.isFull || (commit > index && this.#areEntriesOver(this.#sizeMax - this.#valuesSize));
  }

  /** False during a repair, and if a damaged value has stopped entries from being applied, so that none is added. */
  get #limitsValues(): boolean {
    return !this.#parts.replica.isBroken && !this.#parts.isRepairing();
  }

  /** Bytes of values that can leave memory only after a checkpoint. */
  get #valuesSize(): number {
    const { options, replica } = this.#parts;
    return !options.keepsOldValues && this.#limitsValues ? replica.keyspace.store.unwrittenSize : 0;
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
