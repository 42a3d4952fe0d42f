import { expectedRows } from "../../state/apply/mod.ts";
import { type Load, RECORD_FULL } from "../../state/mvcc/mod.ts";
import { type Entry, EntryType } from "../../cluster/raft/mod.ts";
import type { Replica } from "../common/mod.ts";

/** Bytes of values held for entries that are not applied yet. Further entries read theirs when they are applied. */
const PREFETCHED_SIZE_MAX = 16 << 20;

/**
 * Reads the values that entries will need, from the moment they are appended. The reads of a batch then overlap each
 * other and the WAL's sync; one at a time, each would add its latency to all later entries.
 */
export class ValuePrefetch {
  readonly #replica: Replica;
  readonly #onLoaded: () => void;
  /** The disk reads of each entry's values, keyed by log index. */
  readonly #loads = new Map<number, Load>();
  #size = 0;

  constructor(replica: Replica, onLoaded: () => void) {
    this.#replica = replica;
    this.#onLoaded = onLoaded;
  }

  /** Starts the reads for entries that are being appended, which may overwrite uncommitted ones. */
  add(entries: readonly Entry[]): void {
    const { store } = this.#replica.keyspace;
    if (!store.hasStubs || this.#replica.phase === "installing") return;
    for (const entry of entries) {
      const { type, index, data } = entry;
      this.release(index);
      if (type !== EntryType.NORMAL || data.length === 0) continue;
      const rows = expectedRows(store, entry);
      if (rows.length === 0) continue;
      const size = rows.reduce((sum, row) => sum + store.recordSize(row, RECORD_FULL), 0);
      if (this.#size + size > PREFETCHED_SIZE_MAX) continue;
      const load = store.load(rows, "point", this.#onLoaded);
      this.#loads.set(index, load);
      this.#size += load.size;
    }
  }

  /** Whether the entry's values are still being read. */
  isLoading(index: number): boolean {
    return this.#loads.size > 0 && this.#loads.get(index)?.isDone === false;
  }

  /** Releases the values of an entry that was applied or overwritten. */
  release(index: number): void {
    const load = this.#loads.size === 0 ? undefined : this.#loads.get(index);
    if (load === undefined) return;
    this.#loads.delete(index);
    this.#size -= load.size;
    load.release();
  }

  clear(): void {
    for (const index of this.#loads.keys()) this.release(index);
  }
}
