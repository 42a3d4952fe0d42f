import { EMPTY_BYTES } from "../base/bytes.ts";
import type { DriverParts } from "./parts.ts";

/** The log in memory is cut back once per this many entries. */
const LOG_COMPACTION_SLACK = 100;

/** Decides how much of the Raft log stays in memory for followers, and offers a snapshot in place of the rest. */
export class LogMemory {
  readonly #parts: DriverParts;

  constructor(parts: DriverParts) {
    this.#parts = parts;
    this.offerSnapshot();
  }

  /**
   * Tells Raft that a snapshot is available for followers that are too far behind. Its data is read when it is sent.
   */
  offerSnapshot(): void {
    const { raft, replica } = this.#parts;
    const { index, term } = replica.applied;
    if (index > 0) raft.offerSnapshot({ index, term, confState: raft.confState, data: EMPTY_BYTES });
  }

  /** Drops applied, durable entries beyond those that followers may still ask for. */
  compact(): void {
    const { raft, replica, retention } = this.#parts;
    const { log, progress } = raft;
    const sizeMax = retention.sizeMax();
    const isLarge = log.size > sizeMax;
    // A member without peers keeps no applied entries. A new member begins with a snapshot in any case.
    const index = replica.appliedIndex - (progress.members.length > 1 ? retention.catchUpEntries : 0);
    if (!isLarge && index - log.offset <= LOG_COMPACTION_SLACK) return;
    // Entries stay until they are durable, because followers get older ones from the WAL.
    const indexMax = Math.min(retention.heldIndex(), replica.appliedIndex, raft.durableIndex);
    if (indexMax <= log.offset) return;
    this.offerSnapshot();
    // If the log exceeds its memory limit, cut it to half of that limit. The newest entries stay, for members that are
    // only a little behind.
    const offset = isLarge ? this.#indexAtSize(sizeMax / 2, indexMax) : Math.min(index, indexMax);
    retention.onCompacting(offset);
    log.compact(offset);
  }

  /** Returns the index up to which entries must be dropped to leave `sizeMax` bytes, but at most `indexMax`. */
  #indexAtSize(sizeMax: number, indexMax: number): number {
    const { log } = this.#parts.raft;
    let { size, offset: index } = log;
    while (size > sizeMax && index < indexMax) size -= log.entry(++index).data.length;
    return index;
  }
}
