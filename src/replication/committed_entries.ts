import { assert } from "../base/assert.ts";
import { RingBuffer } from "../base/ring_buffer.ts";
import { type Entry, EntryType } from "../cluster/raft/mod.ts";
import type { Wal } from "../storage/wal/mod.ts";

/** The part of `CommittedEntries` from which the state machine takes its work. */
export type ApplicableEntries = Pick<CommittedEntries, "next" | "isCommitAwaited" | "take">;

/**
 * The committed entries that wait to be applied.
 *
 * They wait in the batches (pages) that Raft hands out. A page is released as soon as its last entry is taken, even if
 * the queue never empties. Raft hands out at most `committedSizeMax` bytes beyond the applied index.
 */
export class CommittedEntries {
  readonly #wal: Pick<Wal, "durableCommit">;
  readonly #pages = new RingBuffer<readonly Entry[]>();
  /** The position of the first entry in the first page. */
  #position = 0;

  constructor(wal: Pick<Wal, "durableCommit">) {
    this.#wal = wal;
  }

  /** The entry that may be applied now, if there is one. */
  get next(): Entry | undefined {
    const first = this.#first;
    return first === undefined || this.#mustWait(first) ? undefined : first;
  }

  /** Whether the first entry, and all others behind it, wait until the WAL has its commit index. */
  get isCommitAwaited(): boolean {
    const first = this.#first;
    return first !== undefined && this.#mustWait(first);
  }

  add(page: readonly Entry[]): void {
    if (page.length > 0) this.#pages.push(page);
  }

  /** Removes and returns `next`. */
  take(): Entry {
    const entry = this.next;
    assert(entry !== undefined, "only an entry that may be applied is taken");
    this.#position++;
    if (this.#position === this.#pages.peek()!.length) {
      this.#pages.shift();
      this.#position = 0;
    }
    return entry;
  }

  clear(): void {
    this.#pages.clear();
    this.#position = 0;
  }

  get #first(): Entry | undefined {
    return this.#pages.peek()?.[this.#position];
  }

  /**
   * A membership change waits while a restart might not know that it is committed. A member that forgot the change
   * would ask removed members for their votes.
   */
  #mustWait({ type, index }: Entry): boolean {
    return type !== EntryType.NORMAL && index > this.#wal.durableCommit;
  }
}
